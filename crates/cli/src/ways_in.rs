//! The ways to test a system. The README and the lab's front page list the same, in the same order.

use crate::doctor::Need::{self, Architecture, Kernel, Python, Rust, Tracing};

/// One way to start testing a system.
pub(crate) struct WayIn {
    /// What the user has.
    pub(crate) subject: &'static str,
    /// The first command to type.
    pub(crate) command: &'static str,
    pub(crate) needs: &'static [Need],
}

pub(crate) const WAYS_IN: [WayIn; 8] = [
    WayIn {
        subject: "a server",
        command: "rumormill new my-db --server",
        needs: &[Architecture, Kernel, Tracing, Python],
    },
    WayIn {
        subject: "a Compose file",
        command: "rumormill explore compose.yaml",
        needs: &[Architecture, Kernel, Tracing],
    },
    WayIn {
        subject: "a tokio service",
        command: "rumormill new register --tokio",
        needs: &[Architecture, Kernel, Tracing, Rust],
    },
    WayIn {
        subject: "an asyncio service",
        command: "rumormill explore service.py",
        needs: &[Architecture, Kernel, Tracing, Python],
    },
    WayIn { subject: "a protocol in Rust", command: "rumormill new gossip", needs: &[Rust] },
    WayIn { subject: "a protocol in Python", command: "rumormill new gossip --python", needs: &[Python] },
    WayIn {
        subject: "a Maelstrom node",
        command: "rumormill maelstrom explore -w echo --bin ./node",
        needs: &[Architecture, Kernel, Tracing],
    },
    WayIn { subject: "a Jepsen history", command: "rumormill check --model list-append history.edn", needs: &[] },
];
