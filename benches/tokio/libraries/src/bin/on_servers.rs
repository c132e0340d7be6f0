//! A register in memory behind axum, tonic and mini-redis, each with its usual client. The server never crashes.

use std::process::ExitCode;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::routing::get;
use rumormill_tokio::plan::{FaultKind, Nemesis};
use rumormill_tokio::workload::{Register, RegisterOp, linearizable};
use rumormill_tokio::{Cluster, Result};
use tokio::net::TcpListener;
use tonic::transport::{Endpoint, Server};
use tonic_health::pb::{HealthCheckRequest, health_client::HealthClient};

fn options(cluster: &mut Cluster) {
    libraries::options(cluster);
    let mut nemesis = Nemesis::new(Duration::from_secs(2));
    nemesis.kinds.retain(|kind| *kind != FaultKind::Crash);
    (cluster.nemesis, cluster.duration) = (Some(nemesis), Duration::from_secs(3));
}

fn axum_with_reqwest(cluster: &mut Cluster) {
    #[tokio::main]
    async fn main() -> Result {
        let value = Arc::new(Mutex::new(String::new()));
        let (read, write) = (Arc::clone(&value), value);
        let routes = get(async move || read.lock().expect("no panic").clone());
        let routes = routes.put(async move |body: String| *write.lock().expect("no panic") = body);
        Ok(axum::serve(TcpListener::bind("0.0.0.0:80").await?, axum::Router::new().route("/", routes)).await?)
    }

    options(cluster);
    cluster.process("server", main);
    cluster.clients::<Register, _>(3, reqwest::Client::new, async |http, operation| {
        let request = match operation {
            RegisterOp::Read => http.get("http://server/"),
            RegisterOp::Write(value) => http.put("http://server/").body(value.to_string()),
        };
        Ok(request.send().await?.text().await?.parse().ok())
    });
    cluster.property(linearizable::<_, Register>());
}

fn mini_redis(cluster: &mut Cluster) {
    options(cluster);
    cluster.host("redis", async || {
        let served = mini_redis::server::run(TcpListener::bind("0.0.0.0:6379").await?, tokio::signal::ctrl_c()).await;
        served.map_err(|error| error as _)
    });
    let call = async |address: &&str, operation| -> mini_redis::Result<_> {
        let mut client = mini_redis::client::connect(address).await?;
        match operation {
            RegisterOp::Read => Ok(client.get("x").await?.and_then(|text| str::from_utf8(&text).ok()?.parse().ok())),
            RegisterOp::Write(value) => client.set("x", value.to_string().into()).await.map(|()| Some(value)),
        }
    };
    cluster.clients::<Register, _>(
        3,
        || "redis:6379",
        async move |it, operation| call(it, operation).await.map_err(|error| error as _),
    );
    cluster.property(linearizable::<_, Register>());
}

/// Uses gRPC's health service, which needs no `protoc`.
fn tonic(cluster: &mut Cluster) {
    options(cluster);
    cluster.host("server", async || {
        let (_reporter, service) = tonic_health::server::health_reporter();
        Ok(Server::builder().add_service(service).serve("0.0.0.0:50051".parse()?).await?)
    });
    cluster.client("client", async || {
        let mut client = HealthClient::new(Endpoint::from_static("http://server:50051").connect_lazy());
        let mut watch = client.watch(HealthCheckRequest::default()).await?.into_inner();
        for _ in 0..20 {
            assert_eq!(client.check(HealthCheckRequest::default()).await?.into_inner().status, 1);
        }
        assert_eq!(watch.message().await?.map(|response| response.status), Some(1));
        Ok(())
    });
}

fn main() -> ExitCode {
    libraries::main(&[("reqwest", axum_with_reqwest), ("mini-redis", mini_redis), ("tonic", tonic)])
}
