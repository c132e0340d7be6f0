//! Remote calls as lines of JSON.

use std::io;

use openraft::raft::AppendEntriesRequest;
use openraft::{EmptyNode, RaftNetworkFactory};
use rumormill_tokio::workload::RegisterOp;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use crate::Command;
use crate::api::{Raft, Types, VoteRequest, append_reply};

#[derive(Serialize, Deserialize)]
pub enum Request {
    Append(AppendEntriesRequest<Types>),
    Vote(VoteRequest),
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

pub async fn serve(id: u64, raft: Raft) -> rumormill_tokio::Result {
    let listener = TcpListener::bind("0.0.0.0:80").await?;
    loop {
        tokio::spawn(answer(id, raft.clone(), BufReader::new(listener.accept().await?.0)));
    }
}

async fn answer(id: u64, raft: Raft, mut stream: BufReader<TcpStream>) -> io::Result<()> {
    loop {
        let reply = match receive(&mut stream).await? {
            Request::Append(request) => {
                json!(append_reply(raft.append_entries(request).await.expect("the node is running")))
            }
            Request::Vote(request) => json!(raft.vote(request).await.expect("the node is running")),
            // After an error of `client_write` the entry may still commit elsewhere, so the client must not send it
            // again.
            Request::Client(operation) => match raft.current_leader().await {
                leader if leader != Some(id) => json!({ "Err": leader }),
                _ => json!({ "Ok": raft.client_write(Command(operation)).await.map_err(io::Error::other)?.data }),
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
