//! The protocols that are mutated. Their settings are those of the benchmarks of their known bugs.

use rumormill_check::{RUNTIME_PROPERTIES, general};
use rumormill_core::plan::{Clients, Fault, FaultKind, Latency, Nemesis, Peers, Plan};
use rumormill_core::{Duration, Parameters, Topology, Value};
use rumormill_examples::{abd::Abd, chord::Chord, paxos::Paxos, two_phase_commit::TwoPhaseCommit};
use rumormill_raft_protocol::ReplicatedLog;
use rumormill_search::Subject;
use rumormill_sim::Settings;

/// How long a nemesis and the clients are active.
const ACTIVE: Duration = Duration::from_secs(2);

pub struct Protocol {
    pub name: &'static str,
    pub subject: fn() -> Subject,
    pub settings: Box<dyn Fn(u64) -> Settings + Sync>,
}

/// Creates a protocol with all its properties, as `rumormill explore` does.
macro_rules! subject {
    ($protocol:ty) => {
        || {
            let properties = <$protocol as rumormill_core::Launch>::properties().into_iter().chain(general()).collect();
            let subject = Subject::new::<$protocol>(properties).with_snapshots::<$protocol>();
            subject.with_serialized_states::<$protocol>().sampling(&RUNTIME_PROPERTIES)
        }
    };
}

fn example(name: &'static str, subject: fn() -> Subject, sizes: &'static [u32], plan: Plan) -> Protocol {
    let settings = move |seed: u64| Settings {
        topology: Topology::Full,
        plan: plan.clone(),
        ..Settings::new(seed, sizes[seed as usize % sizes.len()])
    };
    Protocol { name, subject, settings: Box::new(settings) }
}

/// The variants that `rumormill explore raft` tries, on a network that has no faults but those of the nemesis.
fn raft(seed: u64) -> Settings {
    let ms = Duration::from_millis;
    let peers = [3, 3, 5][seed as usize % 3];
    let parameters = [
        ("bootstrap_peers", Value::Count(3)),
        ("entries", Value::PerPeer(vec![3; peers as usize].into())),
        ("create_every", Value::Span(ms(500))),
        ("timeout", Value::Span(ms(120))),
        ("batch_bytes", Value::Count([6, 32768][seed as usize / 3 % 2])),
        ("compact_every", Value::Count([3, 50][seed as usize / 6 % 2])),
    ];
    let nemesis = Nemesis {
        settle: Duration::ZERO,
        lose_disks: Peers::Numbers(vec![1]),
        requests: vec!["campaign".into(), "transfer to {peer}".into()],
        ..Nemesis::new(ms(3000))
    };
    let mut plan = Plan::default()
        .with_fault(ms(10), Fault::Request { peers: Peers::All, text: "bootstrap".into() })
        .with_fault(ms(20), Fault::Nemesis(nemesis));
    plan.network.latency = Latency::Uniform { min: ms(5), max: ms(50) };
    Settings {
        topology: Topology::Full,
        plan,
        parameters: Parameters(parameters.map(|(name, value)| (name.into(), value)).into()),
        time_limit: Duration::from_secs(120),
        ..Settings::new(seed, peers)
    }
}

pub fn all() -> Vec<Protocol> {
    let all_faults = Plan::default().with_nemesis(Nemesis::new(ACTIVE));
    let one_failure = Plan::default().with_nemesis(Nemesis {
        kinds: vec![FaultKind::Kill],
        down_max: Some(1),
        settle: Duration::from_secs(3),
        ..Nemesis::new(ACTIVE)
    });
    let mut protocols = vec![
        Protocol { name: "raft", subject: subject!(ReplicatedLog), settings: Box::new(raft) },
        example("paxos", subject!(Paxos), &[5, 6], all_faults.clone()),
        example("abd", subject!(Abd), &[3, 5], all_faults.clone().with_clients(Clients::new(3, ACTIVE))),
        example("2pc", subject!(TwoPhaseCommit), &[3, 5], all_faults),
        example("chord", subject!(Chord), &[10], one_failure),
    ];
    protocols.extend(rumormill_deep_bugs::systems().into_iter().map(|deep| Protocol {
        name: deep.name,
        subject: deep.subject,
        settings: Box::new(move |seed| deep.settings("none", seed)),
    }));
    #[cfg(feature = "libraries")]
    protocols.extend(crate::libraries::all());
    protocols
}
