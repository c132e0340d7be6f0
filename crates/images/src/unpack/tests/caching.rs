//! The cache does its work once, survives interruptions, and can be copied and cleared.

use super::*;

#[test]
fn only_new_layers_are_unpacked() {
    for compress in [gzip, zstd, <[u8]>::to_vec] {
        let project = Project::new();
        let unpacked = || project.progress("app:1").iter().filter(|line| line.starts_with("unpacking")).count();
        project.write("images/app.tar", compress(&saved(&["app:1"], &["a=1", "b=1"])));
        assert_eq!(unpacked(), 2);
        assert_eq!(project.progress("app:1"), [""; 0]);
        project.write("images/app.tar", compress(&saved(&["app:1"], &["a=1", "b=2"])));
        assert_eq!(unpacked(), 1);
        assert_eq!(project.words("app:1"), "a=1 b=2");
    }
}

#[test]
fn concurrent_users_unpack_once_after_an_interruption() {
    let project = Project::new();
    project.write("app.tar", saved(&[], &["a=1", "b=2"]));
    project.write("cache/unpacked-v1/partial/0", "half");
    let lines = std::thread::scope(|scope| {
        let users = [(); 4].map(|()| scope.spawn(|| project.progress("app.tar")));
        users.map(|user| user.join().unwrap()).concat()
    });
    assert_eq!(lines.iter().filter(|line| line.starts_with("unpacking")).count(), 2);
    assert_eq!(project.words("app.tar"), "a=1 b=2");
    assert!(!project.path("cache/unpacked-v1/partial").exists());
}

#[test]
fn clearing_spares_open_images_and_other_files() {
    let project = Project::new();
    project.write("cache/images/mine", "kept");
    assert_eq!(project.cache.clear(), Ok(0));
    let image = project.open_layer([file("a", &[1; 5_000]), layer("b=>a")].concat()).unwrap();
    let [listed] = &project.cache.list().unwrap()[..] else { panic!("one image is cached") };
    assert_eq!((&listed.digest, listed.names.join(" "), listed.bytes / 1_000), (&image.digest, "image.tar".into(), 5));
    assert_refused(project.cache.clear(), "in use");
    drop(image);
    assert_eq!(project.cache.clear().unwrap() / 1_000, 5);
    assert_eq!(project.cache.list().unwrap(), []);
    assert!(project.path("cache/images/mine").exists());
}

#[test]
fn an_image_is_copied_to_another_cache() {
    let (here, there) = (Project::new(), Project::new());
    let image = here.open_archive(&saved(&[], &["a=1 b=2", "c=>a .wh.b d->a e=3"])).unwrap();
    let mut stream = Vec::new();
    here.cache.export(&image.digest, &mut stream).unwrap();
    assert!(there.cache.import(&image.digest, "app", &mut &stream[..stream.len() - 1]).is_err());
    assert!(!there.cache.has(&image.digest));
    assert_refused(there.cache.import(&Digest::of(b"").to_string(), "app", &mut &stream[..]), "wrong digest");
    there.cache.import(&image.digest, "app", &mut &stream[..]).unwrap();
    assert_eq!(there.words(&image.digest), "a=1 c=1 d->a e=3");
}
