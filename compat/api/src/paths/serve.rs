//! The public API of `rumormill_serve` at fd13aca.

mod root {
    use rumormill_serve::{
        CLUSTER_FILE, Cluster, ClusterError, DISK_FORMAT, FrontEnd, KeepError, Keeper, MAX_BUSY_POLL_US, MAX_PLACES,
        Neighbors, Place, Process, Ready, Recipe, Replica, ServeError, Settings, Tell, drizzle, fuzz_cluster,
        fuzz_http, fuzz_resp, overlay, ring, tracker,
    };

    use rumormill_net::{Loopback, Member, NodeError, PeerKey};
    use rumormill_protocols::{store::Ack, store::Config, store::Store, store::apps::Bundle};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, fmt::Display, net::SocketAddr, path::Path, path::PathBuf, sync::Arc};

    async fn items() {
        functions! { fuzz_cluster(&[u8]); fuzz_http(&[u8]); fuzz_resp(&[u8]); }
        constants! { CLUSTER_FILE: &str; DISK_FORMAT: u32; MAX_BUSY_POLL_US: u64; MAX_PLACES: usize; }
        literals! {
            Cluster {
                replicas: Vec<Place>, front_ends: Vec<Place>, spares: Vec<Place>, settings: Settings, founded: bool,
                disk_format: u32,
            }
            Place {
                number: u32, key: PeerKey, address: SocketAddr, folder: PathBuf, http: Option<SocketAddr>,
                redis: Option<SocketAddr>,
            }
            Settings {
                ack: Ack, gossip_ms: u64, delta_ms: u64, council_ms: u64, lease_ms: Option<u64>, retry_ms: u64,
                busy_poll_us: u64, overload: f64,
            }
            Ready {
                role: String, number: u32, pid: u32, address: SocketAddr, http: Option<SocketAddr>,
                redis: Option<SocketAddr>,
            }
            Recipe { program: PathBuf, cluster_file: PathBuf, founding: bool, apart: bool }
        }
        methods! {
            Cluster {
                read(&Path) -> Result<Cluster, ClusterError>; write(&Cluster, &Path) -> Result<(), ClusterError>;
                places(&Cluster) -> _; holders(&Cluster) -> _; processes(&Cluster, bool) -> Vec<Vec<Place>>;
                replica(&Cluster, u32) -> Result<&Place, ClusterError>;
                front_end(&Cluster, u32) -> Result<&Place, ClusterError>; members(&Cluster) -> Vec<Member>;
                config(&Cluster, bool) -> Config;
            }
            Settings { lease_least_ms(&Settings) -> u64 }
            FrontEnd {
                start(&Cluster, &Path, u32, &Neighbors).await -> Result<FrontEnd, ServeError>;
                address(&FrontEnd) -> SocketAddr; http(&FrontEnd) -> SocketAddr; redis(&FrontEnd) -> SocketAddr;
                stop(&FrontEnd).await -> Result<(), ServeError>; ended(&FrontEnd).await -> Result<(), ServeError>;
            }
            Keeper {
                start(Recipe, &Cluster, Tell).await -> Result<Keeper, KeepError>; ready(&Keeper) -> Vec<Ready>;
                stop(Keeper).await;
            }
            Process {
                start(&Cluster, &Path, (Option<u32>, &[u32]), bool).await -> Result<Process, ServeError>;
                ready(&Process) -> Vec<Ready>; stop(&Process).await -> Result<(), ServeError>;
                ended(&Process).await -> Result<(), ServeError>;
            }
            Replica {
                start(&Cluster, &Path, u32, bool, &Neighbors).await -> Result<Replica, ServeError>;
                address(&Replica) -> SocketAddr; stop(&Replica).await -> Result<(), ServeError>;
                ended(&Replica).await -> Result<(), ServeError>;
            }
        }
        variants! {
            ClusterError {
                File { path: PathBuf, source: std::io::Error }, Content { path: PathBuf, why: String },
                NoSuch { role: &'static str, number: u32, numbers: Vec<u32> },
            }
            KeepError { Start { who: String, source: std::io::Error }, NotReady { who: String, how: String } }
            ServeError {
                Cluster(ClusterError), Node(NodeError), Listen { address: SocketAddr, source: std::io::Error },
                Stopped(String),
            }
        }
        aliases! { Tell = Arc<dyn Fn(&str)>; Neighbors = Loopback<Store<Bundle>>; }
        implements! {
            Cluster: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync;
            ClusterError, KeepError, ServeError: Send + Sync + std::error::Error;
            Place, Ready: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Settings: Clone + Debug + Default + DeserializeOwned + PartialEq + Send + Serialize + Sync;
            FrontEnd, Keeper, Process, Replica: Send + Sync; Recipe: Clone + Debug + Send + Sync;
        }
    }
}

mod drizzle {
    use rumormill_serve::drizzle::{
        Contact, DrizzleError, Found, Id, Key, LocalPort, Node, PIECE_BYTES_MAX, Settings, VALUE_BYTES_MAX, fuzz,
        pieces,
    };

    use std::{fmt::Debug, fmt::Display, hash::Hash, net::SocketAddr, ops::RangeInclusive, sync::Arc};

    async fn items() {
        literals! {
            Contact { host: Arc<str>, port: u16, id: Id }
            Settings { listen: SocketAddr, local: SocketAddr, scan: RangeInclusive<u16>, bytes_max: usize }
            LocalPort { 0: SocketAddr }
        }
        methods! {
            Contact { new(&str, u16) -> Contact }
            Id { of(&str) -> Id }
            Key { of(&str) -> Key; typed(&str) -> Option<Key> }
            Node {
                start(Settings).await -> Result<Node, DrizzleError>; me(&Node) -> Contact; address(&Node) -> SocketAddr;
                local(&Node) -> SocketAddr; neighbors(&Node) -> (Contact, Contact); owes(&Node) -> usize;
                join(&Node, &str, u16).await -> Result<Contact, DrizzleError>;
                leave(&Node).await -> Result<(), DrizzleError>;
                lookup(&Node, &Key).await -> Result<Contact, DrizzleError>;
                write(&Node, &str).await -> Result<Key, DrizzleError>;
                read(&Node, &Key).await -> Result<Found, DrizzleError>;
                delete(&Node, &Key).await -> Result<Contact, DrizzleError>;
                size(&Node).await -> Result<usize, DrizzleError>;
            }
            Settings { new(SocketAddr) -> Settings }
            LocalPort {
                write(&LocalPort, &str).await -> Result<Vec<Key>, DrizzleError>;
                read(&LocalPort, &[Key]).await -> Result<String, DrizzleError>;
            }
        }
        variants! {
            DrizzleError {
                Listen { address: SocketAddr, source: std::io::Error }, Anywhere(SocketAddr), NoNetwork(String), Member,
                Out, NotPlaced(&'static str), Unanswered(Key), Full(Contact), Bar(String), Refused(String),
                Missing(Key), TooLong(usize), Kept(usize),
            }
        }
        functions! { fuzz(&[u8]); LocalPort(SocketAddr) -> LocalPort; pieces(&str) -> _; }
        constants! { VALUE_BYTES_MAX: usize; PIECE_BYTES_MAX: usize; }
        enums! { Found { Value(String), Deleted, Missing } }
        implements! {
            Contact: Clone + Debug + Display + Eq + Send + Sync; DrizzleError: Send + Sync + std::error::Error;
            Id: Copy + Debug + Display + Hash + Ord + Send + Sync; Key: Clone + Debug + Display + Ord + Send + Sync;
            Settings: Clone + Debug + Send + Sync; LocalPort: Copy + Debug + Send + Sync;
            Found: Clone + Debug + Eq + Send + Sync;
        }
    }
}

mod overlay {
    use rumormill_serve::overlay::{
        About, Api, Contact, ContactError, Forward, Forwarded, Known, Links, Node, Other, OverlayError, Reasons,
        Settings,
    };

    use rumormill_core::{ParameterError, PeerId};
    use rumormill_net::{NodeError, Stopped};
    use rumormill_protocols::{router::Account, router::Neighbor};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, fmt::Display, net::SocketAddr, path::PathBuf, sync::Arc, time::Duration};

    async fn items() {
        literals! {
            About {
                pid: u32, contact: rumormill_net::Contact, streams: usize, exposed: Vec<SocketAddr>,
                forwards: Vec<Forward>, nodes: Vec<Other>,
            }
            Forward { listen: SocketAddr, node: String, port: u16 }
            Links { to: String, cost_ms: f64 }
            Other { name: String, contact: Option<rumormill_net::Contact>, delay_ms: Option<f64>, links: Vec<Links> }
            Reasons { node: String, cost_ms: Option<f64>, links: Vec<_> }
            Forwarded { listen: SocketAddr, to: PeerId, port: u16 }
            Known { neighbor: Neighbor, contact: Option<rumormill_net::Contact> }
        }
        methods! {
            Api { open(Node, _) -> std::io::Result<Api>; address(&Api) -> SocketAddr }
            Node {
                start(Settings).await -> Result<Node, OverlayError>; me(&Node) -> PeerId;
                contact(&Node) -> rumormill_net::Contact; nodes(&Node).await -> Result<Vec<Known>, OverlayError>;
                explain(&Node, PeerId).await -> Result<Account, OverlayError>;
                forward(&Node, SocketAddr, PeerId, u16).await -> Result<Forwarded, OverlayError>;
                unforward(&Node, SocketAddr) -> Result<(), OverlayError>; forwards(&Node) -> Vec<Forwarded>;
                streams(&Node) -> usize; stop(Node).await -> Result<(), OverlayError>;
                ended(&Node).await -> Result<(), OverlayError>;
            }
        }
        variants! {
            OverlayError {
                Settings(ParameterError), Node(NodeError), Listen { address: SocketAddr, source: std::io::Error },
                NotForwarded(SocketAddr), Name(String), Late(Duration), Ended(Arc<NodeError>), Stopped,
            }
        }
        fields! {
            Settings {
                folder: PathBuf, listen: SocketAddr, advertise: Option<SocketAddr>, join: Vec<rumormill_net::Contact>,
                tracker: Option<String>, expose: Vec<SocketAddr>, degree: usize, epoch: Duration,
            }
        }
        implements! {
            About, Links, Other, Reasons: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync;
            Api: Send + Sync; Forward: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            OverlayError: Send + Sync + std::error::Error; Forwarded: Copy + Debug + Eq + Send + Sync;
            Known: Clone + Debug + PartialEq + Send + Sync; Node: Clone + Send + Sync;
            Settings: Clone + Debug + Eq + Send + Sync;
        }
    }

    fn generic_1<A1: Into<PathBuf>>() {
        methods! { Settings { new(A1, SocketAddr) -> Settings } }
    }
}

mod ring {
    use rumormill_serve::ring::{
        About, Access, AllShared, Api, Contact, ContactError, Content, HASH, Held, HeldKey, Id, Invitation,
        InvitationError, Invited, KIND, Member, Node, Owners, PEERS_MAX, Peers, Place, Reading, RingError, Settings,
        Shared, Sharing, Status, Stored, Unwanted, Value, Wanted, Writing, Written, key_of, lan,
    };

    use rumormill_core::{ParameterError, PeerId};
    use rumormill_net::{NodeError, PassError, PeerKey, Right, Stopped};
    use rumormill_protocols::{content::Kind, content::Refused, dht::Failure};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{
        fmt::Debug, fmt::Display, net::SocketAddr, num::NonZeroU64, path::PathBuf, str::FromStr, sync::Arc,
        time::Duration,
    };

    async fn items() {
        variants! {
            Access { Open, Closed, Invited(Box<Invitation>), Listed(Vec<PeerKey>) }
            RingError {
                Settings(ParameterError), Node(NodeError), NoRing { known: usize, within: Duration }, Failed(Failure),
                Late(Duration), Pass(String), IsOpen, Lost(rumormill_protocols::ring::Id), Refused(Refused),
                Large(usize), Ended(Arc<NodeError>), Stopped,
            }
        }
        literals! {
            Invitation { right: rumormill_net::Invitation, contacts: Vec<rumormill_net::Contact> }
            About {
                pid: u32, id: rumormill_protocols::ring::Id, contact: rumormill_net::Contact, http: SocketAddr,
                is_member: bool, predecessor: Option<Member>, successors: Vec<Member>, is_closed: bool, copies: usize,
                keys: usize, bytes: u64, calls: usize,
            }
            AllShared { shared: Vec<Sharing> }
            Held { held: Vec<HeldKey>, next: Option<String> }
            HeldKey { key: rumormill_protocols::ring::Id, values: Vec<String>, block: Option<usize> }
            Invited { invitation: String, key: String }
            Member { id: rumormill_protocols::ring::Id, contact: Option<rumormill_net::Contact> }
            Owners { key: rumormill_protocols::ring::Id, owners: Vec<Member> }
            Peers { peers: Vec<Member> }
            Sharing {
                hash: rumormill_protocols::ring::Id, contents: u32, of: u32, here: u64, bytes: u64, from: u32,
                is_complete: bool, trouble: Option<String>,
            }
            Unwanted { key: String }
            Wanted { right: Right, seconds: u64 }
            Written {
                key: rumormill_protocols::ring::Id, hash: rumormill_protocols::ring::Id, bytes: u64, pieces: u64,
                found: u64,
            }
            Stored { root: rumormill_protocols::ring::Id, length: u64, blocks: u64, found: u64 }
            Place { id: rumormill_protocols::ring::Id, peer: PeerId, contact: Option<rumormill_net::Contact> }
            Shared {
                root: rumormill_protocols::ring::Id, contents: u32, of: u32, here: u64, length: u64, from: u32,
                is_complete: bool, trouble: Option<&'static str>,
            }
        }
        methods! {
            Invitation { is_meant(&str) -> bool }
            Api { open(Node, _) -> std::io::Result<Api>; address(&Api) -> SocketAddr }
            Reading {
                kind(&Reading) -> Kind; length(&Reading) -> u64;
                next(&mut Reading).await -> Result<Option<Vec<u8>>, RingError>;
            }
            Writing {
                push(&mut Writing, &[u8]).await -> Result<(), RingError>;
                finish(Writing).await -> Result<Stored, RingError>;
            }
            Node {
                writing(&Node, Kind) -> Writing;
                reading(&Node, rumormill_protocols::ring::Id, u64).await -> Result<Option<Reading>, RingError>;
                start(Settings).await -> Result<Node, RingError>; is_closed(&Node) -> bool;
                invite(&Node, Right, Duration) -> Result<Invitation, RingError>;
                contact(&Node) -> rumormill_net::Contact; address(&Node) -> SocketAddr; copies(&Node) -> usize;
                get(&Node, rumormill_protocols::ring::Id).await -> Result<rumormill_protocols::dht::Content, RingError>;
                put(&Node, rumormill_protocols::ring::Id, rumormill_protocols::dht::Value).await -> Result<(),
                RingError>; delete(&Node, rumormill_protocols::ring::Id).await -> Result<(), RingError>; sign(&Node,
                rumormill_protocols::ring::Id,
                Option<rumormill_protocols::dht::Value>).await -> Result<rumormill_protocols::ring::Id, RingError>;
                lookup(&Node, rumormill_protocols::ring::Id).await -> Result<Vec<Place>, RingError>;
                peers(&Node).await -> Result<Vec<Place>, RingError>;
                status(&Node).await -> Result<rumormill_protocols::dht::Status, RingError>;
                leave(Node).await -> Result<usize, RingError>; stop(Node).await -> Result<(), RingError>;
                ended(&Node).await -> Result<(), RingError>; held(&Node,
                Option<rumormill_protocols::ring::Id>).await -> Result<Vec<rumormill_protocols::dht::Held>, RingError>;
                revoke(&Node, PeerKey).await -> Result<(), RingError>; keeping(&Node, Kind) -> Writing;
                share(&Node, rumormill_protocols::ring::Id).await -> Result<Shared, RingError>;
                unshare(&Node, rumormill_protocols::ring::Id).await -> Result<(), RingError>;
                shared(&Node) -> Vec<Shared>;
            }
        }
        constants! { InvitationError: InvitationError; HASH: &str; KIND: &str; PEERS_MAX: usize; }
        fields! {
            Settings {
                folder: PathBuf, listen: SocketAddr, advertise: Option<SocketAddr>, join: Vec<rumormill_net::Contact>,
                found: bool, access: Access, copies: usize, upload_limit: Option<NonZeroU64>,
            }
        }
        functions! { key_of(&str) -> rumormill_protocols::ring::Id; }
        implements! {
            Access: Clone + Debug + Default + Eq + Send + Sync;
            Invitation: Clone + Debug + DeserializeOwned + Display + Eq + FromStr + Send + Serialize + Sync;
            InvitationError: Copy + Eq + Send + Sync + std::error::Error;
            About, AllShared, Held, HeldKey, Invited, Member, Owners, Peers, Sharing, Unwanted, Written: Clone +
                Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Api, Reading, Writing: Send + Sync; Wanted: Copy + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Stored, Place, Shared: Copy + Debug + Eq + Send + Sync; RingError: Send + Sync + std::error::Error;
            Node: Clone + Send + Sync; Settings: Clone + Debug + Eq + Send + Sync;
        }
    }

    fn generic_1<A1: Into<PathBuf>>() {
        methods! { Settings { new(A1, SocketAddr) -> Settings } }
    }
}

mod ring_lan {
    use rumormill_serve::ring::lan::{announce, find};

    use rumormill_net::{Contact, lan::NoMulticast, lan::Presence};
    use std::net::IpAddr;

    async fn items() {
        functions! {
            announce(&Contact) -> Result<Presence, NoMulticast>;
            find(IpAddr).await -> Result<Vec<Contact>, NoMulticast>;
        }
    }
}

mod tracker {
    use rumormill_serve::tracker::{Server, Settings, TrackerError, journal};

    use rumormill_protocols::tracker::Config;
    use rumormill_serve::tracker::journal::JournalError;
    use std::{fmt::Debug, fmt::Display, net::SocketAddr, path::PathBuf};

    async fn items() {
        literals! { Settings { listen: SocketAddr, http: SocketAddr, folder: Option<PathBuf>, config: Config } }
        variants! { TrackerError { Listen { address: SocketAddr, source: std::io::Error }, Journal(JournalError) } }
        methods! {
            Server {
                start(Settings).await -> Result<Server, TrackerError>; address(&Server) -> SocketAddr;
                http(&Server) -> SocketAddr;
            }
        }
        implements! {
            Settings: Clone + Debug + Send + Sync; TrackerError: Send + Sync + std::error::Error; Server: Send + Sync;
        }
    }
}

mod tracker_journal {
    use rumormill_serve::tracker::journal::{Entry, JOURNAL_FILE, JournalError, What, replay};

    use rumormill_core::Instant;
    use rumormill_protocols::{tracker::Config, tracker::Node, tracker::Reply, tracker::Tracker};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, fmt::Display, path::Path, path::PathBuf};

    fn items() {
        constants! { JOURNAL_FILE: &str; }
        literals! { Entry { at: Instant, what: What } }
        methods! { Entry { replay(&Entry, &mut Tracker) -> Reply } }
        enums! { What { Line { from: String, line: String }, Sweep, Probed { node: Node, answered: bool } } }
        variants! {
            JournalError {
                File { path: PathBuf, source: std::io::Error }, InUse { folder: PathBuf },
                Content { path: PathBuf, line: u64, why: String },
            }
        }
        implements! {
            Entry, What: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            JournalError: Send + Sync + std::error::Error;
        }
    }

    fn generic_1<A1: FnMut(&Entry, &Tracker)>() {
        functions! { replay(&Path, Config, A1) -> Result<Tracker, JournalError>; }
    }
}
