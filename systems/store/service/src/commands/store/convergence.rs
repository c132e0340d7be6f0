//! Waits until every replica has executed all updates that the store has accepted.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use serde::Deserialize;

use rumormill_cli::bar::Bar;
use rumormill_cli::client::{self, Server};

/// Interval between status requests.
const POLL_EVERY: Duration = Duration::from_millis(50);

/// How long to wait without progress before assuming that a replica is down or too slow.
const STALL_TIMEOUT: Duration = Duration::from_secs(15);

/// Timeout of a status request. It allows for the two seconds that a front end waits for an unresponsive replica.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The response of `GET /v1/replicas`.
#[derive(Deserialize)]
struct ReplicaList {
    replicas: Vec<Replica>,
}

#[derive(Deserialize)]
struct Replica {
    replica: u32,
    reached: bool,
    /// Whether the replica is a member of the store. `None` if no replica was reached.
    #[serde(default)]
    member: Option<bool>,
    #[serde(default)]
    lines: Vec<ClockEntry>,
}

#[derive(Deserialize)]
struct ClockEntry {
    replica: Option<u32>,
    incarnation: u32,
    held: u64,
    executed: u64,
}

/// The number of updates per stream, by replica and incarnation.
type Counts = BTreeMap<(Option<u32>, u32), u64>;

/// The convergence target: the union of the updates that the replicas hold when the wait begins.
struct Goal(Counts);

impl Goal {
    fn of(statuses: &[Replica]) -> Self {
        let mut most = Counts::new();
        for line in statuses.iter().flat_map(|replica| &replica.lines) {
            let held = most.entry((line.replica, line.incarnation)).or_default();
            *held = line.held.max(*held);
        }
        Self(most)
    }

    fn total(&self) -> u64 {
        self.0.values().sum()
    }

    /// Returns how many of the goal's updates `replica` has executed.
    fn executed(&self, replica: &Replica) -> u64 {
        let of = |line: &ClockEntry| {
            self.0.get(&(line.replica, line.incarnation)).map_or(0, |most| line.executed.min(*most))
        };
        replica.lines.iter().map(of).sum()
    }

    /// Returns the numbers of the replicas that are unreachable or have not reached the goal.
    fn lacking(&self, statuses: &[Replica]) -> Vec<u32> {
        let lacks = |replica: &&Replica| !replica.reached || self.executed(replica) < self.total();
        statuses.iter().filter(lacks).map(|replica| replica.replica).collect()
    }
}

/// Waits until every replica has executed all updates that any replica holds now. If progress stalls, returns the
/// numbers of the replicas that are behind; they catch up by gossip later.
///
/// # Errors
/// If the front end gives no valid response for [`STALL_TIMEOUT`].
pub(super) fn await_convergence(http: SocketAddr, bar: &Bar) -> anyhow::Result<Vec<u32>> {
    await_convergence_within(http, bar, STALL_TIMEOUT)
}

fn await_convergence_within(http: SocketAddr, bar: &Bar, stall_timeout: Duration) -> anyhow::Result<Vec<u32>> {
    let (mut goal, mut most, mut changed) = (None, 0, Instant::now());
    loop {
        match replicas(http) {
            // The front end may be restarting.
            Err(error) if changed.elapsed() >= stall_timeout => return Err(error),
            Err(_) => {}
            Ok(statuses) => {
                let goal = goal.get_or_insert_with(|| Goal::of(&statuses));
                let done = statuses.iter().map(|replica| goal.executed(replica)).sum();
                if done > most {
                    (most, changed) = (done, Instant::now());
                }
                let lacking = goal.lacking(&statuses);
                if lacking.is_empty() || changed.elapsed() >= stall_timeout {
                    bar.clear();
                    return Ok(lacking);
                }
                bar.set(done, goal.total() * statuses.len() as u64, || "waiting for all replicas".into());
            }
        }
        std::thread::sleep(POLL_EVERY);
    }
}

fn replicas(http: SocketAddr) -> anyhow::Result<Vec<Replica>> {
    // Use a fresh client, because a pooled connection would be stale after a front end restart.
    let front_end = Server { url: format!("http://{http}"), agent: client::config(TIMEOUT).build().into() };
    let ReplicaList { mut replicas } = front_end.json("/v1/replicas")?;
    // Spares receive no updates until they are added.
    replicas.retain(|replica| replica.member != Some(false));
    Ok(replicas)
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::net::TcpListener;

    use serde_json::{Value, json};

    use super::*;

    /// Starts a mock front end that sends `answers` in turn and then repeats the last. `None` drops the connection.
    fn front(answers: Vec<Option<Value>>) -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        std::thread::spawn(move || {
            for at in 0..usize::MAX {
                let (mut socket, _) = listener.accept().unwrap();
                let _ = socket.read(&mut [0; 2048]);
                if let Some(statuses) = &answers[at.min(answers.len() - 1)] {
                    let body = statuses.to_string();
                    let head = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n", body.len());
                    let _ = socket.write_all(format!("{head}{body}").as_bytes());
                }
            }
        });
        address
    }

    /// Builds a status response. `executed` has each replica's progress on stream 1, or `None` if it is unreachable.
    fn statuses(executed: &[Option<u64>]) -> Option<Value> {
        let held = executed.iter().flatten().max();
        let replica = |(executed, number): (&Option<u64>, u32)| match executed {
            None => json!({ "replica": number, "reached": false }),
            Some(count) => {
                let lines = json!([{ "replica": 1, "incarnation": 0, "held": held, "executed": count }]);
                json!({ "replica": number, "reached": true, "lines": lines })
            }
        };
        Some(json!({ "replicas": executed.iter().zip(1..).map(replica).collect::<Vec<_>>() }))
    }

    fn lagging(answers: Vec<Option<Value>>, stall_timeout: Duration) -> Vec<u32> {
        await_convergence_within(front(answers), &Bar::new(), stall_timeout).unwrap()
    }

    #[test]
    fn convergence_waits_for_all_replicas() {
        let steps = [[Some(9), Some(0), None], [Some(9), Some(4), Some(0)], [Some(9), Some(9), Some(8)], [Some(9); 3]];
        assert!(lagging(steps.iter().map(|step| statuses(step)).collect(), Duration::from_secs(60)).is_empty());
    }

    #[test]
    fn the_wait_for_convergence_ignores_writes_made_after_it_began() {
        let steps = vec![statuses(&[Some(9), Some(0)]), statuses(&[Some(100), Some(9)])];
        assert!(lagging(steps, Duration::from_secs(60)).is_empty());
    }

    #[test]
    fn stalled_replicas_are_reported_after_a_timeout() {
        let steps = vec![statuses(&[Some(9), Some(0), None, Some(8)]), statuses(&[Some(9), Some(9), None, Some(8)])];
        assert_eq!(lagging(steps, Duration::from_millis(300)), [3, 4]);
    }

    #[test]
    fn convergence_ignores_spares() {
        let mut step = statuses(&[Some(9), Some(9), Some(0)]).unwrap();
        step["replicas"][2]["member"] = json!(false);
        assert!(lagging(vec![Some(step)], Duration::from_secs(60)).is_empty());
    }

    #[test]
    fn a_temporary_outage_of_the_front_end_is_tolerated() {
        let steps = vec![statuses(&[Some(9), Some(0)]), None, None, statuses(&[Some(9), Some(9)])];
        assert!(lagging(steps, Duration::from_secs(60)).is_empty());
        let gone = await_convergence_within(front(vec![None]), &Bar::new(), Duration::from_millis(200));
        assert!(gone.is_err());
    }
}
