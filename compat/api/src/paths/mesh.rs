//! The public API of `rumormill_mesh` at fd13aca.

mod root {
    use rumormill_mesh::{
        BODY_MAX, Broker, BrokerError, Brokers, Carrier, Cause, Chronicle, Colors, Contact, Diagram, Heard, KeyError,
        Keys, Lan, LanError, Line, Links, Listener, Network, NetworkedChart, NoMulticast, Other, Portrait, Presence,
        Said, Search, Settings, Snoop, Speaker, Stamp, This, Told, WAITING_MAX, exchange, fuzz, fuzz_parcel,
        own_address, this_address,
    };

    use rumormill_charts::Chart;
    use rumormill_core::trace::Sink;
    use rumormill_net::NodeError;
    use serde::{Serialize, de::DeserializeOwned};
    use std::{
        collections::BTreeMap, fmt::Debug, fmt::Display, net::IpAddr, net::Ipv4Addr, net::SocketAddr, path::Path,
        path::PathBuf, str::FromStr, time::Duration, time::SystemTime,
    };

    async fn items() {
        enums! {
            Said { Event { from: String, signal: String, payload: serde_json::Value }, Text(String) }
            Network { Mesh, Trace, Spy }
            Colors { On, Off }
        }
        functions! { fuzz(&[u8]); own_address(SocketAddr) -> IpAddr; this_address() -> Ipv4Addr; fuzz_parcel(&[u8]); }
        methods! {
            Broker { host(&Broker) -> &str; management(&Broker) -> String; port(&Broker) -> u16 }
            Network { key(Network) -> &'static str }
            Brokers { own(&Brokers) -> &Broker; all(&Brokers) -> _ }
            Chronicle { new(SystemTime) -> Chronicle; charts(&Chronicle) -> u32 }
            Keys {
                generate() -> String; max_age(Keys, Duration) -> Keys; seal(&Keys, &[u8]) -> String;
                open(&Keys, &[u8]) -> Option<Vec<u8>>;
            }
            Lan {
                find(&Broker, &Path).await -> Result<Lan, LanError>;
                search(&Broker, &Path, &[Search]).await -> Result<Lan, LanError>; brokers(&Lan) -> Brokers;
                this_url(&Lan) -> String; other_urls(&Lan) -> Vec<String>;
            }
            Line {
                read(Network, &str) -> Line; signal(&Line) -> Option<&str>; states(&Line) -> Option<(&str, &str)>;
                words(&Line) -> &str; show(&Line, Option<&str>, Colors) -> _;
            }
            Links {
                contact(&Links) -> rumormill_net::Contact; others(&Links) -> _;
                announce(&Links) -> Result<rumormill_net::lan::Presence, rumormill_net::lan::NoMulticast>;
                find(IpAddr).await -> Result<Vec<rumormill_net::Contact>, rumormill_net::lan::NoMulticast>;
            }
            Listener { next(&mut Listener).await -> Option<Heard> }
            NetworkedChart { state(&NetworkedChart) -> _ }
            Settings {
                enable_snoop_trace(Settings) -> Settings; enable_snoop_trace_no_color(Settings) -> Settings;
                enable_snoop_spy(Settings) -> Settings; enable_snoop_spy_no_color(Settings) -> Settings;
            }
            Search { brokers(Search, Ipv4Addr, &Broker).await -> Result<Vec<Broker>, rumormill_net::lan::NoMulticast> }
            Snoop { next(&mut Snoop).await -> Option<Told> }
        }
        variants! {
            BrokerError { Address(String), Connection { broker: String, why: String } }
            Carrier { Brokers(Brokers), Links(Links) }
            LanError { File { path: PathBuf, why: String }, Multicast(rumormill_net::lan::NoMulticast) }
            Heard { Here, Away(BrokerError), Said(Said, Option<Stamp>), Refused(&'static str) }
            Search { Neighbors, Subnet, Mdns }
            Told {
                Here, Away(String), Alone, Refused(String), Line(Line, Option<Stamp>), Portrait(Box<Portrait>, Stamp),
            }
        }
        constants! { KeyError: KeyError; WAITING_MAX: usize; BODY_MAX: usize; }
        fields! {
            Lan { this: This, other: Other }
            Settings {
                name: String, carrier: Carrier, says: String, hears: String, mesh: Keys, trace: Option<Keys>,
                spy: Option<Keys>, prints: BTreeMap<Network, Colors>, address: Option<IpAddr>,
            }
        }
        literals! {
            Other { addresses: Vec<Ipv4Addr> }
            This { address: Ipv4Addr }
            Line { network: Network, name: String, text: String }
            Portrait { chart: rumormill_core::chart::Chart, state: String }
            Cause { by: String, time: u64, signal: String }
            Stamp { by: String, time: u64, cause: Option<Cause>, chart: Option<String> }
        }
        implements! {
            Said, Heard, Told: Clone + Debug + PartialEq + Send + Sync;
            Broker: Clone + Debug + Display + FromStr + Send + Sync;
            BrokerError: Clone + Eq + Send + Sync + std::error::Error; Network: Copy + Debug + Ord + Send + Sync;
            Brokers, Carrier, Chronicle, Lan, Settings, Speaker: Clone + Debug + Send + Sync;
            Diagram: Clone + Debug + Default + Display + Send + Sink + Sync;
            KeyError: Copy + Eq + Send + Sync + std::error::Error; Keys: Clone + Debug + FromStr + Send + Sync;
            LanError: Send + Sync + std::error::Error; Other, This, Line: Clone + Debug + Eq + Send + Sync;
            Colors, Search: Copy + Debug + Eq + Send + Sync; Links: Clone + Send + Sync;
            Listener, NetworkedChart, Snoop: Send + Sync;
            Portrait, Cause, Stamp: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
        }
    }

    fn generic_1<A1: IntoIterator<Item = Broker>>() {
        methods! { Brokers { new(Broker, A1) -> Brokers } }
    }

    fn generic_2<A1: Sink>() {
        methods! {
            Chronicle {
                take(&mut Chronicle, SystemTime, &Told, &mut A1);
                add(&mut Chronicle, SystemTime, &Line, Option<&Stamp>, &mut A1);
                pass(&mut Chronicle, SystemTime, &mut A1);
            }
        }
    }

    async fn generic_3<A1: Into<PathBuf>>() {
        methods! { Links { open(A1, SocketAddr, &[rumormill_net::Contact]).await -> Result<Links, NodeError> } }
    }

    fn generic_4<A1: Into<Carrier>, A2: Into<String>>() {
        methods! { Listener { start(A1, Network, A2, Keys) -> Listener } }
    }

    fn generic_5<D: Send + 'static>() {
        methods! { NetworkedChart { start<D>(&Chart<D, serde_json::Value>, D, Settings) -> NetworkedChart } }
    }

    async fn generic_6<A1: Into<String>>() {
        methods! {
            NetworkedChart {
                post(&NetworkedChart, A1, serde_json::Value).await; snoop_scribble(&NetworkedChart, A1).await;
            }
            Speaker { say(&Speaker, A1, &Said).await; say_as(&Speaker, A1, &Said, Option<&Stamp>).await }
        }
    }

    fn generic_7<A1: Into<String>, A2: Into<Carrier>, A3: Into<String>>() {
        methods! { Settings { new(A1, A2, A3, Keys) -> Settings } }
    }

    fn generic_8<A1: Into<Carrier>>() {
        methods! {
            Snoop { start(A1, &[Network], &Keys) -> Snoop }
            Speaker { start(A1, Network, Keys) -> Speaker }
        }
    }
}

mod exchange {
    use rumormill_mesh::exchange::{
        BODY_MAX, Exchange, Indication, KEY_MAX, Letter, Message, PEERS_MAX, Request, TOPICS_MAX, Topic, WINDOW,
    };

    use rumormill_core::{Launch, PeerId, Protocol, Wire};
    use serde::{Serialize, de::DeserializeOwned};
    use std::fmt::Debug;

    fn items() {
        constants! { PEERS_MAX: usize; TOPICS_MAX: usize; BODY_MAX: usize; KEY_MAX: usize; WINDOW: u64; }
        literals! {
            Topic { network: u8, pattern: String }
            Letter { network: u8, key: String, body: Vec<u8> }
        }
        enums! {
            Message {
                Hello { version: u64, topics: Vec<Topic>, seen: u64, asks: bool }, Others(Vec<PeerId>),
                Said(u64, Letter), Taken(u64),
            }
            Request { Hear(Topic), Ignore(Topic), Say(Letter) }
            Indication {
                Heard { from: PeerId, letter: Letter }, Through(u64), Others(usize),
                Misbehaved { peer: PeerId, why: &'static str },
            }
        }
        methods! {
            Letter { is_sound(&Letter) -> bool }
            Exchange { topics(&Exchange) -> &[Topic]; others(&Exchange) -> usize }
        }
        implements! {
            Topic: Clone + Debug + DeserializeOwned + Ord + Send + Serialize + Sync;
            Message: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync + Wire;
            Letter: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Request, Indication: Clone + Debug + Eq + Send + Sync;
            Exchange: Clone + Debug + Launch + Protocol + Send + Serialize + Sync;
        }
    }
}
