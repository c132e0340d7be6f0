//! A failure that release 528c42f saved still fails in the same way, under the power cuts that it was found with.

use std::collections::BTreeSet;
use std::fs::{self, File};

use rumormill_tokio::plan::FaultKind;
use rumormill_tokio::workload::{Set, SetOp, linearizable};
use rumormill_tokio::{Cluster, Result, replay};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

const FAILURE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/compat/fixtures/tokio.json");

/// Serves a set with one file for each element. POSIX requires `syncs_folder`, although ext4, xfs and btrfs do not.
async fn serve(syncs_folder: bool) -> Result {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        let (mut stream, mut request) = (listener.accept().await?.0, String::new());
        if stream.read_to_string(&mut request).await.is_err() {
            continue;
        }
        let elements: BTreeSet<u64> = if let Ok(element) = request.parse::<u64>() {
            File::create(format!("/{element}"))?.sync_all()?;
            if syncs_folder {
                File::open("/")?.sync_all()?;
            }
            BTreeSet::new()
        } else {
            fs::read_dir("/")?.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok()).collect()
        };
        _ = stream.write_all(&serde_json::to_vec(&elements)?).await;
    }
}

async fn call(operation: SetOp) -> Result<BTreeSet<u64>> {
    let request = if let SetOp::Insert(element) = operation { element.to_string() } else { "read".into() };
    let (mut stream, mut reply) = (TcpStream::connect("server:80").await?, Vec::new());
    stream.write_all(request.as_bytes()).await?;
    stream.shutdown().await?;
    stream.read_to_end(&mut reply).await?;
    Ok(serde_json::from_slice(&reply)?)
}

/// The cluster of the saved failure. It must not choose a model of power cuts: the saved file decides that.
fn file_set(cluster: &mut Cluster, syncs_folder: bool) {
    cluster.nemesis.iter_mut().for_each(|nemesis| nemesis.kinds = vec![FaultKind::Crash]);
    cluster.host("server", async move || serve(syncs_folder).await);
    cluster.clients::<Set, ()>(1, || (), async |(), operation| call(operation).await);
    cluster.property(linearizable::<_, Set>());
}

#[test]
fn a_saved_failure_still_loses_a_synced_file_of_an_unsynced_folder() {
    let text = replay(FAILURE, |cluster| file_set(cluster, false)).unwrap_err().to_string();
    assert!(
        text.contains("linearizable") && text.contains("creates /6 during #6, but has not synced the directory"),
        "{text}"
    );
}

#[test]
fn a_saved_failure_passes_once_its_bug_is_fixed() {
    replay(FAILURE, |cluster| file_set(cluster, true)).unwrap();
}
