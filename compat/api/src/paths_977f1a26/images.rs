//! The public API of `rumormill_images` in release 977f1a26.

mod root {
    use rumormill_images::{Cache, Cached, Config, Entry, HealthCheck, Image, Kind};

    use std::{fmt::Debug, io::Read, io::Write, path::Path, path::PathBuf, sync::Arc, time::Duration};

    fn items() {
        literals! {
            Config {
                entrypoint: Vec<String>,
                command: Vec<String>,
                environment: Vec<String>,
                working_dir: String,
                user: String,
                volumes: Vec<String>,
                stop_signal: String,
                health_check: Option<HealthCheck>,
            }
            HealthCheck { command: Vec<String>, interval: Option<Duration>, timeout: Option<Duration> }
            Entry { kind: Kind, mode: u32, user: u32, group: u32, modified: i64 }
            Cached { digest: String, names: Vec<String>, bytes: u64 }
        }
        implements! {
            Config: Clone + Debug + Default + Eq + Send + Sync;
            HealthCheck: Clone + Debug + Default + Eq + Send + Sync;
            Image: Debug + Send + Sync;
            Entry: Clone + Debug + Eq + Send + Sync;
            Kind: Clone + Debug + Eq + Send + Sync;
            Cache: Clone + Debug + Send + Sync;
            Cached: Clone + Debug + Eq + Send + Sync;
        }
        fields! { Image { digest: String, config: Config } }
        methods! {
            Image {
                entry(&Image, &[u8]) -> Option<&Entry>;
                list(&Image, &[u8]);
                resolve(&Image, &[u8]) -> Option<Vec<u8>>;
                read(&Image, &[u8]) -> Option<Vec<u8>>;
                path_of(&Image, &Path) -> Option<&[u8]>;
            }
            Cache {
                of_user() -> Result<Cache, String>;
                folder(&Cache) -> &Path;
                open(&Cache, &str, &Path, &mut dyn FnMut(&str)) -> Result<Arc<Image>, String>;
                archives(&str, &Path) -> Vec<PathBuf>;
                has(&Cache, &str) -> bool;
                export(&Cache, &str, &mut dyn Write) -> Result<(), String>;
                import(&Cache, &str, &str, &mut dyn Read) -> Result<(), String>;
                list(&Cache) -> Result<Vec<Cached>, String>;
                clear(&Cache) -> Result<u64, String>;
            }
        }
        enums! { Kind { Directory, Link(Vec<u8>), File { size: u64, contents: PathBuf } } }
    }

    fn generic_1<A1: Into<PathBuf>>() {
        methods! { Cache { at(A1) -> Cache } }
    }
}
