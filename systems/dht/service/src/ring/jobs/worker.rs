//! Runs the tasks that peers send.

use std::collections::VecDeque;
use std::num::NonZero;
use std::sync::{Mutex, PoisonError};

use rumormill_dht_protocol::content::{Block, Expected};
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;

use super::{Job, MODULE_BYTES_MAX, PREFIX, Piece, Response, Task};
use crate::ring::{Id, Node, RingError};

/// The maximum number of compiled modules in the cache.
const CACHED_JOBS: usize = 4;
/// The maximum number of running and queued tasks. Further ones are refused.
const TASKS_MAX: usize = 64;

pub(in crate::ring) struct Worker {
    is_allowed: bool,
    admitted: Semaphore,
    cores: Semaphore,
    jobs: Mutex<VecDeque<(Id, Job)>>,
}

impl Worker {
    pub fn new(is_allowed: bool) -> Self {
        let cores = Semaphore::new(std::thread::available_parallelism().map_or(1, NonZero::get));
        Self { is_allowed, admitted: Semaphore::new(TASKS_MAX), cores, jobs: Mutex::default() }
    }

    pub async fn respond(&self, node: &Node, request: &[u8]) -> Vec<u8> {
        let response = match (postcard::from_bytes(&request[PREFIX.len()..]), self.admitted.try_acquire()) {
            _ if !self.is_allowed => Response::NotAllowed,
            (Err(_), _) => Response::Failed("the task is malformed".into()),
            (_, Err(_)) => Response::Unavailable("it is busy".into()),
            (Ok(task), Ok(_admitted)) => {
                self.run(node, task).await.unwrap_or_else(|error| Response::Unavailable(error.to_string()))
            }
        };
        postcard::to_vec(&response).unwrap_or_default()
    }

    async fn run(&self, node: &Node, Task { module, split, fuel, piece }: Task) -> Result<Response, RingError> {
        let data = match piece {
            Piece::Bytes(bytes) => bytes,
            Piece::Block(hash) => {
                match Expected::from(hash).open(&node.block(hash).await?.ok_or(RingError::Lost(hash))?)? {
                    Block::Data(_, data) => data.to_vec(),
                    Block::Branch(_) => return Ok(Response::Failed(format!("{hash} is not a piece"))),
                }
            }
        };
        let _core = self.cores.acquire().await;
        let result = match self.job(node, module).await? {
            Ok(job) => {
                spawn_blocking(move || job.map_piece(&data, split, fuel)).await.map_err(|_| RingError::Stopped)?
            }
            Err(why) => Err(why),
        };
        Ok(result.map_or_else(Response::Failed, Response::Done))
    }

    async fn job(&self, node: &Node, root: Id) -> Result<Result<Job, String>, RingError> {
        let jobs = || self.jobs.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, job)) = jobs().iter().find(|(cached, _)| *cached == root) {
            return Ok(Ok(job.clone()));
        }
        let (mut reading, mut wasm) = (node.reading(root, 0).await?.ok_or(RingError::Lost(root))?, Vec::new());
        if reading.length() > MODULE_BYTES_MAX as u64 {
            return Ok(Err("the module is too large".into()));
        }
        while let Some(bytes) = reading.next().await? {
            wasm.extend(bytes);
        }
        let job = spawn_blocking(move || Job::new(&wasm)).await.map_err(|_| RingError::Stopped)?;
        let mut jobs = jobs();
        jobs.truncate(CACHED_JOBS - 1);
        Ok(job.inspect(|job| jobs.push_front((root, job.clone()))))
    }
}
