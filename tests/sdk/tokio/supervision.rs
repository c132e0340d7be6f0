//! Correct services that rely on being restarted, or that survive the panic of one task.

use rumormill_tokio::{Cluster, Restart};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep;

use crate::{failure_with, faults, ms, passes};

/// Adds a server that returns an error until its database listens, and a client that waits for that server.
fn needs_database(cluster: &mut Cluster) {
    faults(cluster, []);
    cluster.host("db", async || {
        sleep(ms(500)).await;
        let _listener = TcpListener::bind("0.0.0.0:80").await?;
        std::future::pending().await
    });
    cluster.host("server", async || {
        TcpStream::connect("db:80").await?;
        let _listener = TcpListener::bind("0.0.0.0:80").await?;
        std::future::pending().await
    });
    cluster.client("client", async || {
        while TcpStream::connect("server:80").await.is_err() {
            sleep(ms(100)).await;
        }
        Ok(())
    });
}

#[test]
fn one_line_restarts_a_server_that_exits() {
    let line = r#"cluster.restart("server", Restart::OnFailure);"#;
    failure_with(&["returned the error", line], rumormill_tokio::explore_seed(1, needs_database));
    passes(|cluster| {
        needs_database(cluster);
        cluster.restart("server", Restart::OnFailure);
    });
}

fn catches_panic(cluster: &mut Cluster) {
    faults(cluster, []);
    cluster.host("server", async || {
        assert!(tokio::spawn(async { panic!("one request") }).await.is_err());
        Ok(())
    });
}

#[test]
fn one_line_allows_a_panic_that_is_caught_but_none_that_ends_main() {
    failure_with(
        &["one request", r#"cluster.allow_panics("server");"#],
        rumormill_tokio::explore_seed(1, catches_panic),
    );
    passes(|cluster| {
        catches_panic(cluster);
        cluster.allow_panics("server");
    });
    let result = rumormill_tokio::explore_seed(1, |cluster| {
        cluster.host("server", async || panic!("main"));
        cluster.allow_panics("server");
    });
    failure_with(&["exited with the code 101"], result);
}
