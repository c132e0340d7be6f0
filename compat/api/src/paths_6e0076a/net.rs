//! Additions to the public API of `rumormill_net` in release 6e0076a.

mod root {
    use rumormill_net::{
        AdmissionPolicy, Assignment, AssignmentError, Call, CapabilityChain, CapabilityError, Contact, ContactError,
        DiskReader, IdentityError, Indications, Invitation, LaunchConfig, Loopback, NetReport, NodeError, NodeHandle,
        NodeSettings, NodeStatus, OfflineDisk, PeerError, RecordError, Refusal, RequestError, StartError, Stopped,
        Supervisor, capability, cluster, peer_main_with,
    };

    use rumormill_core::{Context, Launch, ParameterError, Parameters, PeerId, Protocol};
    use rumormill_net::{cluster::Agent, frame::FrameError, tracker::TrackerError};
    use std::{collections::BTreeMap, fmt::Debug, fmt::Display, path::Path, path::PathBuf};
    use tokio::{io::AsyncRead, io::AsyncWrite, sync::mpsc::Receiver};

    fn items() {
        aliases! { <Contact as TryFrom<String>>::Error = ContactError; }
        implements! {
            String: From<Contact>; Contact: TryFrom<String>; AssignmentError: From<std::io::Error>;
            CapabilityError, CapabilityError, NodeError, StartError: From<IdentityError>; Call: Send;
            DiskReader, OfflineDisk: Debug + Send + Sync; NodeError: From<Stopped>;
            NodeError: From<IdentityError> + From<Stopped>; FrameError: From<RecordError>;
            StartError: From<IdentityError> + From<TrackerError>; Refusal: Copy + Ord + Send + Sync + std::error::Error;
            PeerError: From<ParameterError> + From<std::io::Error>;
        }
        methods! {
            Refusal as From<&CapabilityError> { from(&CapabilityError) -> Refusal; from(&CapabilityError) -> Refusal }
            Invitation { chain(&Invitation) -> &CapabilityChain }
            OfflineDisk {
                open(&Path, u32) -> Result<OfflineDisk, NodeError>; with_large_values(OfflineDisk) -> OfflineDisk;
                write(&OfflineDisk, Vec<(Vec<u8>, Vec<u8>)>) -> Result<(), NodeError>;
                close_as_copy(OfflineDisk) -> Result<(), NodeError>; set_aside(&Path) -> Result<PathBuf, NodeError>;
            }
            AdmissionPolicy { check_own(&AdmissionPolicy) -> Result<(), CapabilityError> }
            Refusal { name(Refusal) -> &'static str }
        }
        fields! {
            Call { from: PeerId, request: Vec<u8>, response: Box<dyn AsyncWrite + Send + Unpin> }
            NodeSettings {
                version: u8, format: u32, accepts_lost_commits: bool, cache_bytes: usize, has_large_values: bool,
            }
            NodeStatus { refused: BTreeMap<Refusal, u64> } NetReport { lost_hosts: Vec<String> }
        }
        constants! { Call::MAX_REQUEST_BYTES: usize; }
        variants! {
            NodeError {
                Damaged { path: PathBuf, why: String }, NewerFormat { folder: PathBuf, found: u32, known: u32 },
                Halted(String),
            }
            StartError { Host { host: String, why: String } }
            Refusal { NotInvited, Expired, Revoked, Invalid, ReadOnly, NotListed, WrongKey }
        }
    }

    fn generic_1<A1: FnMut(&[u8], &[u8])>() {
        methods! { DiskReader { scan(&DiskReader, &[u8], A1) -> Result<(), NodeError> } }
    }

    fn generic_2<P: Protocol>() {
        aliases! { Indications<P> = Receiver<<P as Protocol>::Indication>; }
        implements! { NodeHandle<P>: Clone; Loopback<P>: Clone + Debug + Default; }
    }

    async fn generic_3<P: Protocol + 'static, T: Send + 'static, A1: FnOnce(&P) -> T + Send + 'static>() {
        methods! { NodeHandle<P> { inspect<T>(&NodeHandle<P>, A1).await -> Result<T, Stopped> } }
    }

    async fn generic_4<
        P: Protocol + 'static,
        T: Send + 'static,
        A1: FnOnce(&mut P, &mut Context<'_, P>) -> T + Send + 'static,
    >() {
        methods! { NodeHandle<P> { activate<T>(&NodeHandle<P>, A1).await -> Result<T, Stopped> } }
    }

    async fn generic_5<P: Protocol + 'static>() {
        methods! {
            NodeHandle<P> {
                disk(&NodeHandle<P>).await -> Result<DiskReader, Stopped>;
                calls(&NodeHandle<P>).await -> Result<Receiver<Call>, Stopped>;
                call(&NodeHandle<P>, PeerId, &[u8]).await -> std::io::Result<Box<dyn AsyncRead + Send + Unpin>>;
            }
        }
    }

    fn generic_6<R: Debug>() {
        implements! { RequestError<R>: Debug; }
    }

    fn generic_7<R>()
    where
        RequestError<R>: Debug + Display,
    {
        implements! { RequestError<R>: std::error::Error; }
    }

    fn generic_8<R>() {
        implements! { RequestError<R>: Display; }
    }

    async fn asynchronous() {
        methods! { Supervisor { start_on(LaunchConfig, Vec<Agent>).await -> Result<Supervisor, StartError> } }
    }

    fn generic_9<P: Launch + 'static, A1: Fn(&Parameters) -> Result<P::Config, ParameterError>>() {
        functions! { peer_main_with<P>(Assignment, A1) -> Result<(), PeerError>; }
    }
}

mod capability {
    use rumormill_net::capability::{
        CapabilityChain, CapabilityError, Granted, Invitation, MAX_CHAIN_BYTES, MAX_GRANTS, Right,
    };

    fn items() {
        constants! { MAX_CHAIN_BYTES: usize; }
    }
}

mod cluster {
    use rumormill_net::cluster::{
        Agent, Channel, Cluster, ClusterError, Engine, Launchers, MAX_HOSTS, Receiver, Sender, Watchdog, attach, build,
        slurm,
    };

    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, net::IpAddr, path::Path, str::FromStr};

    fn items() {
        literals! { Channel { sender: Sender, receiver: Receiver } }
        implements! {
            Channel, Receiver, Launchers, Watchdog, Agent: Debug + Send + Sync; Sender: Clone + Debug + Send + Sync;
            Engine: Clone + Debug + DeserializeOwned + Eq + FromStr + Send + Serialize + Sync;
            Cluster: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            ClusterError: From<std::io::Error> + Send + Sync + std::error::Error;
        }
        methods! {
            Watchdog { new(&[&str]) -> std::io::Result<Watchdog>; disarm(Watchdog) }
            Cluster { new(Engine) -> Cluster; host_count(&Cluster) -> u32 }
        }
        constants! { MAX_HOSTS: u32; }
        variants! {
            Engine { Slurm, Ssh(Vec<String>) }
            ClusterError {
                Missing { program: &'static str, source: std::io::Error }, Refused(String),
                Host { host: String, why: String },
                Build { host: String, theirs: String, ours: String, advice: &'static str }, Io(std::io::Error),
            }
        }
        aliases! { <Engine as FromStr>::Err = String; }
        fields! {
            Cluster {
                engine: Engine, hosts: Option<u32>, cpus: Option<u32>, partition: Option<String>,
                slurm_options: Vec<String>, remote_binary: Option<String>,
            }
            Agent { host: String, address: IpAddr, channel: Channel }
        }
        functions! { build() -> std::io::Result<&'static str>; }
    }

    async fn asynchronous() {
        functions! { attach().await -> std::io::Result<Channel>; }
        methods! {
            Launchers { finish(Launchers).await }
            Cluster { connect(&Cluster, &Path).await -> Result<(Vec<Agent>, Launchers), ClusterError> }
        }
    }

    async fn generic_1<T: DeserializeOwned>() {
        methods! { Receiver { recv<T>(&mut Receiver).await -> std::io::Result<T> } }
    }

    async fn generic_2<T: Serialize>() {
        methods! { Sender { send<T>(&Sender, &T).await } }
    }
}

mod cluster_slurm {
    use rumormill_net::cluster::slurm::{ArrayState, Capacity, cancel, state, submit};

    use rumormill_net::{cluster::Cluster, cluster::ClusterError};
    use std::fmt::Debug;

    fn items() {
        methods! {
            Capacity {
                of(&Cluster) -> Result<Capacity, ClusterError>; nodes(&Capacity) -> u32; least_cpus(&Capacity) -> u32;
                tasks(&Capacity, u32) -> u32; check(&Capacity, u32, u32) -> Result<(), ClusterError>;
            }
        }
        implements! { Capacity: Clone + Debug + Send + Sync; ArrayState: Clone + Debug + Default + Send + Sync; }
        functions! {
            submit(&Cluster, &str, &[u32], &str) -> Result<String, ClusterError>; cancel(&str);
            state(&str) -> Result<ArrayState, ClusterError>;
        }
        fields! { ArrayState { is_active: bool, exit_codes: Vec<u32>, stuck: Option<String> } }
    }
}

mod frame {
    use rumormill_net::frame::{Frame, FrameError, encode_chain};

    use rumormill_net::RecordError;
    use std::fmt::Debug;

    fn items() {
        implements! { Frame<'_>: Clone + Debug + Eq + Send + Sync; FrameError: From<RecordError>; }
        functions! { encode_chain(&[u8]) -> Vec<u8>; }
    }
}

mod members {
    use rumormill_net::members::Trust;

    use rumormill_net::AdmissionPolicy;

    fn items() {
        methods! { Trust { admission_policy(&Trust) -> Option<&AdmissionPolicy> } }
    }
}

mod node {
    use rumormill_net::node::{Call, DiskReader, LinkStatus, OfflineDisk, datagram};

    use rumormill_net::Refusal;

    fn items() {
        fields! { LinkStatus { refusal: Option<Refusal> } }
    }
}

mod node_datagram {
    use rumormill_net::node::datagram::{Codec, DatagramNode, DatagramSettings, address, peer_id};

    use rumormill_core::{Context, PeerId, Protocol, Signature};
    use rumormill_net::{Identity, Indications, NodeError, PeerKey, Stopped};
    use std::{fmt::Debug, net::SocketAddrV4, path::PathBuf, sync::Arc};

    fn items() {
        functions! { peer_id(SocketAddrV4) -> PeerId; address(PeerId) -> SocketAddrV4; }
        fields! { DatagramSettings { folder: PathBuf, listen: SocketAddrV4, format: u32 } }
        implements! { DatagramSettings: Clone + Debug + Send + Sync; }
    }

    fn generic_1<P: Protocol, This: Codec<P>>() {
        methods! {
            This as Codec<P> {
                encode(&mut This, &P, &Identity, SocketAddrV4, P::Message) -> Vec<u8>;
                decode(&mut This, &mut P, SocketAddrV4, &[u8]) -> Option<P::Message>;
                batchable(&This, &[u8]) -> Option<(PeerKey, &[u8], Signature)>;
            }
        }
    }

    fn generic_2<A1: Into<PathBuf>>() {
        methods! { DatagramSettings { new(A1, SocketAddrV4) -> DatagramSettings } }
    }

    async fn generic_3<P: Protocol<Config: Send, Indication: Send> + Send + 'static, A1: Codec<P>>() {
        methods! {
            DatagramNode<P> {
                start(DatagramSettings, P::Config, P, A1).await -> Result<(DatagramNode<P>, Indications<P>), NodeError>;
            }
        }
    }

    fn generic_4<P: Protocol<Config: Send, Indication: Send> + Send + 'static>() {
        methods! { DatagramNode<P> { key(&DatagramNode<P>) -> PeerKey; address(&DatagramNode<P>) -> SocketAddrV4 } }
    }

    async fn generic_5<
        P: Protocol<Config: Send, Indication: Send> + Send + 'static,
        T: Send + 'static,
        A1: FnOnce(&mut P, &mut Context<'_, P>) -> T + Send + 'static,
    >() {
        methods! { DatagramNode<P> { call<T>(&DatagramNode<P>, A1).await -> Result<T, Stopped> } }
    }

    async fn generic_6<P: Protocol<Config: Send, Indication: Send> + Send + 'static>() {
        methods! {
            DatagramNode<P> {
                stop(&DatagramNode<P>).await -> Result<(), Arc<NodeError>>;
                ended(&DatagramNode<P>).await -> Result<(), Arc<NodeError>>;
            }
        }
    }

    fn generic_7<P: Protocol>() {
        implements! { DatagramNode<P>: Clone; }
    }

    struct UserCodec<This>(This);
    impl<P: Protocol, This: Codec<P>> Codec<P> for UserCodec<This>
    where
        Self: Send + 'static,
    {
        fn encode(&mut self, _: &P, _: &Identity, _: SocketAddrV4, _: P::Message) -> Vec<u8> {
            crate::value()
        }
        fn decode(&mut self, _: &mut P, _: SocketAddrV4, _: &[u8]) -> Option<P::Message> {
            crate::value()
        }
    }
}

mod supervisor {
    use rumormill_net::supervisor::{LaunchConfig, ScratchFolder, serve_peers};

    use rumormill_core::Parameters;
    use rumormill_net::cluster::Channel;
    use std::{fmt::Debug, path::Path, path::PathBuf};

    fn items() {
        methods! { ScratchFolder { new() -> std::io::Result<ScratchFolder>; path(&ScratchFolder) -> &Path } }
        implements! { ScratchFolder: Debug + Send + Sync; }
    }

    async fn generic_1<A1: Fn(&mut Parameters)>() {
        functions! { serve_peers(Channel, PathBuf, A1).await; }
    }
}

mod tracker {
    use rumormill_net::tracker::TrackerError;

    use rumormill_net::StartError;

    fn items() {
        implements! { StartError: From<TrackerError>; TrackerError: From<rustls::Error>; }
    }
}
