//! Digests, paths and names lead to the right image, in every format.

use std::os::unix::fs::PermissionsExt as _;

use super::*;

fn with(mut descriptor: Value, key: &str, value: Value) -> Value {
    descriptor[key] = value;
    descriptor
}

fn tagged(descriptor: Value, tag: &str) -> Value {
    with(descriptor, "annotations", json!({"org.opencontainers.image.ref.name": tag}))
}

#[test]
fn a_tag_chooses_among_the_images_of_a_layout() {
    let project = Project::new();
    project.index(&[tagged(project.manifest("a=1", gzip), "1"), tagged(project.manifest("a=2", zstd), "2")]);
    assert_eq!(project.words("images/app:1"), "a=1");
    assert_eq!(project.words("app:2"), "a=2");
    assert_refused(project.open("images/app"), "has 1, 2; choose one");
    assert_refused(project.open("app:3"), "app has 1, 2");
    let from_docker = Project::new().open_archive(&saved(&[], &["a=1"])).unwrap();
    project.cache.clear().unwrap();
    assert_eq!(project.words(&from_docker.digest), "a=1");
    assert_refused(Project::new().open(&from_docker.digest), "not in the cache");
}

#[test]
fn nested_indexes_lead_to_our_platform() {
    let project = Project::new();
    let on = |descriptor, name| with(descriptor, "platform", json!({"os": "linux", "architecture": name}));
    let arm = on(project.manifest("a=arm", gzip), "arm64");
    let marker = json!({"vnd.docker.reference.type": "attestation-manifest"});
    let attestation = with(project.manifest("a=attestation", gzip), "annotations", marker);
    let all = [attestation, arm.clone(), on(project.manifest("a=amd", gzip), "amd64")];
    project.index(&all);
    assert_eq!(project.words("images/app"), "a=amd");

    let index = project.nested(&[project.nested(&all)]);
    let pinned = format!("redis@{}", index["digest"].as_str().unwrap());
    project.index(&[with(index, "annotations", json!({"io.containerd.image.name": "docker.io/library/redis:7"}))]);
    assert_eq!(project.words("redis:7"), "a=amd");
    assert_eq!(project.words(&pinned), "a=amd");
    assert_refused(project.open(&format!("redis:7@{}", Digest::of(b""))), "not found");

    let not_pulled = on(json!({"digest": Digest::of(b"")}), "amd64");
    project.index(&[project.nested(&[not_pulled, arm])]);
    assert_refused(project.open("images/app"), "for linux/arm64, not linux/amd64");
}

#[test]
fn an_archive_with_both_lists_and_a_linked_layer_has_one_image() {
    let project = Project::new();
    project.index(&[tagged(project.manifest("a=1", <[u8]>::to_vec), "7")]);
    let blob = |data: &[u8]| format!("blobs/sha256/{}", Digest::of(data).hex());
    let config = blob(configuration(&[layer("a=1")]).to_string().as_bytes());
    let manifest = json!([{"Config": config, "RepoTags": null, "Layers": ["old/layer.tar"]}]);
    project.write("images/app/manifest.json", manifest.to_string());
    let mut archive = tar::Builder::new(layer(&format!("old/layer.tar->../{}", blob(&layer("a=1")))));
    archive.append_dir_all(".", project.path("images/app")).unwrap();
    assert_eq!(words(&project.open_archive(&archive.into_inner().unwrap()).unwrap()), "a=1");
}

#[test]
fn names_are_found_among_saved_images() {
    let project = Project::new();
    project.write("images/one.tgz", gzip(&saved(&["redis:7", "localhost/web:latest", "host:5000/a/b:1"], &["a=1"])));
    project.write("images/redis.tar", saved(&[], &["a=2"]));
    project.write("images/broken.tar", "");
    project.write("web/manifest.json", "{}");
    for name in ["redis:7", "docker.io/library/redis:7", "index.docker.io/redis:7", "web", "host:5000/a/b:1"] {
        assert_eq!(project.words(name), "a=1", "{name}");
    }
    assert_eq!(project.words("redis:8"), "a=2");
    assert_refused(project.open("a/b:1"), "docker save -o images/b.tar a/b:1");
    assert_refused(project.open("broken"), "broken.tar: not a tar file");
    assert_refused(project.open("missing.tar:7"), "no such file");
    project.write("images/two.tar", saved(&["redis:7"], &["a=3"]));
    assert_refused(project.open("redis:7"), "different images of this name");
}

#[test]
fn an_engine_saves_an_image_once() {
    let mut project = Project::new();
    let id = Digest::of(b"an index");
    let working = format!(r#"cd "${{0%/*}}"; echo "$@" >>calls; [ "$1" = save ] && exec cat saved; echo {id}"#);
    for (name, script) in [("stopped", "echo no daemon >&2; exit 1"), ("working", &working)] {
        project.write(name, format!("#!/bin/sh\n{script}\n"));
        fs::set_permissions(project.path(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
    project.cache.engines = vec![project.path("absent"), project.path("stopped")];
    assert_refused(project.open("db"), "no daemon");
    project.cache.engines.push(project.path("working"));
    assert_refused(project.open("db"), "working save: cat");

    project.write("saved", saved(&[], &["a=1"]));
    project.write("calls", "");
    for invalid in ["--help", "-o/x", "a b", "", "a:"] {
        assert_refused(project.open(invalid), "not a valid name");
    }
    assert_eq!([project.words("db"), project.words("db")], ["a=1", "a=1"]);
    let inspect = "image inspect --format {{.Id}} db:latest";
    assert_eq!(
        fs::read_to_string(project.path("calls")).unwrap(),
        format!("{inspect}\nsave {}\n{inspect}\n", id.hex())
    );
}

#[test]
fn a_digest_means_exactly_that_image() {
    let project = Project::new();
    let manifest = project.manifest("a=1", gzip);
    let pinned = format!("db@{}", manifest["digest"].as_str().unwrap());
    project.index(&[project.nested(&[manifest])]);
    assert_eq!(project.words(&pinned), "a=1");

    let other = format!("db@{}", Digest::of(b""));
    project.write("images/db.tar", saved(&[], &["a=2"]));
    assert_refused(project.open(&other), "docker save -o images/db-e3b0c44298fc.tar");
    project.write("images/db-e3b0c44298fc.tar", saved(&[], &["a=3"]));
    assert_eq!(project.words(&other), "a=3");
}

#[test]
fn an_index_may_have_a_bare_name_and_digests_of_other_algorithms() {
    let project = Project::new();
    let unknown = json!({"digest": format!("sha512:{}", "0".repeat(128))});
    project.index(&[tagged(unknown, "2"), tagged(project.manifest("a=1", gzip), "app")]);
    assert_eq!(project.words("app"), "a=1");
    assert_refused(project.open("app:2"), "is not sha256");
}
