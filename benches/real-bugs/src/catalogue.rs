//! The known bugs, each with the version and the configuration in which it is searched for. README.md
//! describes them under the same numbers.

use rumormill_core::plan::{FaultKind, Nemesis, Plan};
use rumormill_core::{Duration, Launch, Parameters, Value};
use rumormill_search::Subject;
use rumormill_sim::{Settings, Simulate};

use crate::raft::Raft;
use crate::replica::{self, nemesis};
use crate::versions::{
    foca_0_11, foca_0_12, foca_2, noraft_0_4, noraft_0_5, noraft_0_7, omnipaxos_0_2_3, omnipaxos_0_2_4,
};

pub struct Bug {
    pub number: u32,
    /// A failure counts as this bug if its description contains one of these texts. They do not affect the search.
    pub symptoms: &'static [&'static str],
    pub settings: fn(u64) -> Settings,
    pub buggy: Library,
    pub fixed: Option<Library>,
}

/// The name of a library's version with its configuration, and a function that creates its wrapper.
pub type Library = (&'static str, fn() -> Subject);

fn subject<P: Simulate>() -> Subject {
    Subject::new(P::properties())
}

fn with_snapshots<P: Simulate + Clone>() -> Subject {
    subject::<P>().with_snapshots::<P>()
}

fn usual(seed: u64) -> Settings {
    replica::settings(seed, nemesis())
}

fn with_sessions(seed: u64) -> Settings {
    let settings = usual(seed);
    Settings { plan: settings.plan.with_sessions(), ..settings }
}

/// Foca needs seconds to declare a member down, so its faults last longer.
fn for_foca(seed: u64) -> Settings {
    let plan = Plan::default().with_nemesis(Nemesis::new(Duration::from_secs(30)));
    Settings { plan, time_limit: Duration::from_secs(120), ..Settings::new(seed, 3) }
}

/// The latest version of each library, in a configuration that avoids its known bugs.
pub const LATEST: [(Library, fn(u64) -> Settings); 4] = [
    (("omnipaxos 0.2.4", subject::<omnipaxos_0_2_4::omnipaxos::Omnipaxos<false>>), with_sessions),
    (("noraft 0.7.1", with_snapshots::<noraft_0_7::noraft::Noraft>), usual),
    (("raft 0.7.0", subject::<Raft>), |seed| {
        let kinds = nemesis().kinds.into_iter().filter(|kind| *kind != FaultKind::Duplicate).collect();
        replica::settings(seed, Nemesis { kinds, ..nemesis() })
    }),
    (("foca 2.0.0", subject::<foca_2::foca::Member>), for_foca),
];

pub const BUGS: [Bug; 7] = [
    Bug {
        number: 1,
        symptoms: &["replicas_agree", "linearizable"],
        settings: with_sessions,
        buggy: ("omnipaxos 0.2.4, snapshots", subject::<omnipaxos_0_2_4::omnipaxos::Omnipaxos<true>>),
        fixed: None,
    },
    Bug {
        number: 2,
        symptoms: &["decided_index_falls"],
        settings: with_sessions,
        buggy: ("omnipaxos 0.2.3", subject::<omnipaxos_0_2_3::omnipaxos::Omnipaxos<false>>),
        fixed: Some(("omnipaxos 0.2.4", subject::<omnipaxos_0_2_4::omnipaxos::Omnipaxos<false>>)),
    },
    Bug {
        number: 3,
        symptoms: &["leader_completeness", "replicas_agree", "linearizable"],
        settings: usual,
        buggy: ("noraft 0.4.0", with_snapshots::<noraft_0_4::noraft::Noraft>),
        fixed: Some(("noraft 0.5.0", with_snapshots::<noraft_0_5::noraft::Noraft>)),
    },
    Bug {
        number: 4,
        symptoms: &["linearizable"],
        settings: usual,
        buggy: ("raft 0.7.0", subject::<Raft>),
        fixed: None,
    },
    Bug {
        number: 5,
        symptoms: &["raft.rs:943"],
        settings: |seed| {
            replica::settings(
                seed,
                Nemesis { requests: vec!["add {peer}".into(), "remove {peer}".into()], ..nemesis() },
            )
        },
        // The clients also call peers that were removed, so `recovers` does not apply.
        buggy: ("raft 0.7.0, membership changes", || {
            Subject::new(Raft::properties().into_iter().filter(|property| property.name != "recovers").collect())
        }),
        fixed: None,
    },
    Bug {
        number: 6,
        symptoms: &["raft.rs:640"],
        settings: |seed| {
            let flags = ["pre_vote", "priorities"].map(|name| (name.into(), Value::Flag(true)));
            Settings { parameters: Parameters(flags.into()), ..usual(seed) }
        },
        buggy: ("raft 0.7.0, pre-vote and priorities", subject::<Raft>),
        fixed: None,
    },
    Bug {
        number: 7,
        symptoms: &["message_flood"],
        settings: for_foca,
        buggy: ("foca 0.11.0", subject::<foca_0_11::foca::Member>),
        fixed: Some(("foca 0.12.0", subject::<foca_0_12::foca::Member>)),
    },
];
