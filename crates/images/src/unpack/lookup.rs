//! Decides which image a reference means: a digest, a path, or a name.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::catalogue::Offer;
use super::digest::Digest;
use super::name::{Match, Name, without_archive_ending};
use super::source::{Source, is_saved_image};
use super::store::Store;
use super::{Progress, at, engine};
use crate::Missing;

/// The subfolder of a project in which names are looked up.
const SAVED: &str = "images";

pub struct Lookup<'a> {
    pub reference: &'a str,
    pub folder: &'a Path,
    pub store: &'a Store,
    pub engines: &'a [PathBuf],
    pub progress: Progress<'a>,
    /// What was found instead of the image, for the error.
    pub seen: Vec<String>,
}

/// The archive or layout that a reference names, and the tag after it.
pub fn as_path<'a>(reference: &'a str, folder: &Path) -> Option<(PathBuf, Option<&'a str>)> {
    let with_tag = reference.match_indices(':').map(|(colon, _)| (&reference[..colon], Some(&reference[colon + 1..])));
    let readings: Vec<_> =
        [(reference, None)].into_iter().chain(with_tag).filter(|(path, _)| !path.is_empty()).collect();
    let existing = readings.iter().find(|(path, _)| is_saved_image(&folder.join(path)));
    let is_no_name = |path: &str| path.starts_with(['.', '/']) || without_archive_ending(path).is_some();
    let (path, tag) = existing.or_else(|| readings.iter().find(|(path, _)| is_no_name(path)))?;
    Some((folder.join(path), *tag))
}

/// The archives and layouts among which names are looked up, sorted.
pub fn saved_in(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder.join(SAVED)).into_iter().flatten().flatten();
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
    // `docker save -o` writes to a hidden file first.
    paths.retain(|path| !file_name(path).starts_with('.'));
    paths.retain(|path| is_saved_image(path) || without_archive_ending(&file_name(path)).is_some());
    paths.sort();
    paths
}

fn file_name(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into()
}

fn describe(offers: &[Offer]) -> String {
    let describe = |offer: &Offer| match (offer.names.first(), offer.digest()) {
        (Some(name), _) => name.escape_debug().to_string(),
        (None, Some(digest)) => digest.to_string(),
        (None, None) => "an unusable image".into(),
    };
    offers.iter().map(describe).collect::<Vec<_>>().join(", ")
}

/// Whether the text after a path chooses this offer: by tag, by name or by digest.
fn is_chosen(offer: &Offer, choice: &str) -> bool {
    let has_tag = |name: &String| name == choice || name.rsplit(':').next() == Some(choice);
    offer.names.iter().any(has_tag)
        || Name::parse(choice).is_some_and(|name| name.compare(offer, "").is_some())
        || offer.digest().is_some_and(|digest| digest.to_string() == choice)
}

impl Lookup<'_> {
    /// Finds the image, and unpacks it if necessary.
    pub fn install(mut self) -> io::Result<Digest> {
        if self.reference.starts_with("sha256:") {
            return self.by_digest(Digest::try_from(self.reference.to_owned()).map_err(io::Error::other)?);
        }
        let digest = if let Some((path, tag)) = as_path(self.reference, self.folder) {
            self.by_path(&path, tag).map_err(at(path.display()))?
        } else {
            let advice = "not a valid name or the path of a saved image; write for example redis:7 or images/redis.tar";
            self.by_name(&Name::parse(self.reference).ok_or_else(|| io::Error::other(advice))?)?
        };
        self.store.add_name(&digest, self.reference);
        Ok(digest)
    }

    fn by_digest(&mut self, digest: Digest) -> io::Result<Digest> {
        if self.store.has(&digest) {
            return Ok(digest);
        }
        // A saved failure can thus be replayed in a fresh checkout.
        let saved = self.among_saved(&|offer, _| (offer.digest() == Some(&digest)).then_some(Match::Exact))?;
        saved.ok_or_else(|| self.not_found("it is not in the cache, so put its archive there, or use it once by name"))
    }

    fn by_path(&mut self, path: &Path, tag: Option<&str>) -> io::Result<Digest> {
        if !path.try_exists()? {
            return Err(io::Error::other("no such file or folder; write it with `docker save -o FILE NAME`"));
        }
        let source = Source::read(path, self.store, self.progress)?;
        let is_wanted = |&offer: &usize| tag.is_none_or(|tag| is_chosen(&source.offers[offer], tag));
        let wanted: Vec<usize> = (0..source.offers.len()).filter(is_wanted).collect();
        let [offer] = wanted[..] else {
            let offers = describe(&source.offers);
            return Err(io::Error::other(format!("has {offers}; choose one by writing it after the path and a colon")));
        };
        source.install(offer, self.reference, self.store, self.progress)
    }

    fn by_name(&mut self, name: &Name<'_>) -> io::Result<Digest> {
        if let Some(digest) = self.among_saved(&|offer, file| name.compare(offer, file))? {
            return Ok(digest);
        }
        for program in self.engines {
            match engine::inspect(program, name, self.store) {
                Ok(id) => {
                    let installed = engine::install(program, &id, self.reference, self.store, self.progress);
                    return installed.map_err(at(format!("{} save", program.display())));
                }
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => self.seen.push(format!("{}: {error}", program.display())),
            }
        }
        let mut file = format!("{SAVED}/{}.tar", name.short());
        // The advice must not overwrite another version.
        if name.is_pinned() || self.folder.join(&file).exists() {
            file = format!("{SAVED}/{}-{}.tar", name.short(), name.version());
        }
        let missing = Missing {
            folder: self.folder.join(SAVED).display().to_string(),
            command: format!("docker save -o {file} {name}"),
            seen: std::mem::take(&mut self.seen),
        };
        Err(io::Error::other(missing.to_string()))
    }

    /// Installs the project's saved image that compares best, if there is one.
    fn among_saved(&mut self, compare: &dyn Fn(&Offer, &str) -> Option<Match>) -> io::Result<Option<Digest>> {
        let mut sources = Vec::new();
        let mut matches = Vec::new();
        for path in saved_in(self.folder) {
            let file = file_name(&path);
            let source = match Source::read(&path, self.store, self.progress) {
                Ok(source) => source,
                // One unreadable file must not block the images beside it.
                Err(error) => {
                    self.seen.push(format!("{file}: {error}"));
                    continue;
                }
            };
            self.seen.push(format!("{file} has {}", describe(&source.offers)));
            let before = matches.len();
            for (position, offer) in source.offers.iter().enumerate() {
                let rank = compare(offer, &file).map(|quality| (quality, offer.parts.is_ok()));
                matches.extend(rank.map(|rank| Candidate { rank, source: sources.len(), offer: position }));
            }
            if matches.len() > before {
                sources.push(source);
            }
        }
        let Some(best) = matches.iter().max_by_key(|candidate| candidate.rank) else { return Ok(None) };
        let digest_of = |candidate: &Candidate| sources[candidate.source].offers[candidate.offer].digest();
        if let Some(rival) = matches.iter().find(|other| other.rank == best.rank && digest_of(other) != digest_of(best))
        {
            let [one, other] = [rival, best].map(|candidate| sources[candidate.source].path.display());
            let what = format!("{one} and {other} have different images of this name");
            return Err(io::Error::other(format!("{what}; remove one, or give its path")));
        }
        let source = sources.swap_remove(best.source);
        let place = source.path.display().to_string();
        source.install(best.offer, self.reference, self.store, self.progress).map(Some).map_err(at(place))
    }

    fn not_found(&self, advice: &str) -> io::Error {
        let seen: String = self.seen.iter().flat_map(|line| ["\n  ", line]).collect();
        io::Error::other(format!("not found in {}; {advice}{seen}", self.folder.join(SAVED).display()))
    }
}

/// An offer that answers to the reference.
struct Candidate {
    /// Among equal matches, a usable image wins over one for another platform.
    rank: (Match, bool),
    source: usize,
    offer: usize,
}
