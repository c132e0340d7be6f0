//! Additions to the public API of `rumormill_tokio` in release 977f1a26.

mod root {
    use rumormill_tokio::{Cluster, Gap, Result, Setup, explore, explore_seed};

    use rumormill_core::plan::FileSystemModel;
    use rumormill_sim::{Report, testing::Failure, testing::Summary};
    use std::time::Duration;

    fn items() {
        fields! {
            Cluster { recovery_time: Duration, allow: Vec<rumormill_core::property::Gap>, file_system: FileSystemModel }
        }
        functions! {
            explore(Setup) -> std::result::Result<Summary, Failure>;
            explore_seed(u64, Setup) -> std::result::Result<Report, Failure>;
        }
    }

    fn generic_1<A1: Into<String>, A2: IntoIterator<Item = A1>>() {
        methods! { Cluster { args(&mut Cluster, u32, A2) } }
    }

    fn generic_2<A1: Into<String>>() {
        methods! { Cluster { env(&mut Cluster, u32, &str, A1) } }
    }
}
