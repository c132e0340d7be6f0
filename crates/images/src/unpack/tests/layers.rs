//! Layers add up to the tree that the specification describes.

use std::os::unix::fs::PermissionsExt as _;
use std::time::Duration;

use super::*;

#[test]
fn upper_layers_change_lower_ones() {
    let project = Project::new();
    for (lower, upper, expected) in [
        ("a/b/c=1 d=2", ".wh.a", "d=2"),
        ("a=1", "a=2 .wh.a", "a=2"),
        ("a/b/old=1 c=3", "a/b/new=2 a/.wh..wh..opq", "a/ a/b/ a/b/new=2 c=3"),
        ("a/b=1", "c=2 .wh..wh..opq", "c=2"),
        ("a/b=1", "./ a/", "a/ a/b=1"),
        ("a/b/c=1", "a=2 a/.wh.b", "a=2"),
        ("a=1", "a/b=2", "a/ a/b=2"),
        ("a=1 b=>a", "c=>./a a=2", "a=2 b=1 c=1"),
        ("lib->/usr/lib usr/lib/a=1", "lib/b=2 lib/.wh.a", "lib->/usr/lib usr/ usr/lib/ usr/lib/b=2"),
        ("a->b b/c=1", "a/.wh..wh..opq a/.wh.c a/", "a/ b/ b/c=1"),
        ("a->b b=1", "a=2", "a=2 b=1"),
        ("a=1", "a| b=>a", ""),
        ("a/b=1", "a/.wh. a/.wh.. a/.wh... .wh..wh.plnk/1", "a/ a/b=1"),
        ("up->../..", "up/a=1 ../../b=2 /c=3", "a=1 b=2 c=3 up->../.."),
    ] {
        let image = project.open_archive(&saved(&[], &[lower, upper])).unwrap();
        assert_eq!(words(&image), expected, "{upper} over {lower}");
    }
}

#[test]
fn links_never_reach_real_files() {
    let project = Project::new();
    project.write("outside", "real");
    let outside = project.path("outside").display().to_string();
    let image = project.open_layer(layer(&format!("a->{outside} b->{outside}-new b/c=1"))).unwrap();
    assert_eq!(image.read(b"/a"), None);
    assert_eq!(image.read(b"/b/c").unwrap(), b"1");
    assert!(!project.path("outside-new").exists());
    assert_refused(project.open_layer(layer(&format!("a=>{outside}"))), "no file in the image");
}

#[test]
fn paths_resolve_inside_the_image() {
    let project = Project::new();
    let image = project.open_layer(layer("bin->usr/bin usr/bin/sh->/bin/dash usr/bin/dash=1 loop->loop")).unwrap();
    for (path, expected) in [("/bin/sh", "/usr/bin/dash"), ("/bin/../x//./y/", "/usr/x/y"), ("/../..", "/")] {
        assert_eq!(image.resolve(path.as_bytes()).unwrap(), expected.as_bytes());
    }
    assert_eq!(image.resolve(b"/loop/a"), None);
    assert_eq!(image.entry(b"/bin/dash"), None);
    assert_eq!(image.entry(b"/").unwrap().kind, Kind::Directory);
    assert!(image.list(b"/").map(|(name, _)| name).eq(["bin", "loop", "usr"].map(str::as_bytes)));
}

#[test]
fn long_names_and_attributes_are_kept_in_the_index() {
    let long = "n".repeat(200);
    let records = format!("211 path=p{long}\n14 mtime=12.5\n15 uid=3000000\n");
    let members = [
        member(EntryType::XGlobalHeader, b"global", b"13 comment=x\n"),
        member(EntryType::GNULongName, b"././@LongLink", long.as_bytes()),
        file("short", b"1"),
        member(EntryType::XHeader, b"pax", records.as_bytes()),
        file("short", b"2"),
        // The last file is not padded.
        [&header(EntryType::Regular, b"\xff", 1).as_bytes()[..], b"3"].concat(),
    ];
    let project = Project::new();
    let image = project.open_layer(members.concat()).unwrap();
    assert_eq!(words(&image), format!("\\xff=3 {long}=1 p{long}=2"));
    let entry = image.entry(format!("/p{long}").as_bytes()).unwrap();
    assert_eq!((entry.mode, entry.user, entry.group, entry.modified), (0o4710, 3_000_000, 8, 12));
    let Kind::File { size: 1, contents } = &entry.kind else { panic!("{entry:?}") };
    assert_eq!(contents.metadata().unwrap().permissions().mode() & 0o7700, 0o500);
}

#[test]
fn the_configuration_is_read() {
    let mut document = configuration(&[]);
    document["config"] = json!({
        "Entrypoint": ["init"], "Cmd": null, "Env": ["A=1"], "WorkingDir": "/srv", "User": "app", "StopSignal": "SIGINT",
        "Volumes": {"/data": {}}, "Healthcheck": {"Test": ["CMD-SHELL", "ping"], "Interval": 2_000_000, "Timeout": 0},
        "Shell": ["bash", "-c"],
    });
    let config =
        |document: &Value| Project::new().open_archive(&docker_archive(&[], document, &[])).unwrap().config.clone();
    let command = ["/bin/sh", "-c", "ping"].map(String::from).into();
    let expected = crate::Config {
        entrypoint: vec!["init".into()],
        command: Vec::new(),
        environment: vec!["A=1".into()],
        working_dir: "/srv".into(),
        user: "app".into(),
        volumes: vec!["/data".into()],
        stop_signal: "SIGINT".into(),
        health_check: Some(crate::HealthCheck { command, interval: Some(Duration::from_millis(2)), timeout: None }),
    };
    assert_eq!(config(&document), expected);
    document["config"]["Healthcheck"]["Test"] = json!(["NONE"]);
    assert_eq!(config(&document).health_check, None);
}

#[test]
fn fifos_are_listed_unless_a_later_layer_removes_them() {
    let project = Project::new();
    let image = project.open_archive(&saved(&[], &["a| b| c/d|", "b=1 .wh.c"])).unwrap();
    assert_eq!(image.fifos, [crate::Fifo { path: b"/a".into(), mode: 0o4710, user: 7, group: 8 }]);
    assert_eq!(words(&image), "b=1");
}

#[test]
fn pax_records_count_after_a_value_with_line_feeds() {
    let records = b"23 SCHILY.xattr.a=x\ny\n\n15 uid=3000000\n13 path=long\n";
    let layer = [member(EntryType::XHeader, b"pax", records), file("short", b"")].concat();
    assert_eq!(Project::new().open_layer(layer).unwrap().entry(b"/long").unwrap().user, 3_000_000);
}
