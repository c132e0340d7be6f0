//! Damaged, foreign and oversized images are refused.

use super::*;
use crate::unpack::limits::{self, Budget, Limit};

#[test]
fn every_blob_is_verified() {
    let project = Project::new();
    project.index(&[project.manifest("a=1", gzip)]);
    for blob in fs::read_dir(project.path("images/app/blobs/sha256")).unwrap() {
        let path = blob.unwrap().path();
        let original = fs::read(&path).unwrap();
        fs::write(&path, [&original[..], b" "].concat()).unwrap();
        assert_refused(project.open("app"), "wrong digest");
        fs::write(&path, original).unwrap();
    }
    let swapped = docker_archive(&[], &configuration(&[layer("a=1")]), &[layer("a=2")]);
    assert_refused(project.open_archive(&swapped), "layer 1 (0/layer.tar): wrong digest");
    assert_eq!(project.words("app"), "a=1");
}

#[test]
fn truncated_archives_are_refused() {
    let project = Project::new();
    let plain = saved(&[], &["a=1"]);
    for archive in [gzip(&plain), zstd(&plain), plain] {
        for eighths in 0..7 {
            assert_refused(project.open_archive(&archive[..archive.len() * eighths / 8]), "save");
        }
    }
    assert_refused(project.open_layer(layer("a=123")[..513].to_vec()), "/a: truncated");
}

#[test]
fn invalid_images_are_refused() {
    let project = Project::new();
    let mut arm = configuration(&[]);
    arm["architecture"] = json!("arm64");
    assert_refused(project.open_archive(&docker_archive(&[], &arm, &[])), "--platform linux/amd64");
    assert_refused(project.open_archive(&docker_archive(&[], &configuration(&[]), &[layer("a")])), "has 1 layers");
    assert_refused(project.open_archive(&layer("bin/sh")), "docker export");
    assert_refused(project.open_archive(&layer("manifest.json->manifest.json")), "is missing");
    assert_refused(project.open_layer(layer("a->a a/b")), "loop of links");
    assert_refused(project.open_layer(layer(".->a")), "root is not a folder");
    project.index(&[json!({"digest": "sha256:../../outside"})]);
    assert_refused(project.open("./images/app"), "64 hexadecimal digits");
    project.write("outside", configuration(&[]).to_string());
    project.write("folder/manifest.json", json!([{"Config": "../outside"}]).to_string());
    assert_refused(project.open("folder"), "is missing");
    assert_eq!(project.cache.list().unwrap(), []);
}

#[test]
fn sizes_beyond_the_limits_are_refused() {
    let project = Project::new();
    let declared = |size| header(EntryType::Regular, b"big", size).as_bytes().to_vec();
    let named = |length| [member(EntryType::GNULongName, b"name", &vec![b'a'; length]), layer("a")].concat();
    assert_refused(project.open_layer(declared(33 << 30)), "/big: exceeds the limit of 32 GiB");
    assert_refused(project.open_layer(declared(2 << 30)), "times the compressed size");
    assert_refused(project.open_layer(named(5_000)), "bytes in a path");
    assert_refused(project.open_archive(&named(2 << 20)), "of headers");
    assert_refused(project.open_archive(&file("manifest.json", &vec![0; 9 << 20])), "8 MiB of JSON");
    assert_refused(project.open_archive(&saved(&[], &[""; 257])), "256 layers");
    let deep = (0..9).fold(project.manifest("a", gzip), |inner, _| project.nested(&vec![inner; 10]));
    project.index(&[deep]);
    assert_refused(project.open("app"), "levels of indexes");
}

#[test]
fn files_and_decompressed_bytes_are_counted() {
    let project = Project::new();
    let mut budget = Budget { files: Limit::new(2, "2 files"), ..Budget::default() };
    let three = layer("a b c");
    let extracted = crate::unpack::layer::extract(&mut &three[..], project.folder.path(), &mut budget, limits::BYTES);
    assert_refused(extracted, "/c: exceeds the limit of 2 files");
    let zeros = zstd(&[0; 1_001]);
    let mut input = crate::unpack::stream::Decompressed::new(&zeros[..], Limit::new(1_000, "1 kB")).unwrap();
    assert_refused(std::io::copy(&mut input, &mut std::io::sink()), "1 kB");
}
