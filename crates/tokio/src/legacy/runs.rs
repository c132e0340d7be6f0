//! The connection between a simulator and the process of its run.
//!
//! A search moves the simulator into that process. Shrinking, explaining and the lab keep it in the test's process, and
//! send each activation over a socket. Both give the same digest.

use std::cell::RefCell;
use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};
use std::os::unix::net::UnixStream;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::machines::{Activation, Machines};
use super::sys::{self, TICK, Zygote};
use crate::effect::Effect;
use crate::guest::{self, CLUSTER};
use crate::{Cluster, Setup};

thread_local! {
    /// The hosts of this process's run.
    static MACHINES: RefCell<Machines> = RefCell::default();
}

#[derive(Serialize, Deserialize)]
enum ToRun {
    Job(Vec<u8>),
    LoopTimeout(Duration),
    Activate(Activation),
    Fires(bool),
}

#[derive(Serialize, Deserialize)]
enum FromRun {
    FaultPoint(String),
    Effects(Vec<Effect>),
}

/// A socket that carries values, each after its length.
pub(crate) struct Channel(BufReader<UnixStream>);

impl Channel {
    fn send(&mut self, value: &impl Serialize) -> io::Result<()> {
        let mut frame = postcard::serialize_with_flavor(value, vec![0; 4]).map_err(io::Error::other)?;
        let length = frame.len() as u32 - 4;
        frame[..4].copy_from_slice(&length.to_ne_bytes());
        self.0.get_mut().write_all(&frame)
    }

    fn receive<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        let mut length = [0; 4];
        self.0.read_exact(&mut length)?;
        let mut frame = vec![0; u32::from_ne_bytes(length) as usize];
        self.0.read_exact(&mut frame)?;
        postcard::from_bytes(&frame).map_err(io::Error::other)
    }
}

/// Starts the processes of a test's runs.
pub(crate) struct Runs {
    zygote: Zygote,
    /// After an endless loop this is lowered, because shrinking meets the same loop many times.
    loop_timeout: Mutex<Duration>,
}

impl Runs {
    pub fn start(setup: Setup, loop_timeout: Duration) -> io::Result<Arc<Self>> {
        let zygote = Zygote::start(setup)?;
        Ok(Arc::new(Self { zygote, loop_timeout: Mutex::new(loop_timeout) }))
    }

    fn loop_timeout(&self, limit: Duration) -> Duration {
        let mut timeout = self.loop_timeout.lock().unwrap_or_else(PoisonError::into_inner);
        *timeout = limit.min(*timeout);
        *timeout
    }

    fn open(&self) -> io::Result<Channel> {
        let mut channel = Channel(BufReader::new(self.zygote.fork()?));
        channel.send(&ToRun::LoopTimeout(self.loop_timeout(Duration::MAX))).map(|()| channel)
    }

    /// Runs a job of a search in a new process, which ends if `is_over` closes its socket.
    pub fn run_job(&self, request: &[u8], is_over: &dyn Fn() -> bool) -> Option<Vec<u8>> {
        let (mut channel, mut output) = (self.open().ok()?, Vec::new());
        channel.send(&ToRun::Job(request.into())).and(channel.0.get_ref().set_read_timeout(Some(TICK))).ok()?;
        while let Err(error) = channel.0.fill_buf() {
            (matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) && !is_over()).then_some(())?;
        }
        channel.0.get_ref().set_read_timeout(None).and(channel.0.read_to_end(&mut output)).ok().map(|_| output)
    }
}

/// A simulator's access to the hosts of its run.
pub(crate) enum Run {
    InThisProcess,
    Elsewhere(Arc<Runs>, Mutex<Option<Channel>>),
}

impl Run {
    pub fn activate(&self, activation: Activation, fault_point: &mut dyn FnMut(&str) -> bool) -> Vec<Effect> {
        let Self::Elsewhere(runs, channel) = self else {
            return MACHINES.with_borrow_mut(|machines| machines.activate(activation, fault_point));
        };
        let exchange = || {
            let mut channel = channel.lock().unwrap_or_else(PoisonError::into_inner);
            let channel = match &mut *channel {
                Some(channel) => channel,
                none => none.insert(runs.open()?),
            };
            channel.send(&ToRun::Activate(activation))?;
            loop {
                match channel.receive()? {
                    FromRun::FaultPoint(name) => channel.send(&ToRun::Fires(fault_point(&name)))?,
                    FromRun::Effects(effects) => return io::Result::Ok(effects),
                }
            }
        };
        let effects = exchange().unwrap_or_else(|error| {
            vec![Effect::Refuse(format!("lost the process of its run ({error}). Is the machine out of memory?"))]
        });
        for effect in &effects {
            if let Effect::LongestStep(longest) = effect {
                runs.loop_timeout(*longest * 4);
            }
        }
        effects
    }
}

/// Makes this process the zygote of a cluster.
pub(crate) fn prepare(setup: Setup) -> Result<(), String> {
    CLUSTER.get_or_init(|| Cluster::of(setup));
    _ = guest::LINK.set(super::LINK);
    guest::install_hooks();
    _ = guest::subscriber().map(tracing_core::dispatcher::set_global_default);
    sys::confine()
}

/// The main function of a run's process. `problem` says why the zygote could not be prepared.
pub(crate) fn serve(socket: UnixStream, problem: Option<&str>) -> Option<()> {
    let mut channel = Channel(BufReader::new(socket));
    loop {
        let effects = match (channel.receive().ok()?, problem) {
            (ToRun::LoopTimeout(timeout), _) => {
                sys::limit_steps(timeout);
                continue;
            }
            (ToRun::Job(request), None) => {
                let cluster = CLUSTER.get()?;
                let subject = crate::search::subject(cluster, cluster.properties(), &Arc::default(), || {
                    Ok(super::processes(Run::InThisProcess))
                });
                let output = subject.run_job(&request, sys::fork)?;
                let socket = channel.0.get_mut();
                return socket.write_all(&output).and(socket.shutdown(std::net::Shutdown::Write)).ok();
            }
            (ToRun::Activate(_), Some(problem)) => {
                vec![Effect::Refuse(format!("cannot be simulated, because {problem}"))]
            }
            (ToRun::Activate(activation), None) => Run::InThisProcess.activate(activation, &mut |name| {
                let answer = channel.send(&FromRun::FaultPoint(name.into())).and_then(|()| channel.receive());
                matches!(answer, Ok(ToRun::Fires(true)))
            }),
            _ => return None,
        };
        channel.send(&FromRun::Effects(effects)).ok()?;
    }
}
