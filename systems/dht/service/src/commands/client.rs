//! An HTTP client for a DHT node.

use std::io::Read;
use std::time::{Duration, SystemTime};

use crate::ring::{
    About, AllShared, BATCH_BLOCKS, Collected, HASH, Held, Id, InvitationRequest, Invited, KIND, Left, Member, Owners,
    Peers, Revocation, Room, Sharing, VALUES, Written, frames, write_frame,
};
use rumormill_dht_protocol::content::{BLOCK_MAX, Kind};
use ureq::http::HeaderMap;
use ureq::{Body, SendBody};

use rumormill_cli::Failure;
pub(super) use rumormill_cli::client::ClientError;
use rumormill_cli::client::Server;
use rumormill_cli::client::escaped;

/// The default ports. A node listens on the first free one.
pub(super) const PORTS: std::ops::Range<u16> = 7300..7332;

/// The response timeout. It exceeds the node's operation timeout, so that the node can report why a request failed.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(70);

/// Maximum number of attempts at an upload whose blocks keep being removed by garbage collection.
pub(super) const UPLOAD_ATTEMPTS: usize = 3;

/// Blocks are verified again only if the key write takes longer than this, since no GC can run in a shorter time.
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// A client of one node.
#[derive(Clone)]
pub(super) struct Client(Server);

/// Where a value is stored.
#[derive(Clone, Copy, Debug)]
pub(super) enum Under<'a> {
    /// The value is stored under its own hash.
    Hash,
    /// The value is stored under this key.
    Key(&'a str),
    /// The value is stored under the node's signed key for this name, which no other node can write.
    Name(&'a str),
    /// The value is stored only on the contacted node's disk, for sharing through the swarm.
    Here,
    /// The value gets no key of its own, because it is part of a folder.
    Nothing,
}

impl Under<'_> {
    /// Whether a key on the ring will refer to the value.
    pub(super) const fn is_key(self) -> bool {
        !matches!(self, Self::Here | Self::Nothing)
    }
}

/// The source of a read.
#[derive(Clone, Copy, Debug)]
pub(super) enum Source<'a> {
    /// A key's only value. The read fails if it has conflicting ones.
    Unique(&'a str),
    /// A key, and the index of one of its concurrent values.
    Key(&'a str, usize),
    /// Immutable content.
    Content(Id),
}

impl std::fmt::Display for Source<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Unique(key) | Self::Key(key, _) => key.fmt(f),
            Self::Content(hash) => hash.fmt(f),
        }
    }
}

/// A download whose body has not been read yet.
pub(super) struct Incoming {
    pub(super) kind: Kind,
    /// The content's root hash.
    pub(super) hash: Id,
    /// The length of the body, which excludes the bytes before the requested offset.
    pub(super) length: u64,
    /// The number of concurrent values (siblings) that the key has.
    pub(super) values: usize,
    body: Body,
}

impl Incoming {
    pub(super) fn reader(self) -> impl Read {
        self.body.into_reader()
    }
}

impl Client {
    /// Creates a client for an address such as `http://127.0.0.1:7300` or `127.0.0.1:7300`, without connecting.
    pub(super) fn at(address: &str) -> Result<Self, Failure> {
        Server::at(address, RESPONSE_TIMEOUT).map(Self)
    }

    /// Creates a client for `server`, or else for the first local node on a default port.
    pub(super) fn find(server: Option<&str>) -> Result<Self, Failure> {
        let is_node = |server| matches!(Self(server).about(), Ok(_) | Err(ClientError::Refused(_)));
        Server::find(server, PORTS, RESPONSE_TIMEOUT, "rumormill ring node", is_node).map(Self)
    }

    /// Returns the node's status and neighbors.
    pub(super) fn about(&self) -> Result<About, ClientError> {
        self.0.json("/v1/ring")
    }

    pub(super) fn peers(&self) -> Result<Vec<Member>, ClientError> {
        self.0.json::<Peers>("/v1/peers").map(|answer| answer.peers)
    }

    /// Returns the replicas of a key.
    pub(super) fn lookup(&self, key: &str) -> Result<Owners, ClientError> {
        self.0.json(&format!("/v1/lookup/{}", escaped(key)))
    }

    /// Returns a page of the keys that the node stores.
    pub(super) fn held(&self, after: Option<&str>) -> Result<Held, ClientError> {
        self.0.json(&after.map_or_else(|| "/v1/held".to_string(), |after| format!("/v1/held?after={after}")))
    }

    pub(super) fn write(&self, under: Under<'_>, kind: Kind, value: &mut dyn Read) -> Result<Written, ClientError> {
        let kind = if kind == Kind::Directory { "?kind=directory" } else { "" };
        let request = match under {
            Under::Hash => self.0.agent.post(format!("{}/v1/keys{kind}", self.0.url)),
            Under::Key(key) => self.0.agent.put(format!("{}/v1/keys/{}{kind}", self.0.url, escaped(key))),
            Under::Nothing => self.0.agent.post(format!("{}/v1/content{kind}", self.0.url)),
            Under::Here => self.0.agent.post(format!("{}/v1/shared{kind}", self.0.url)),
            Under::Name(name) => self.0.agent.put(format!("{}/v1/own/{}{kind}", self.0.url, escaped(name))),
        };
        // `Expect: 100-continue` lets the node explain a refusal, instead of closing the connection mid-upload.
        let answer = request.header("expect", "100-continue").send(SendBody::from_reader(value));
        self.0.parsed(self.0.answered(answer)?)
    }

    /// Starts to read a key's only value at the byte offset `from`.
    pub(super) fn read(&self, key: &str, from: u64) -> Result<Incoming, ClientError> {
        self.read_source(Source::Unique(key), from)
    }

    /// Like [`Client::read`], for any source.
    pub(super) fn read_source(&self, source: Source<'_>, from: u64) -> Result<Incoming, ClientError> {
        let url = match source {
            Source::Unique(key) => format!("{}/v1/keys/{}?from={from}", self.0.url, escaped(key)),
            Source::Key(key, nth) => format!("{}/v1/keys/{}?from={from}&nth={nth}", self.0.url, escaped(key)),
            Source::Content(hash) => format!("{}/v1/content/{hash}?from={from}", self.0.url),
        };
        let answer = self.0.answered(self.0.agent.get(url).call())?;
        let headers = answer.headers();
        let hash = text(headers, HASH).and_then(|hash| hash.parse().ok());
        let length = text(headers, "content-length").and_then(|length| length.parse().ok());
        let kind = if text(headers, KIND) == Some("directory") { Kind::Directory } else { Kind::File };
        let (Some(hash), Some(length)) = (hash, length) else { return Err(self.0.silent("unexpected response")) };
        let values = text(headers, VALUES).and_then(|values| values.parse().ok()).unwrap_or(1);
        Ok(Incoming { kind, hash, length, values, body: answer.into_body() })
    }

    /// Writes blocks without creating a key that refers to them.
    pub(super) fn write_blocks(&self, blocks: &[Vec<u8>]) -> Result<(), ClientError> {
        let mut body = Vec::with_capacity(blocks.iter().map(|block| 4 + block.len()).sum());
        blocks.iter().for_each(|block| write_frame(&mut body, block));
        self.post("/v1/blocks", &body).map(drop)
    }

    /// Reads blocks without verifying them, and passes each to `visit`. A missing block is passed as an empty slice.
    pub(super) fn read_blocks(&self, hashes: &[Id], mut visit: impl FnMut(Id, &[u8])) -> Result<(), ClientError> {
        let mut body =
            self.post("/v1/blocks/read", &hashes.iter().flat_map(|hash| hash.to_bytes()).collect::<Vec<_>>())?;
        let body = body.with_config().limit((hashes.len() * (4 + BLOCK_MAX) + 1) as u64).read_to_vec();
        let body = body.map_err(|error| self.0.silent(error))?;
        let blocks = frames(&body).filter(|blocks| blocks.len() == hashes.len());
        let blocks = blocks.ok_or_else(|| self.0.silent("unexpected response"))?;
        hashes.iter().zip(blocks).for_each(|(hash, block)| visit(*hash, block));
        Ok(())
    }

    /// Starts a job, and returns its stream of progress lines.
    #[cfg(feature = "jobs")]
    pub(super) fn map(&self, key: &str, split: &str, fuel: u64, wasm: &[u8]) -> Result<impl Read + use<>, ClientError> {
        Ok(self.post(&format!("/v1/map/{}?split={split}&fuel={fuel}", escaped(key)), wasm)?.into_reader())
    }

    fn post(&self, path: &str, body: &[u8]) -> Result<Body, ClientError> {
        Ok(self.0.answered(self.0.agent.post(format!("{}{path}", self.0.url)).send(body))?.into_body())
    }

    /// Makes the node leave its ring permanently.
    pub(super) fn leave(&self) -> Result<Left, ClientError> {
        self.0.parsed(self.0.answered(self.0.agent.post(format!("{}/v1/leave", self.0.url)).send_empty())?)
    }

    /// Prevents garbage collection until the returned body is dropped, the connection breaks, or the node leaves.
    pub(super) fn begin_upload(&self) -> Result<Body, ClientError> {
        Ok(self.0.answered(self.0.agent.post(format!("{}/v1/uploads", self.0.url)).send_empty())?.into_body())
    }

    /// Returns the approximate free capacity in bytes, or `None` if no node has a quota.
    pub(super) fn room(&self) -> Result<Option<u64>, ClientError> {
        Ok(self.0.json::<Room>("/v1/room")?.bytes)
    }

    /// Returns those of `hashes` that are missing from the ring. The others become protected from any running GC.
    pub(super) fn missing(&self, hashes: &[Id]) -> Result<Vec<Id>, ClientError> {
        let mut missing = Vec::new();
        for hashes in hashes.chunks(BATCH_BLOCKS) {
            let mut body =
                self.post("/v1/blocks/missing", &hashes.iter().flat_map(|hash| hash.to_bytes()).collect::<Vec<_>>())?;
            let body = body.read_to_vec().map_err(|error| self.0.silent(error))?;
            missing.extend(body.as_chunks().0.iter().map(|hash| Id::from_bytes(*hash)));
        }
        Ok(missing)
    }

    /// Verifies that the ring has all `blocks`, then calls `write` to make a key refer to them. Fails with
    /// [`ClientError::Missing`] if a block is missing before or after the write.
    pub(super) fn refer_to<T>(
        &self,
        blocks: &[Id],
        write: impl FnOnce() -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        // Use the wall clock because, unlike the monotonic clock, it advances while the machine is suspended.
        let (began, _upload) = (SystemTime::now(), self.begin_upload()?);
        self.verify(blocks)?;
        let written = write()?;
        if !began.elapsed().is_ok_and(|elapsed| elapsed < PAUSE_MAX) {
            self.verify(blocks)?;
        }
        Ok(written)
    }

    /// Fails with [`ClientError::Missing`] unless the ring has all these blocks.
    pub(super) fn verify(&self, blocks: &[Id]) -> Result<(), ClientError> {
        match self.missing(blocks)?.len() {
            0 => Ok(()),
            count => Err(ClientError::Missing(format!(
                "garbage collection has removed {count} of the uploaded blocks during an interruption; try again"
            ))),
        }
    }

    /// Adds lines to a key's value, preserving concurrent additions.
    pub(super) fn add_lines(&self, key: &str, lines: &str) -> Result<(), ClientError> {
        self.0.answered(self.0.agent.patch(format!("{}/v1/keys/{}", self.0.url, escaped(key))).send(lines)).map(drop)
    }

    /// Runs garbage collection, with no timeout.
    pub(super) fn collect_garbage(&self, forgets_absent: bool) -> Result<Collected, ClientError> {
        let request = self.0.agent.post(format!("{}/v1/gc?forget_absent={forgets_absent}", self.0.url));
        let request = request.config().timeout_recv_response(None).timeout_per_read(None).build();
        self.0.parsed(self.0.answered(request.send_empty())?)
    }

    /// Starts to download a backup of the node.
    pub(super) fn backup(&self) -> Result<impl Read + use<>, ClientError> {
        Ok(self.0.answered(self.0.agent.get(format!("{}/v1/backup", self.0.url)).call())?.into_body().into_reader())
    }

    pub(super) fn delete(&self, key: &str) -> Result<(), ClientError> {
        self.0.delete(&format!("/v1/keys/{}", escaped(key)))
    }

    /// Makes the node share the content under `hash`, and download any missing blocks.
    pub(super) fn share(&self, hash: Id) -> Result<Sharing, ClientError> {
        self.0.parsed(self.0.answered(self.0.agent.put(format!("{}/v1/shared/{hash}", self.0.url)).send_empty())?)
    }

    /// Returns the node's shares.
    pub(super) fn shared(&self) -> Result<Vec<Sharing>, ClientError> {
        self.0.json::<AllShared>("/v1/shared").map(|answer| answer.shared)
    }

    pub(super) fn unshare(&self, hash: Id) -> Result<(), ClientError> {
        self.0.delete(&format!("/v1/shared/{hash}"))
    }

    pub(super) fn invite(&self, wanted: &InvitationRequest) -> Result<Invited, ClientError> {
        self.0.parsed(self.0.tell("/v1/invitations", wanted)?)
    }

    pub(super) fn revoke(&self, revocation: &Revocation) -> Result<(), ClientError> {
        self.0.tell("/v1/revocations", revocation).map(drop)
    }
}

fn text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}
