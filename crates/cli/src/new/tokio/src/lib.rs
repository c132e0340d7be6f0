//! A replicated number: the ABD algorithm over HTTP. Any replica serves `GET /value` and `PUT /value/7`.

mod client;

use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, post, put};
use axum::{Json, Router};
use futures_util::{StreamExt, stream::FuturesUnordered};
use tokio::fs::{self, File};
use tokio::net::TcpListener;
use tokio::sync::Mutex;

pub use client::Client;

/// A version and its value. The greatest pair is the newest.
type Versioned = (u64, Option<u64>);

struct Replica {
    folder: PathBuf,
    replicas: Vec<String>,
    http: Client,
    stored: Mutex<Versioned>,
}

/// Serves one replica. `replicas` lists the addresses of all, including this one.
pub async fn serve(address: &str, folder: PathBuf, replicas: Vec<String>) -> io::Result<()> {
    // A process that was killed may have left a rename that a power cut could still undo.
    File::open(&folder).await?.sync_all().await?;
    let stored = match fs::read(folder.join("value.json")).await {
        Err(error) if error.kind() == ErrorKind::NotFound => (0, None),
        text => serde_json::from_slice(&text?)?,
    };
    let routes =
        Router::new().route("/value", get(read)).route("/value/{value}", put(write)).route("/merge", post(merge));
    let replica = Arc::new(Replica { folder, replicas, http: Client::default(), stored: Mutex::new(stored) });
    axum::serve(TcpListener::bind(address).await?, routes.with_state(replica)).await
}

async fn read(State(replica): State<Arc<Replica>>) -> Result<Json<Option<u64>>, StatusCode> {
    let newest = replica.merge_at_majority((0, None)).await?;
    replica.merge_at_majority(newest).await?;
    Ok(Json(newest.1))
}

async fn write(State(replica): State<Arc<Replica>>, Path(value): Path<u64>) -> Result<Json<u64>, StatusCode> {
    let (version, _) = replica.merge_at_majority((0, None)).await?;
    replica.merge_at_majority((version + 1, Some(value))).await?;
    Ok(Json(value))
}

/// Stores a pair if it is newer, and returns the stored one.
async fn merge(State(replica): State<Arc<Replica>>, Json(new): Json<Versioned>) -> Result<Json<Versioned>, StatusCode> {
    // axum cancels a handler whose client has left. In a task of its own, a write is never left half done.
    let task = tokio::spawn(async move {
        let mut stored = replica.stored.lock().await;
        if new > *stored {
            replica.store(new).await.ok()?;
            *stored = new;
        }
        Some(Json(*stored))
    });
    task.await.ok().flatten().ok_or(StatusCode::INTERNAL_SERVER_ERROR)
}

impl Replica {
    /// Sends a pair to all replicas, and returns the newest that the first majority has.
    async fn merge_at_majority(&self, pair: Versioned) -> Result<Versioned, StatusCode> {
        let ask = |replica| {
            let (http, url) = (self.http.clone(), format!("http://{replica}/merge"));
            tokio::spawn(async move { http.call::<Versioned>("POST", &url, pair).await.ok() })
        };
        let answers = self.replicas.iter().map(ask).collect::<FuturesUnordered<_>>();
        let majority = self.replicas.len() / 2 + 1;
        let pairs: Vec<_> = answers.filter_map(async |answer| answer.ok()?).take(majority).collect().await;
        pairs.iter().max().copied().filter(|_| pairs.len() == majority).ok_or(StatusCode::SERVICE_UNAVAILABLE)
    }

    async fn store(&self, pair: Versioned) -> io::Result<()> {
        let temporary = self.folder.join("value.new");
        fs::write(&temporary, serde_json::to_vec(&pair)?).await?;
        // Skipping this sync is a bug: a power cut can keep the rename, and lose the contents.
        if std::env::var("FSYNC").as_deref() != Ok("no") {
            File::open(&temporary).await?.sync_all().await?;
        }
        fs::rename(&temporary, self.folder.join("value.json")).await?;
        File::open(&self.folder).await?.sync_all().await?;
        Ok(())
    }
}
