//! The public API of `rumormill_net` at fd13aca.

mod root {
    use rumormill_net::{
        Assignment, AssignmentError, Contact, ContactError, Gate, Granted, Identity, IdentityError, Indications,
        Invitation, KEY_FILE, KeyError, Launchpad, Loopback, Member, Messages, NetReport, Node, NodeError, NodeHandle,
        NodeSettings, NodeStatus, Pass, PassError, PeerError, PeerKey, PeerRecord, RecordError, Remote, RequestError,
        Right, StartError, Stopped, Supervisor, TargetReport, Usage, assignment, book, frame, fuzz_frame, lan, members,
        node, pass, peer_main, record, supervisor, tracker, usage,
    };

    use rumormill_core::{
        Instant, Launch, Outcome, ParameterError, Parameters, PeerId, Protocol, Signature, Topology, plan::Fault,
        plan::Network, plan::Plan, trace::Event,
    };
    use rumormill_net::{
        assignment::AssignedSeat, assignment::ControlAddress, assignment::TrackerAddress, node::LinkStatus,
        tracker::TrackerError,
    };
    use serde::{Serialize, de::DeserializeOwned};
    use std::{
        collections::BTreeMap, collections::BTreeSet, fmt::Debug, fmt::Display, hash::Hash, net::IpAddr,
        net::SocketAddr, path::Path, path::PathBuf, str::FromStr, sync::Arc, time::Duration,
    };

    async fn items() {
        fields! {
            Assignment {
                protocol: String, parameters: Parameters, seed: u64, topology: Topology, network: Network,
                members: Vec<PeerKey>, seats: Vec<AssignedSeat>, listen: IpAddr, tracker: TrackerAddress,
                control: ControlAddress, recording: bool, parent: u32,
            }
            NodeSettings {
                protocol: String, folder: PathBuf, number: u32, listen: SocketAddr, advertise: Vec<SocketAddr>,
                members: Vec<Member>, open: bool, allow: Option<BTreeSet<PeerKey>>, gate: Option<Gate>,
                seed: Option<u64>, indications: usize,
            }
            NodeStatus {
                sent: u64, sent_bytes: u64, delivered: u64, dropped: u64, misbehaved: u64, activations: u64,
                commits: u64, writes: u64, links: Vec<LinkStatus>,
            }
            NetReport {
                outcome: Option<Outcome>, error: Option<String>, wall: Duration, events: u64, messages: Messages,
                targets: BTreeMap<String, TargetReport>, up: u32, done: u32, trace_dropped: u64, bad_frames: u64,
                pids: Vec<u32>, restarts: u32,
            }
        }
        methods! {
            Assignment { to_bytes(&Assignment) -> Vec<u8> }
            Gate {
                new(Pass) -> Gate; own(&Gate) -> &Pass;
                check(&Gate, &Pass, &PeerKey, Right) -> Result<Granted, PassError>;
                inviters(&Gate) -> BTreeSet<PeerKey>; revoked_by(&Gate, PeerKey) -> Vec<PeerKey>;
            }
            Identity {
                random() -> Result<Identity, IdentityError>; from_seed(&[u8; 32]) -> Identity;
                load_or_create(&Path) -> Result<Identity, IdentityError>; key(&Identity) -> PeerKey;
                id(&Identity) -> PeerId; sign(&Identity, &[u8]) -> Signature;
            }
            PeerKey { id(&PeerKey) -> PeerId; verify(&PeerKey, &[u8], &Signature) -> bool }
            Invitation {
                new(&Pass, &Identity, Granted, u64) -> Result<Invitation, PassError>; pass(&Invitation) -> &Pass;
                key(&Invitation) -> PeerKey; accept(&Invitation, PeerKey) -> Result<Pass, PassError>;
            }
            Pass {
                founder(PeerKey) -> Pass; network(&Pass) -> PeerKey; keys(&Pass) -> _; encode(&Pass) -> Vec<u8>;
                decode(&[u8]) -> Result<Pass, PassError>;
            }
            Right { name(Right) -> &'static str }
            PeerRecord {
                new(&Identity, u64, &[SocketAddr]) -> PeerRecord; decode(&[u8]) -> Result<PeerRecord, RecordError>;
                encode(&PeerRecord, &mut Vec<u8>); check(&PeerRecord) -> Result<(), RecordError>;
                id(&PeerRecord) -> PeerId; key(&PeerRecord) -> PeerKey; sequence(&PeerRecord) -> u64;
                addresses(&PeerRecord) -> &[SocketAddr];
            }
            Launchpad { new(PathBuf, &str, Parameters, u32) -> Launchpad }
            Remote {
                inject(&Remote, Fault).await -> Option<Instant>; request(&Remote, u32, String).await;
                stop(&Remote).await; pids(&Remote) -> Vec<u32>; processes(&Remote) -> Vec<(u32, Vec<u32>)>;
                report(&Remote) -> NetReport;
            }
            Supervisor {
                start(Launchpad).await -> Result<Supervisor, StartError>;
                next_events(&mut Supervisor).await -> Option<Vec<Event>>; remote(&Supervisor) -> Remote;
                pids(&Supervisor) -> Vec<u32>; inject(&Supervisor, Fault).await -> Option<Instant>;
                stop(&Supervisor).await; wait(&mut Supervisor).await -> NetReport;
            }
        }
        variants! {
            AssignmentError { Read(std::io::Error), Malformed, TooLong }
            IdentityError { Randomness(_), File { path: PathBuf, source: std::io::Error }, Malformed { path: PathBuf } }
            NodeError {
                InUse { folder: PathBuf, process: String }, Folder { path: PathBuf, source: std::io::Error },
                Identity(IdentityError), Disk(String), Socket(String), OtherNumber { number: u32, key: PeerKey },
                Twice { number: u32, key: PeerKey }, TooManyMembers(usize), Panicked(String), Stopped,
                Thread(std::io::Error),
            }
            PassError {
                Malformed, Network, Holder, Forged, Expired, Revoked, Right { has: Right, needs: Right }, Long,
                Identity(IdentityError),
            }
            PeerError {
                Orphaned, Parameters(ParameterError), Control(std::io::Error), Setup { peerid: u32, error: String },
            }
            RecordError { TooLong { bytes: usize }, Malformed, Addresses { count: usize }, Signature }
            StartError {
                NoPeers, TooMany { peers: u32, peers_per_process: u32, processes: usize },
                Folder { path: PathBuf, source: std::io::Error }, Identity(IdentityError),
                Bind { listen: IpAddr, source: std::io::Error }, Tracker(TrackerError), Thread(std::io::Error),
                Spawn { binary: PathBuf, source: std::io::Error }, Died { peers: String, how: String, stderr: String },
                Slow { ready: usize, processes: usize, seconds: u64 }, Stopped,
            }
        }
        literals! {
            Contact { key: PeerKey, address: SocketAddr }
            PeerKey { 0: [u8; 32] }
            Member { number: u32, key: PeerKey, addresses: Vec<SocketAddr> }
            Granted { right: Right, until: u64 }
            Launchpad {
                binary: PathBuf, args: Vec<String>, protocol: String, parameters: Parameters, seed: u64, peers: u32,
                peers_per_process: u32, topology: Topology, plan: Plan, folder: Option<PathBuf>, time_limit: Duration,
                until_time_limit: bool, recording: bool, restart_killed: bool, listen: IpAddr,
            }
            Messages { sent: u64, delivered: u64, dropped: u64, bytes: u64 }
            TargetReport { met: u32, peers: u32 }
            Usage { cpu: Duration, memory_bytes: u64 }
        }
        constants! { ContactError: ContactError; KEY_FILE: &str; KeyError: KeyError; Stopped: Stopped; }
        functions! { fuzz_frame(&[u8]); PeerKey([u8; 32]) -> PeerKey; usage(u32) -> Option<Usage>; }
        enums! { Right { Read, Write, Admin } }
        implements! {
            Assignment: Clone + Debug + DeserializeOwned + Send + Serialize + Sync;
            AssignmentError, IdentityError, NodeError, PassError, PeerError, StartError: Send + Sync +
                std::error::Error;
            Contact: Copy + Debug + DeserializeOwned + Display + FromStr + Ord + Send + Serialize + Sync;
            ContactError, KeyError, Stopped, RecordError: Copy + Eq + Send + Sync + std::error::Error;
            Gate, Identity, NodeSettings, Launchpad, Remote: Clone + Debug + Send + Sync;
            PeerKey: Copy + Debug + DeserializeOwned + Display + FromStr + Hash + Ord + Send + Serialize + Sync;
            Member, Invitation, Pass, PeerRecord: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            NodeStatus: Clone + Debug + Default + Eq + Send + Sync; Granted: Copy + Debug + Eq + Send + Sync;
            Right: Copy + Debug + DeserializeOwned + Hash + Ord + Send + Serialize + Sync;
            Messages, TargetReport: Copy + Debug + Default + Eq + Send + Serialize + Sync;
            NetReport: Clone + Debug + PartialEq + Send + Serialize + Sync; Supervisor: Debug + Send + Sync;
            Usage: Copy + Debug + Default + Eq + Send + Sync;
        }
    }

    fn generic_1<A1: std::io::Read>() {
        methods! { Assignment { read(A1) -> Result<Assignment, AssignmentError> } }
    }

    fn generic_2<A1: IntoIterator<Item = PeerKey>>() {
        methods! { Gate { revoke(&Gate, PeerKey, A1) -> Vec<PeerKey> } }
    }

    async fn generic_3<P: Protocol>() {
        methods! {
            Loopback<P> { is_empty(&Loopback<P>) -> bool }
            NodeHandle<P> {
                me(&NodeHandle<P>) -> PeerId; key(&NodeHandle<P>) -> PeerKey; address(&NodeHandle<P>) -> SocketAddr;
                id_of(&NodeHandle<P>, u32) -> Option<PeerId>; number_of(&NodeHandle<P>, PeerId) -> Option<u32>;
                request(&NodeHandle<P>, P::Request).await -> Result<(), Stopped>;
                try_request(&NodeHandle<P>, P::Request) -> Result<(), RequestError<P::Request>>;
                admit(&NodeHandle<P>, Member).await -> Result<(), Stopped>;
                expel(&NodeHandle<P>, PeerKey).await -> Result<bool, Stopped>;
                status(&NodeHandle<P>).await -> Result<NodeStatus, Stopped>; contacts(&NodeHandle<P>,
                Vec<PeerId>).await -> Result<Vec<Option<rumormill_net::book::Contact>>, Stopped>;
                stop(&NodeHandle<P>).await -> Result<(), Arc<NodeError>>;
                ended(&NodeHandle<P>).await -> Result<(), Arc<NodeError>>;
            }
        }
    }

    async fn generic_4<P: Launch + 'static>() {
        methods! {
            Node<P> {
                start(NodeSettings, P::Config).await -> Result<(NodeHandle<P>, Indications<P>), NodeError>;
                start_beside(&Loopback<P>, NodeSettings, P::Config).await -> Result<(NodeHandle<P>, Indications<P>),
                NodeError>;
            }
        }
        functions! { peer_main<P>(Assignment) -> Result<(), PeerError>; }
    }

    async fn generic_5<P: Launch + 'static>()
    where
        P::Config: Send,
        P::Request: Send,
        P::Indication: Send,
    {
        methods! {
            Node<P> {
                start_on_thread(NodeSettings, P::Config).await -> Result<(NodeHandle<P>, Indications<P>), NodeError>;
            }
        }
    }

    fn generic_6<A1: Into<String>, A2: Into<PathBuf>>() {
        methods! { NodeSettings { new(A1, A2, u32, SocketAddr) -> NodeSettings } }
    }

    fn generic_7<R>() {
        variants! { RequestError<R> { Full(R), Stopped(R) } }
    }

    fn generic_8<A1: Fn(&[PeerKey], &PeerKey) -> bool>() {
        methods! { Pass { check(&Pass, &PeerKey, u64, A1) -> Result<Granted, PassError> } }
    }
}

mod assignment {
    use rumormill_net::assignment::{
        AssignedSeat, Assignment, AssignmentError, ControlAddress, MAX_ASSIGNMENT_BYTES, TrackerAddress,
    };

    use rumormill_net::PeerKey;
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, net::SocketAddr, path::PathBuf};

    fn items() {
        constants! { MAX_ASSIGNMENT_BYTES: usize; }
        literals! {
            AssignedSeat { peerid: u32, incarnation: u32, folder: PathBuf }
            TrackerAddress { address: SocketAddr, key: PeerKey }
            ControlAddress { address: SocketAddr, token: [u8; 32], unit: u32, generation: u32 }
        }
        implements! {
            AssignedSeat, TrackerAddress: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            ControlAddress: Clone + Debug + DeserializeOwned + Send + Serialize + Sync;
        }
    }
}

mod book {
    use rumormill_net::book::{AddressBook, Contact, MAX_RECORDS, Origin};

    use rumormill_core::PeerId;
    use rumormill_net::{PeerKey, PeerRecord};
    use std::{fmt::Debug, net::SocketAddr, rc::Rc};

    fn items() {
        constants! { MAX_RECORDS: usize; }
        enums! { Origin { Tracker, Peer } }
        literals! { Contact { key: PeerKey, addresses: Vec<SocketAddr> } }
        methods! {
            AddressBook {
                learn(&AddressBook, PeerRecord, Origin) -> bool; place(&AddressBook, Contact);
                forget(&AddressBook, PeerId); contact(&AddressBook, PeerId) -> Option<Contact>;
                record(&AddressBook, PeerId) -> Option<Rc<PeerRecord>>;
                gossip(&AddressBook, PeerId) -> Option<Rc<PeerRecord>>;
            }
        }
        implements! {
            Origin: Copy + Debug + Eq + Send + Sync; Contact: Clone + Debug + Eq + Send + Sync;
            AddressBook: Clone + Debug + Default;
        }
    }
}

mod frame {
    use rumormill_net::frame::{
        Frame, FrameError, Hello, MAX_RECORDS, OVERHEAD_BYTES, VERSION, encode_message, encode_pass, fuzz_frame, limit,
        protocol_id,
    };

    use rumormill_core::trace::EventId;
    use rumormill_net::{PeerRecord, RecordError};
    use std::{fmt::Debug, fmt::Display};

    fn items() {
        constants! { VERSION: u8; MAX_RECORDS: usize; OVERHEAD_BYTES: usize; }
        enums! {
            Frame {
                Hello(Hello), Message { cause: Option<EventId>, records: Vec<PeerRecord>, body: &[u8] }, Pass(&[u8]),
            }
        }
        methods! {
            Frame { decode(&[u8], usize) -> Result<Frame, FrameError> }
            Hello { encode(Hello) -> Vec<u8> }
        }
        literals! { Hello { protocol: u32, boot: u64 } }
        variants! {
            FrameError {
                TooLong { bytes: usize, limit: usize }, Truncated, Version(u8), Unknown, Records(u8),
                Record(RecordError), Trailing,
            }
        }
        functions! { protocol_id(&str) -> u32; limit(usize) -> usize; encode_pass(&[u8]) -> Vec<u8>; }
        implements! { Hello: Copy + Debug + Eq + Send + Sync; FrameError: Copy + Eq + Send + Sync + std::error::Error; }
    }

    fn generic_1<'r, A1: IntoIterator<Item = &'r PeerRecord>>() {
        functions! { encode_message(Option<EventId>, A1, &[u8]) -> Vec<u8>; }
    }
}

mod lan {
    use rumormill_net::lan::{NoMulticast, Presence, nodes, services};

    use rumormill_net::Contact;
    use std::{fmt::Debug, fmt::Display, net::IpAddr, net::SocketAddr};

    async fn items() {
        literals! { NoMulticast { at: IpAddr, why: String } }
        methods! { Presence { announce(&str, &Contact) -> Result<Presence, NoMulticast> } }
        functions! {
            nodes(&'static str, IpAddr).await -> Result<Vec<Contact>, NoMulticast>;
            services(&'static str, IpAddr).await -> Result<Vec<SocketAddr>, NoMulticast>;
        }
        implements! { NoMulticast: Clone + Eq + Send + Sync + std::error::Error; Presence: Send + Sync; }
    }
}

mod members {
    use rumormill_net::members::{Members, Trust};

    use rumormill_core::PeerId;
    use rumormill_net::{Gate, PeerKey};
    use std::{collections::BTreeSet, fmt::Debug, sync::Arc};

    fn items() {
        methods! {
            Members {
                new(Vec<PeerKey>) -> Members; admit(&Members, u32, PeerKey) -> Option<PeerKey>;
                expel(&Members, &PeerKey) -> bool; count(&Members) -> u32; highest(&Members) -> u32;
                ids(&Members) -> Vec<PeerId>; id(&Members, u32) -> Option<PeerId>;
                number(&Members, PeerId) -> Option<u32>; key(&Members, PeerId) -> Option<PeerKey>;
            }
            Trust { gate(&Trust) -> Option<&Gate>; allows(&Trust, &PeerKey) -> bool }
        }
        variants! {
            Trust {
                Anyone, Listed(Arc<BTreeSet<PeerKey>>), Invited(Gate),
                Members { members: Arc<Members>, tracker: Option<PeerKey> },
            }
        }
        implements! { Members: Debug + Default + Send + Sync; Trust: Clone + Debug + Send + Sync; }
    }
}

mod node {
    use rumormill_net::node::{
        Indications, LinkStatus, MAX_INDICATIONS, MAX_MEMBERS, MAX_REQUESTS, Member, Node, NodeError, NodeHandle,
        NodeSettings, NodeStatus, RequestError, Stopped,
    };

    use rumormill_core::PeerId;
    use std::fmt::Debug;

    fn items() {
        constants! { MAX_INDICATIONS: usize; MAX_REQUESTS: usize; MAX_MEMBERS: usize; }
        fields! { LinkStatus { peer: PeerId, number: Option<u32>, connected: bool, waiting: usize } }
        implements! { LinkStatus: Copy + Debug + Eq + Send + Sync; }
    }
}

mod pass {
    use rumormill_net::pass::{Granted, Invitation, MAX_GRANTS, MAX_PASS_BYTES, Pass, PassError, Right};

    fn items() {
        constants! { MAX_GRANTS: usize; MAX_PASS_BYTES: usize; }
    }
}

mod record {
    use rumormill_net::record::{MAX_ADDRESSES, MAX_RECORD_BYTES, PeerRecord, RecordError};

    fn items() {
        constants! { MAX_ADDRESSES: usize; MAX_RECORD_BYTES: usize; }
    }
}

mod supervisor {
    use rumormill_net::supervisor::{
        Launchpad, MAX_LONE, MAX_PROCESSES, Messages, NetReport, Remote, StartError, Supervisor, TargetReport,
    };

    fn items() {
        constants! { MAX_LONE: usize; MAX_PROCESSES: usize; }
    }
}

mod tracker {
    use rumormill_net::tracker::{MAX_REGISTERED, Tracker, TrackerError};

    use rumormill_net::{Identity, members::Trust};
    use std::{fmt::Debug, fmt::Display, net::IpAddr, net::SocketAddr};

    fn items() {
        constants! { MAX_REGISTERED: usize; }
        methods! {
            Tracker {
                start(&Identity, &Trust, IpAddr) -> Result<Tracker, TrackerError>;
                address(&Tracker) -> std::io::Result<SocketAddr>;
            }
        }
        variants! { TrackerError { Bind { listen: IpAddr, source: std::io::Error }, Tls(_) } }
        implements! { Tracker: Debug + Send + Sync; TrackerError: Send + Sync + std::error::Error; }
    }
}
