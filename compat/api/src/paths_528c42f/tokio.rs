//! The public API of `rumormill_tokio` in release 528c42f.

mod root {
    use rumormill_tokio::{
        Cluster, Failure, Host, LevelFilter, Published, Result, Setup, Summary, always, check, choose, fault_point,
        plan, publish, replay, run, sometimes, workload,
    };

    use rumormill_check::workload::Workload;
    use rumormill_core::{
        Launch, Never, Protocol, plan::Nemesis, plan::Plan, property::CheckResult, property::Property,
    };
    use rumormill_host::net::Packet;
    use rumormill_sim::Report;
    use serde::{Serialize, de::DeserializeOwned};
    use std::{collections::BTreeMap, ops::RangeInclusive, path::Path, time::Duration};

    fn items() {
        fields! {
            Cluster {
                seeds: RangeInclusive<u64>, time_budget: Option<Duration>, guided: bool, threads: Option<u32>,
                nemesis: Option<Nemesis>, plan: Plan, duration: Duration, client_timeout: Duration, disk_errors: bool,
                log_level: LevelFilter, loop_timeout: Duration,
            }
        }
        methods! { Cluster { property(&mut Cluster, Property<Host>) } }
        implements! { Cluster: Send + Sync; Host: Launch + Protocol + Send + Serialize + Sync; }
        aliases! {
            <Host as Protocol>::Message = Packet; <Host as Protocol>::Request = String;
            <Host as Protocol>::Indication = Never; Setup = fn(&mut Cluster);
        }
        functions! {
            check(Setup) -> std::result::Result<rumormill_sim::testing::Summary, rumormill_sim::testing::Failure>;
            run(u64, Setup) -> std::result::Result<Report, rumormill_sim::testing::Failure>;
        }
    }

    fn generic_1<A1: AsyncFn() -> Result + Send + Sync + 'static>() {
        methods! { Cluster { host(&mut Cluster, &str, A1) -> u32; client(&mut Cluster, &str, A1) -> u32 } }
    }

    fn generic_2<A1: Fn() -> Result + Send + Sync + 'static>() {
        methods! { Cluster { process(&mut Cluster, &str, A1) -> u32 } }
    }

    fn generic_3<
        W: Workload,
        C: 'static,
        A1: Fn() -> C + Send + Sync + 'static,
        A2: AsyncFn(&C, W::Operation) -> Result<W::Reply> + Send + Sync + 'static,
    >() {
        methods! { Cluster { clients<W, C>(&mut Cluster, u32, A1, A2) } }
    }

    fn generic_4<S: DeserializeOwned, R: CheckResult, A1: FnMut(&Published<S>) -> R + Clone + Send + Sync + 'static>() {
        methods! { Cluster { always<S, R>(&mut Cluster, &'static str, A1) } }
    }

    fn generic_5<S: DeserializeOwned, R: CheckResult, A1: Fn(&Published<S>) -> R + Send + Sync + 'static>() {
        methods! { Cluster { eventually<S, R>(&mut Cluster, &'static str, A1) } }
    }

    fn generic_6<S>() {
        aliases! { Published<S> = BTreeMap<String, S>; }
    }

    fn generic_7<T>() {
        functions! { choose<T>(&[T]) -> &T; }
        aliases! { Result<T> = std::result::Result<T, Box<dyn std::error::Error>>; }
    }

    fn generic_8<A1: Serialize>() {
        functions! { publish(&A1); }
    }

    fn generic_9<A1: AsRef<Path>>() {
        functions! { replay(A1, Setup) -> std::result::Result<Report, rumormill_sim::testing::Failure>; }
    }
}
