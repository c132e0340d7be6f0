//! Published libraries in the wrappers of `benches/real-bugs`, each in a configuration that avoids its known bugs.

use rumormill_core::Launch;
use rumormill_core::plan::{FaultKind, Nemesis};
use rumormill_search::Subject;
use rumormill_sim::Settings;

use crate::protocols::Protocol;

#[path = "../../real-bugs/src/replica.rs"]
pub mod replica;

#[path = "../../real-bugs/src/raft.rs"]
mod raft_rs;

#[path = "../../real-bugs/src"]
mod of_noraft {
    use ::noraft as library;
    #[path = "api/noraft_0_7.rs"]
    mod api;
    pub mod noraft;
}

#[path = "../../real-bugs/src"]
mod of_omnipaxos {
    use ::omnipaxos as library;
    pub mod omnipaxos;
}

pub fn all() -> [Protocol; 3] {
    use of_noraft::noraft::Noraft;
    use of_omnipaxos::omnipaxos::Omnipaxos;

    let usual = |seed| replica::settings(seed, replica::nemesis());
    let with_sessions = move |seed| Settings { plan: usual(seed).plan.with_sessions(), ..usual(seed) };
    let without_duplicates = |seed| {
        let kinds = replica::nemesis().kinds.into_iter().filter(|kind| *kind != FaultKind::Duplicate).collect();
        replica::settings(seed, Nemesis { kinds, ..replica::nemesis() })
    };
    let noraft = || Subject::new(Noraft::properties()).with_snapshots::<Noraft>();
    let omnipaxos = || Subject::new(Omnipaxos::<false>::properties());
    let raft_rs = || Subject::new(raft_rs::Raft::properties());
    [
        Protocol { name: "noraft", subject: noraft, settings: Box::new(usual) },
        Protocol { name: "omnipaxos", subject: omnipaxos, settings: Box::new(with_sessions) },
        Protocol { name: "raft-rs", subject: raft_rs, settings: Box::new(without_duplicates) },
    ]
}
