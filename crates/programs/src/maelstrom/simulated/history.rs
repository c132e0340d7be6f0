//! Checks the history of a simulated test with the checker of its workload.

use std::collections::BTreeMap;

use rumormill_check::jepsen::{History, Operation, Outcome};
use rumormill_core::Protocol;
use rumormill_core::facts::Complaint;
use rumormill_core::property::{Evidence, Monitor, Property};
use rumormill_core::trace::{COMPLETED, Event, Kind, LABEL};

use super::node::{FINAL_FAILURES_MAX, FINAL_IDS};
use super::{Settings, with_nodes};
use crate::maelstrom::analysis::{Observed, analyze};
use crate::maelstrom::{Options, Workload, kafka};

impl Settings {
    pub fn property<P: Protocol>(&self) -> Property<P> {
        let options = self.options.clone();
        Property::on_trace("valid_history", "the clients' history has no anomaly of its workload", move || Recorder {
            options: options.clone(),
            history: Default::default(),
            nodes: Default::default(),
            count: 0,
            is_decided: false,
        })
    }
}

#[derive(Clone)]
struct Recorder {
    options: Options,
    history: History,
    /// The number of the node at which each operation has completed, and the number of nodes.
    nodes: BTreeMap<u64, u64>,
    count: usize,
    is_decided: bool,
}

impl Monitor for Recorder {
    fn event(&mut self, event: &Event) -> Result<(), String> {
        match (event.kind, &*event.name) {
            (Kind::Note, LABEL) => self.count = self.count.max(event.peer.0 as usize),
            (Kind::Note, COMPLETED) => _ = self.nodes.insert(event.value, event.peer.0),
            _ => {}
        }
        self.history.observe(event, |_| true)
    }

    fn end(&mut self) -> Result<(), String> {
        Ok(self.conclude()?)
    }

    fn conclude(&mut self) -> Result<(), Complaint> {
        let names = self.options.nodes.iter().take(self.count.max(1)).cloned().collect();
        let options = with_nodes(&self.options, names);
        let mut history = self.history.clone();
        for operation in &mut history.operations {
            let node = self.nodes.get(&operation.id).map_or(0, |number| number - 1);
            operation.process = (operation.id * options.workers() as u64 + node) as i64;
        }
        let final_start = history.operations.iter().position(|operation| operation.id >= FINAL_IDS);
        let finals = |node| {
            let all = history.operations.iter().filter(|read| read.id >= FINAL_IDS && read.completed.is_some());
            all.filter(|read| options.node_of(read.process) == node).collect::<Vec<_>>()
        };
        let finals: Vec<Vec<&Operation>> = (0..options.nodes.len()).map(finals).collect();
        let has_failed = |reads: &Vec<&Operation>| {
            reads.iter().filter(|read| read.outcome != Outcome::Ok).count() >= FINAL_FAILURES_MAX
        };
        let unread = finals.iter().position(has_failed).map(|node| (node, finals[node][0].id));
        // A run that ends early, as a branch of the search may, has not polled all messages.
        let is_last = |poll: &&Operation| poll.outcome == Outcome::Ok && !kafka::has_messages(poll);
        let is_whole = options.workload != Workload::Kafka || finals.iter().all(|polls| polls.iter().any(is_last));

        let observed = Observed {
            history,
            final_start: final_start.filter(|_| is_whole),
            steps: Default::default(),
            found: Default::default(),
            warnings: Default::default(),
            messages: Default::default(),
        };
        let results = analyze(&options, observed).map_err(Complaint::failure)?.results;
        self.is_decided = results.valid.is_some();
        results
            .analysis
            .conclusion(&results.history, matches!(options.workload, Workload::Broadcast | Workload::GSet))?;
        unread.map_or(Ok(()), |(node, id)| {
            Err(Complaint::anomaly(
                "no-final-read",
                [id],
                format!("no-final-read: node {} answers no final read: #{id}", options.nodes[node]),
            ))
        })
    }

    fn evidence(&self) -> Evidence {
        match self.is_decided {
            true => Evidence::Seen,
            false => Evidence::NeedsOperations("a success of each kind of operation, and of each node's final read"),
        }
    }

    fn reads(&self, kind: Kind) -> bool {
        matches!(kind, Kind::Note | Kind::Fault)
    }

    fn fork(&self) -> Option<Box<dyn Monitor + Send>> {
        Some(Box::new(self.clone()))
    }
}
