//! Remote calls as lines of JSON.

use std::io;

use openraft::error::{InstallSnapshotError, NetworkError, RPCError, RaftError};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse, VoteRequest,
    VoteResponse,
};
use openraft::{EmptyNode, Raft, RaftNetwork, RaftNetworkFactory};
use rumormill_tokio::workload::RegisterOp;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use crate::Types;

type Reply<T, E = RaftError<u64>> = Result<T, RPCError<u64, EmptyNode, E>>;

#[derive(Serialize, Deserialize)]
pub enum Request {
    Append(AppendEntriesRequest<Types>),
    Vote(VoteRequest<u64>),
    Client(RegisterOp),
}

async fn send(stream: &mut BufReader<TcpStream>, value: impl Serialize) -> io::Result<()> {
    stream.write_all((serde_json::to_string(&value)? + "\n").as_bytes()).await
}

async fn receive<T: DeserializeOwned>(stream: &mut BufReader<TcpStream>) -> io::Result<T> {
    let mut line = String::new();
    stream.read_line(&mut line).await?;
    Ok(serde_json::from_str(&line)?)
}

pub async fn serve(raft: Raft<Types>) -> rumormill_tokio::Result {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        tokio::spawn(answer(raft.clone(), BufReader::new(listener.accept().await?.0)));
    }
}

async fn answer(raft: Raft<Types>, mut stream: BufReader<TcpStream>) -> io::Result<()> {
    let id = raft.metrics().borrow().id;
    loop {
        let reply = match receive(&mut stream).await? {
            Request::Append(request) => json!(raft.append_entries(request).await.expect("the node is running")),
            Request::Vote(request) => json!(raft.vote(request).await.expect("the node is running")),
            // After an error of `client_write` the entry may still commit elsewhere, so the client must not send it
            // again.
            Request::Client(operation) => match raft.current_leader().await {
                leader if leader != Some(id) => json!({ "Err": leader }),
                _ => json!({ "Ok": raft.client_write(operation).await.map_err(io::Error::other)?.data }),
            },
        };
        send(&mut stream, reply).await?;
    }
}

pub struct Network;

impl RaftNetworkFactory<Types> for Network {
    type Network = Connection;

    async fn new_client(&mut self, node: u64, _: &EmptyNode) -> Connection {
        Connection::to(node)
    }
}

pub struct Connection {
    node: u64,
    /// A call takes the stream, so that one that is cancelled closes it.
    idle: Option<BufReader<TcpStream>>,
}

impl Connection {
    pub fn to(node: u64) -> Self {
        Self { node, idle: None }
    }

    pub async fn call<T: DeserializeOwned>(&mut self, request: Request) -> io::Result<T> {
        let mut stream = match self.idle.take() {
            Some(stream) => stream,
            None => BufReader::new(TcpStream::connect(format!("10.0.0.{}:80", self.node)).await?),
        };
        send(&mut stream, request).await?;
        receive(&mut stream).await.inspect(|_| self.idle = Some(stream))
    }
}

impl RaftNetwork<Types> for Connection {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Reply<AppendEntriesResponse<u64>> {
        self.call(Request::Append(request)).await.map_err(|error| NetworkError::new(&error).into())
    }

    async fn vote(&mut self, request: VoteRequest<u64>, _: RPCOption) -> Reply<VoteResponse<u64>> {
        self.call(Request::Vote(request)).await.map_err(|error| NetworkError::new(&error).into())
    }

    async fn install_snapshot(
        &mut self,
        _: InstallSnapshotRequest<Types>,
        _: RPCOption,
    ) -> Reply<InstallSnapshotResponse<u64>, RaftError<u64, InstallSnapshotError>> {
        unreachable!("the log is never compacted")
    }
}
