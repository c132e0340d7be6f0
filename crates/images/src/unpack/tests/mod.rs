//! Builds small images for the tests.

mod caching;
mod layers;
mod references;
mod refusals;

use std::fs;
use std::io::Write as _;
use std::path::PathBuf;
use std::sync::Arc;

use serde_json::{Value, json};
use tar::EntryType;

use super::digest::Digest;
use crate::{Cache, Image, Kind};

fn header(kind: EntryType, path: &[u8], size: u64) -> tar::Header {
    let mut header = tar::Header::new_gnu();
    // The setter would refuse the paths that tests need.
    header.as_old_mut().name[..path.len()].copy_from_slice(path);
    header.set_entry_type(kind);
    header.set_size(size);
    header.set_mode(0o4710);
    header.set_uid(7);
    header.set_gid(8);
    header.set_mtime(9);
    header.set_cksum();
    header
}

fn member(kind: EntryType, path: &[u8], data: &[u8]) -> Vec<u8> {
    let mut bytes = [header(kind, path, data.len() as u64).as_bytes(), data].concat();
    bytes.resize(bytes.len().next_multiple_of(512), 0);
    bytes
}

fn file(path: &str, data: &[u8]) -> Vec<u8> {
    member(EntryType::Regular, path.as_bytes(), data)
}

fn link(kind: EntryType, (path, target): (&str, &str)) -> Vec<u8> {
    let mut header = header(kind, path.as_bytes(), 0);
    header.set_link_name_literal(target).unwrap();
    header.set_cksum();
    header.as_bytes().to_vec()
}

/// A tar file from words: `folder/`, `file=text`, `link->target`, `hard=>target` and `fifo|`.
fn layer(words: &str) -> Vec<u8> {
    let entry = |word: &str| {
        if let Some(ends) = word.split_once("->") {
            link(EntryType::Symlink, ends)
        } else if let Some(ends) = word.split_once("=>") {
            link(EntryType::Link, ends)
        } else if let Some(path) = word.strip_suffix('|') {
            member(EntryType::Fifo, path.as_bytes(), b"")
        } else if word.ends_with('/') {
            member(EntryType::Directory, word.as_bytes(), b"")
        } else {
            let (path, text) = word.split_once('=').unwrap_or((word, ""));
            file(path, text.as_bytes())
        }
    };
    words.split_whitespace().flat_map(entry).collect()
}

/// All that an image has, in the words of `layer`.
fn words(image: &Image) -> String {
    let mut words = Vec::new();
    for folder in image.tree.folders.keys() {
        for (name, entry) in image.list(folder) {
            let path = [folder, &b"/"[..], name].concat();
            let rest = match &entry.kind {
                Kind::Directory => "/".into(),
                Kind::Link(target) => format!("->{}", target.escape_ascii()),
                Kind::File { contents, .. } => {
                    assert_eq!(image.path_of(&contents.canonicalize().unwrap()), Some(&path[..]));
                    format!("={}", image.read(&path).unwrap().escape_ascii())
                }
            };
            words.push(format!("{}{rest}", path[1..].escape_ascii()));
        }
    }
    words.sort();
    words.join(" ")
}

fn gzip(data: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(data).unwrap();
    encoder.finish().unwrap()
}

fn zstd(data: &[u8]) -> Vec<u8> {
    zstd::encode_all(data, 1).unwrap()
}

fn configuration(layers: &[Vec<u8>]) -> Value {
    let digests: Vec<Digest> = layers.iter().map(|layer| Digest::of(layer)).collect();
    json!({"os": "linux", "architecture": "amd64", "rootfs": {"diff_ids": digests}})
}

fn docker_archive(tags: &[&str], configuration: &Value, layers: &[Vec<u8>]) -> Vec<u8> {
    let text = configuration.to_string();
    let name = format!("{}.json", Digest::of(text.as_bytes()).hex());
    let paths: Vec<String> = (0..layers.len()).map(|number| format!("{number}/layer.tar")).collect();
    let manifest = json!([{"Config": name, "RepoTags": tags, "Layers": paths}]).to_string();
    let layers = paths.iter().zip(layers).flat_map(|(path, layer)| file(path, layer)).collect();
    [layers, file(&name, text.as_bytes()), file("manifest.json", manifest.as_bytes())].concat()
}

fn saved(tags: &[&str], layers: &[&str]) -> Vec<u8> {
    let layers: Vec<_> = layers.iter().map(|words| layer(words)).collect();
    docker_archive(tags, &configuration(&layers), &layers)
}

#[track_caller]
fn assert_refused<T>(result: Result<T, impl ToString>, expected: &str) {
    let error = result.err().expect("should be refused").to_string();
    assert!(error.contains(expected), "{error}");
}

/// A folder with a cache that knows no Docker or Podman.
struct Project {
    folder: tempfile::TempDir,
    cache: Cache,
}

impl Project {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut cache = Cache::at(folder.path().join("cache"));
        cache.engines.clear();
        Self { folder, cache }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn write(&self, name: &str, data: impl AsRef<[u8]>) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), data).unwrap();
    }

    fn open(&self, reference: &str) -> Result<Arc<Image>, String> {
        Ok(self.cache.open(reference, self.folder.path(), &mut |_| {})?)
    }

    fn words(&self, reference: &str) -> String {
        words(&self.open(reference).unwrap())
    }

    fn progress(&self, reference: &str) -> Vec<String> {
        let mut lines = Vec::new();
        self.cache.open(reference, self.folder.path(), &mut |line| lines.push(line.into())).unwrap();
        lines
    }

    fn open_archive(&self, archive: &[u8]) -> Result<Arc<Image>, String> {
        self.write("image.tar", archive);
        self.open("image.tar")
    }

    fn open_layer(&self, layer: Vec<u8>) -> Result<Arc<Image>, String> {
        let layers = [layer];
        self.open_archive(&docker_archive(&[], &configuration(&layers), &layers))
    }

    /// Adds a blob to the layout `images/app`, and returns its descriptor.
    fn blob(&self, data: impl AsRef<[u8]>) -> Value {
        let digest = Digest::of(data.as_ref());
        self.write(&format!("images/app/blobs/sha256/{}", digest.hex()), data);
        json!({"digest": digest})
    }

    fn manifest(&self, words: &str, compress: fn(&[u8]) -> Vec<u8>) -> Value {
        let config = self.blob(configuration(&[layer(words)]).to_string());
        self.blob(json!({"config": config, "layers": [self.blob(compress(&layer(words)))]}).to_string())
    }

    fn nested(&self, manifests: &[Value]) -> Value {
        self.blob(json!({"manifests": manifests}).to_string())
    }

    fn index(&self, manifests: &[Value]) {
        self.write("images/app/index.json", json!({"manifests": manifests}).to_string());
    }
}
