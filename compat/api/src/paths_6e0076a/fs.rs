//! Additions to the public API of `rumormill_fs` in release 6e0076a.

mod root {
    use rumormill_fs::{Access, create_directories, parent, replace, replace_with, sync_directory, token};

    use std::{fmt::Debug, fs::File, path::Path};

    fn items() {
        enums! { Access { Default, Private } }
        implements! { Access: Copy + Debug + Send + Sync; }
        functions! {
            create_directories(&Path) -> std::io::Result<()>; sync_directory(&Path) -> std::io::Result<()>;
            parent(&Path) -> &Path;
        }
    }

    fn generic_1<A1: AsRef<[u8]>>() {
        functions! { replace(&Path, A1) -> std::io::Result<()>; }
    }

    fn generic_2<T, A1: FnOnce(&mut File) -> std::io::Result<T>>() {
        functions! { replace_with<T>(&Path, Access, A1) -> std::io::Result<T>; }
    }
}

mod token {
    use rumormill_fs::token::{FILE, VARIABLE, load, parse, read_file, save};

    use std::path::Path;

    fn items() {
        constants! { FILE: &str; VARIABLE: &str; }
        functions! {
            parse(&str) -> std::io::Result<&str>; read_file(&Path) -> std::io::Result<String>;
            load(&Path) -> std::io::Result<Option<String>>; save(&Path, &str) -> std::io::Result<()>;
        }
    }
}
