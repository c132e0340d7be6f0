//! The interface of replicas and front ends to the layer above: requests and indications.

use std::time::Duration;

use rumormill_core::PeerId;

use super::{AdminCommand, Application, Op, Order, Refusal, SessionId, Status, Token};

/// A request to a replica or a front end.
#[derive(Clone, Debug)]
pub enum Request<A: Application> {
    /// To a front end: make these calls.
    Calls(Vec<ClientCall<A>>),
    /// To a front end: close this session.
    Close(SessionId),
    /// To a replica: set whether it serves calls.
    Switch(Service),
    /// To a replica: gossip to all others at once.
    Gossip,
    /// To the primary: add or remove a replica, and report [`Indication::Changed`] once the change has started.
    Change(AdminCommand),
    /// To a replica or a front end: report [`Indication::Status`].
    Status,
    /// To a front end: forward an administrative command to a replica, and report [`Indication::AdminResponse`].
    Manage {
        /// Request id, echoed in the response.
        ticket: u64,
        /// The replica to forward it to.
        replica: PeerId,
        /// The administrative command.
        errand: AdminCommand,
    },
}

/// One call, as a client submits it to a front end.
#[derive(Clone, Debug)]
pub struct ClientCall<A: Application> {
    /// Request id, echoed in the response.
    pub ticket: u64,
    /// The session, which is opened by its first call.
    pub session: SessionId,
    /// A token from another front end. The call depends on every update that the token covers. Usually `None`.
    pub seen: Option<Box<Token>>,
    /// The ordering that the call requires: causal, forced or immediate.
    pub order: Order,
    /// Whether the reply to an update must include its result. If not, the reply is sent once the update is logged.
    pub wait: bool,
    /// The operation.
    pub op: Op<A::Update, A::Query>,
    /// How long to keep retrying the call. If zero, every replica is tried once.
    pub timeout: Duration,
}

/// Whether a replica serves calls. It gossips unless it is isolated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Service {
    /// Serves calls, but refuses each as overloaded with the configured probability.
    #[default]
    Online,
    /// Refuses all calls as offline until it is switched back.
    Offline,
    /// Refuses all calls as overloaded until it is switched back.
    Overloaded,
    /// Serves calls as far as it can alone: it sends no gossip, and ignores the other replicas.
    Isolated,
}

/// An indication from a replica or a front end.
#[derive(Clone, Debug, PartialEq)]
pub enum Indication<A: Application> {
    /// From a front end: these calls have completed.
    Answers(Vec<Answered<A>>),
    /// From a replica: its new service state.
    Switched(Service),
    /// From a replica: a membership change was started or refused.
    Changed {
        /// The administrative command that requested the change.
        errand: AdminCommand,
        /// `Ok` if the change has started; otherwise the reason for refusing it.
        result: Result<(), Refusal>,
    },
    /// The peer's status.
    Status(Box<Status>),
    /// From a front end: a replica's response to an administrative command.
    AdminResponse {
        /// Request id from [`Request::Manage`].
        ticket: u64,
        /// `Ok` if the command was executed or started; otherwise the reason for refusing it.
        result: Result<(), Refusal>,
        /// The replica's status.
        status: Box<Status>,
    },
    /// A peer violated the protocol.
    Misbehaved {
        /// The sender.
        peer: PeerId,
        /// The protocol violation.
        why: &'static str,
    },
}

/// The outcome of a call.
#[derive(Clone, Debug, PartialEq)]
pub struct Answered<A: Application> {
    /// Request id from [`ClientCall::ticket`].
    pub ticket: u64,
    /// The call's session.
    pub session: SessionId,
    /// The operation's result, or `None` for an update whose result is no longer cached.
    pub result: Result<Option<A::Answer>, Failure>,
    /// The session's token after the call. It comes last so that a truncated trace line still shows the result.
    pub token: Token,
}

/// Why a call failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum Failure {
    /// No replica accepted the call, so it was not executed. A duplicate made by the network may still be executed.
    #[error("all servers are busy: try again later")]
    Busy,
    /// The call timed out. If it is an update, it may have been executed already, or may be executed later.
    #[error("timed out: the outcome is unknown")]
    Unknown,
    /// The call timed out because it needs this replica, which does not respond. An update may still be executed.
    #[error("timed out because replica {0} does not respond: the outcome is unknown")]
    Silent(PeerId),
    /// The call was refused for a reason that a retry cannot fix.
    #[error("refused: {0}")]
    Refused(Refusal),
    /// The operation is larger than [`MAX_OPERATION_BYTES`](super::MAX_OPERATION_BYTES).
    #[error("the operation exceeds the limit of 1 MiB")]
    Large,
    /// The front end has too many calls or sessions.
    #[error("the front end is overloaded: try again later")]
    Full,
    /// A server's more precise form of [`Failure::Unknown`], for an update that needs this many disks.
    #[error(
        "timed out before {0} replicas confirmed the write, so the outcome is unknown: start those that `rumormill \
         store status` shows as unreachable, or restart the store with --ack fsync to write to one disk"
    )]
    Unconfirmed(usize),
}
