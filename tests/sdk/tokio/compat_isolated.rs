//! A failure that release 977f1a26 saved is still replayed with a new process for each start of a host.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::sync::Mutex;

use rumormill_tokio::plan::FaultKind;
use rumormill_tokio::workload::{Set, SetOp, linearizable};
use rumormill_tokio::{Cluster, Result, replay};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

const FAILURE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/compat/fixtures/tokio-isolated.json");

/// This would survive a restart if the hosts shared a process.
static ELEMENTS: Mutex<BTreeSet<u64>> = Mutex::new(BTreeSet::new());

async fn serve(is_durable: bool) -> Result {
    for entry in fs::read_dir(".")? {
        let element = entry?.file_name().to_string_lossy().parse()?;
        ELEMENTS.lock()?.insert(element);
    }
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let (mut stream, _) = listener.accept().await?;
        let mut request = String::new();
        if stream.read_to_string(&mut request).await.is_err() {
            continue;
        }
        let reply = serde_json::to_vec(&answer(&request, is_durable)?)?;
        _ = stream.write_all(&reply).await;
    }
}

/// Inserts a number. Any other request reads the set.
fn answer(request: &str, is_durable: bool) -> Result<BTreeSet<u64>> {
    let mut elements = ELEMENTS.lock()?;
    let Ok(element) = request.parse() else { return Ok(elements.clone()) };
    if is_durable {
        File::create(request)?.sync_all()?;
    }
    elements.insert(element);
    Ok(BTreeSet::new())
}

async fn call(operation: SetOp) -> Result<BTreeSet<u64>> {
    let request = if let SetOp::Insert(element) = operation { element.to_string() } else { "read".into() };
    let mut stream = TcpStream::connect("server:80").await?;
    stream.write_all(request.as_bytes()).await?;
    stream.shutdown().await?;
    let mut reply = Vec::new();
    stream.read_to_end(&mut reply).await?;
    Ok(serde_json::from_slice(&reply)?)
}

/// The cluster of the saved failure.
fn static_set(cluster: &mut Cluster, is_durable: bool) {
    cluster.nemesis.iter_mut().for_each(|nemesis| nemesis.kinds = vec![FaultKind::Crash]);
    cluster.host("server", async move || serve(is_durable).await);
    cluster.clients::<Set, ()>(1, || (), async |(), operation| call(operation).await);
    cluster.property(linearizable::<_, Set>());
}

#[test]
fn a_saved_failure_still_loses_its_statics() {
    let text = replay(FAILURE, |cluster| static_set(cluster, false)).unwrap_err().to_string();
    assert!(text.contains("linearizable was violated"), "{text}");
}

#[test]
fn a_saved_failure_passes_once_its_bug_is_fixed() {
    replay(FAILURE, |cluster| static_set(cluster, true)).unwrap();
}
