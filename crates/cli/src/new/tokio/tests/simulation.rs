//! Searches the unmodified service for an execution that is not linearizable.

use rumormill_tokio::workload::{Register, RegisterOp, linearizable};
use rumormill_tokio::{Cluster, Failure};

const REPLICAS: [&str; 3] = ["a:80", "b:80", "c:80"];

fn cluster(cluster: &mut Cluster) {
    for name in ["a", "b", "c"] {
        let replicas = Vec::from(REPLICAS.map(String::from));
        cluster.host(name, async move || Ok(my_service::serve("0.0.0.0:80", "/".into(), replicas.clone()).await?));
    }
    cluster.clients::<Register, _>(3, my_service::Client::default, async |http, operation| {
        let replica = rumormill_tokio::choose(&REPLICAS);
        match operation {
            RegisterOp::Read => http.call("GET", &format!("http://{replica}/value"), ()).await,
            RegisterOp::Write(value) => http.call("PUT", &format!("http://{replica}/value/{value}"), ()).await,
        }
    });
    cluster.property(linearizable::<_, Register>());
    cluster.seeds = 1..=32;
}

#[test]
fn the_register_is_linearizable() -> Result<(), Failure> {
    println!("{}", rumormill_tokio::explore(cluster)?);
    Ok(())
}

#[test]
#[should_panic = "value.json"]
fn without_fsync() {
    let result = rumormill_tokio::explore(|unsynced| {
        cluster(unsynced);
        for replica in 1..=3 {
            unsynced.env(replica, "FSYNC", "no");
        }
    });
    result.expect("the search found a bug");
}
