//! Lists the images in an archive, from Docker's `manifest.json` and the OCI's `index.json`.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::archive::Archive;
use super::configuration::{Configuration, PLATFORM, other_platform, parse_json};
use super::digest::Digest;
use super::limits::{self, Limit};
use super::{ImageError, at, damaged};

pub const DOCKER_MANIFEST: &str = "manifest.json";
const OCI_INDEX: &str = "index.json";

/// In order of preference: beside the first, the second is only a tag.
const NAME_ANNOTATIONS: [&str; 2] = ["io.containerd.image.name", "org.opencontainers.image.ref.name"];

/// An image that an archive offers.
#[derive(Serialize, Deserialize)]
pub struct Offer {
    /// Full names, or bare tags.
    pub names: BTreeSet<String>,
    /// The digests by which `NAME@DIGEST` can refer to it.
    pub manifests: Vec<Digest>,
    /// An error matters only if this image is chosen.
    pub parts: Result<Parts, ImageError>,
}

/// The members of an archive that make up an image.
#[derive(Clone, Serialize, Deserialize)]
pub struct Parts {
    pub digest: Digest,
    pub configuration: String,
    pub layers: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct DockerManifest {
    config: String,
    repo_tags: Option<BTreeSet<String>>,
    layers: Option<Vec<String>>,
}

/// An index or a manifest. Their fields tell them apart, as the media type is optional.
#[derive(Deserialize)]
struct Node {
    manifests: Option<Vec<Descriptor>>,
    config: Option<Descriptor>,
    layers: Option<Vec<Descriptor>>,
}

#[derive(Deserialize)]
struct Descriptor {
    /// `descriptor.md`: one of an unknown algorithm is valid, so it matters only if its image is chosen.
    digest: String,
    platform: Option<Platform>,
    annotations: Option<BTreeMap<String, String>>,
}

#[derive(Deserialize)]
struct Platform {
    os: String,
    architecture: String,
    variant: Option<String>,
}

impl Descriptor {
    fn member(&self) -> io::Result<String> {
        let digest = Digest::try_from(self.digest.clone()).map_err(damaged)?;
        Ok(format!("blobs/sha256/{}", digest.hex()))
    }

    fn annotation(&self, key: &str) -> Option<&String> {
        self.annotations.as_ref()?.get(key)
    }

    fn is_attestation(&self) -> bool {
        self.annotation("vnd.docker.reference.type").is_some_and(|kind| kind == "attestation-manifest")
    }

    fn other_platform(&self) -> Option<String> {
        let Platform { os, architecture, .. } = self.platform.as_ref()?;
        Some(format!("{os}/{architecture}")).filter(|platform| platform != PLATFORM)
    }
}

impl Offer {
    pub fn digest(&self) -> Option<&Digest> {
        self.parts.as_ref().ok().map(|parts| &parts.digest)
    }
}

/// Reads both lists. Some versions of Docker write an incomplete index, and its manifest has only one platform.
pub fn read(archive: &Archive) -> io::Result<Vec<Offer>> {
    let mut reader = Reader { archive, manifests: limits::MANIFESTS, json: limits::ALL_JSON };
    let mut offers = Vec::new();
    if archive.has(DOCKER_MANIFEST) {
        for manifest in reader.json::<Vec<DockerManifest>>(DOCKER_MANIFEST)? {
            reader.manifests.spend(1)?;
            let parts = reader.parts(manifest.config, manifest.layers.unwrap_or_default());
            let names = manifest.repo_tags.unwrap_or_default();
            offers.push(Offer { names, manifests: Vec::new(), parts: parts.map_err(ImageError::from) });
        }
    }
    if archive.has(OCI_INDEX) {
        let descriptors = reader.json::<Node>(OCI_INDEX)?.manifests.unwrap_or_default();
        limits::MANIFESTS.check(descriptors.len() as u64)?;
        for descriptor in descriptors.into_iter().filter(|descriptor| !descriptor.is_attestation()) {
            let name = NAME_ANNOTATIONS.iter().find_map(|key| descriptor.annotation(key)).cloned();
            let mut manifests = Vec::from_iter(Digest::parse(&descriptor.digest));
            let parts = reader.follow(&descriptor, limits::NESTING, &mut manifests).map_err(ImageError::from);
            offers.push(Offer { names: name.into_iter().collect(), manifests, parts });
        }
    }
    if offers.is_empty() {
        let what = format!("no {DOCKER_MANIFEST} or {OCI_INDEX} lists an image");
        return Err(io::Error::other(format!("{what}; use the complete output of `docker save`, not `docker export`")));
    }
    Ok(distinct(offers))
}

/// Joins the offers of one image, and drops unusable ones that add no name, such as its other platforms.
fn distinct(mut offers: Vec<Offer>) -> Vec<Offer> {
    offers.sort_by_key(|offer| offer.parts.is_err());
    let mut kept: Vec<Offer> = Vec::new();
    for offer in offers {
        if offer.parts.is_err() {
            let adds_name = !kept.iter().any(|other| offer.names.is_subset(&other.names));
            kept.extend(adds_name.then_some(offer));
        } else if let Some(same) = kept.iter_mut().find(|other| other.digest() == offer.digest()) {
            same.names.extend(offer.names);
            same.manifests.extend(offer.manifests);
        } else {
            kept.push(offer);
        }
    }
    kept
}

struct Reader<'a> {
    archive: &'a Archive,
    manifests: Limit,
    json: Limit,
}

impl Reader<'_> {
    fn verified(&mut self, member: &str) -> io::Result<Vec<u8>> {
        let size = self.archive.open(member)?.limit();
        limits::JSON.check(size)?;
        self.json.spend(size)?;
        let text = self.archive.document(member)?;
        if let Some(expected) = Digest::in_name(member) {
            expected.verify(&Digest::of(&text))?;
        }
        Ok(text)
    }

    fn json<T: DeserializeOwned>(&mut self, member: &str) -> io::Result<T> {
        self.verified(member).and_then(|text| parse_json(&text)).map_err(at(member))
    }

    fn parts(&mut self, configuration: String, layers: Vec<String>) -> io::Result<Parts> {
        let text = self.verified(&configuration).map_err(at(configuration.escape_debug()))?;
        let expected = Configuration::parse(&text).map_err(at("configuration"))?.layers.len();
        if layers.len() != expected {
            return Err(damaged(format!("the manifest has {} layers, and the configuration {expected}", layers.len())));
        }
        Ok(Parts { digest: Digest::of(&text), configuration, layers })
    }

    /// Descends to the image for our platform, and adds the digests on the way there to `path`.
    fn follow(&mut self, descriptor: &Descriptor, mut nesting: Limit, path: &mut Vec<Digest>) -> io::Result<Parts> {
        if let Some(platform) = descriptor.other_platform() {
            return Err(other_platform(&platform));
        }
        self.manifests.spend(1)?;
        let node: Node = self.json(&descriptor.member()?)?;
        if let Some(config) = node.config {
            let layers = node.layers.iter().flatten().map(Descriptor::member).collect::<io::Result<_>>()?;
            return self.parts(config.member()?, layers);
        }
        nesting.spend(1)?;
        let mut children = node.manifests.unwrap_or_default();
        // Docker keeps the registry's whole index, but saves only the platforms that it has pulled.
        children.retain(|child| !child.is_attestation() && child.member().is_ok_and(|it| self.archive.has(&it)));
        // The lowest variant needs the fewest instructions.
        let variant = |child: &Descriptor| child.platform.as_ref()?.variant.clone();
        children.sort_by_cached_key(|child| (child.other_platform(), variant(child)));
        let mut first_error = None;
        for child in &children {
            match self.follow(child, nesting, path) {
                Ok(parts) => {
                    path.extend(Digest::parse(&child.digest));
                    return Ok(parts);
                }
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        Err(first_error.unwrap_or_else(|| damaged(format!("the manifests of {} are missing", descriptor.digest))))
    }
}
