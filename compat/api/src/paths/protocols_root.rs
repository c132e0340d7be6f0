//! The public API of `rumormill_protocols` at fd13aca: root, content, depot, dht, election, flood, membership.

mod root {
    use rumormill_protocols::{
        Depot, Dht, Election, Flood, Membership, Overlay, Raft, Router, Swim, content, depot, dht, election, flood,
        membership, overlay, raft, ring, router, store, tracker,
    };

    use rumormill_core::{Instant, Launch, PeerId, Protocol, Stacks};
    use rumormill_protocols::{
        content::Swarm, dht::Config, dht::Shelf, dht::Status, dht::load::Load, election::Role, flood::Held,
        membership::Stage, membership::Standing, overlay::States, raft::Command, raft::Entry, raft::Mark, raft::Member,
        ring::Id, ring::Ring,
    };
    use serde::{Serialize, de::DeserializeOwned};
    use std::{collections::BTreeSet, fmt::Debug, time::Duration};

    fn items() {
        methods! {
            Depot { table(&Depot) -> &Dht; swarm(&Depot) -> &Swarm; shared(&Depot) -> BTreeSet<Id> }
            Dht {
                ring(&Dht) -> &Ring; shelf(&Dht) -> &Shelf; load(&Dht) -> &Load; is_member(&Dht) -> bool;
                status(&Dht, &Config, Instant) -> Status;
            }
            Election { role(&Election) -> Role; term(&Election) -> u64; leader(&Election) -> Option<PeerId> }
            Flood { held(&Flood) -> &Held }
            Membership {
                stage(&Membership) -> Stage; incarnation(&Membership) -> u32; members(&Membership) -> _;
                count(&Membership) -> usize; is_alive(&Membership, PeerId) -> bool;
                standing(&Membership, PeerId) -> Option<Standing>; suspects(&Membership) -> _;
                health(&Membership) -> u32;
            }
            Swim { membership(&Swim) -> &Membership }
            Overlay {
                links(&Overlay) -> &[PeerId]; states(&Overlay) -> &States; delay(&Overlay, PeerId) -> Option<Duration>;
            }
            Router { overlay(&Router) -> &Overlay; streams(&Router) -> usize }
        }
        implements! {
            Depot: Clone + Debug + Launch + Protocol + Send + Serialize + Stacks<Dht> + Stacks<Swarm> + Sync;
            Dht: Clone + Debug + Launch + Protocol + Send + Serialize + Stacks<Ring> + Sync;
            Election: Clone + Debug + Default + Launch + Protocol + Send + Serialize + Sync;
            Flood: Clone + Debug + Default + DeserializeOwned + Launch + Protocol + Send + Serialize + Sync;
            Membership: Clone + Debug + Default + Protocol + Send + Serialize + Sync;
            Swim: Clone + Debug + Default + Launch + Protocol + Send + Serialize + Stacks<Membership> + Sync;
            Overlay: Clone + Debug + Launch + Protocol + Send + Serialize + Sync;
            Router: Clone + Debug + Launch + Protocol + Send + Serialize + Stacks<Overlay> + Sync;
        }
    }

    fn generic_1<C: Command>() {
        methods! {
            Raft<C> {
                role(&Raft<C>) -> rumormill_protocols::raft::Role; term(&Raft<C>) -> u64;
                voted_for(&Raft<C>) -> Option<Member>; leader(&Raft<C>) -> Option<Member>; incarnation(&Raft<C>) -> u32;
                commit(&Raft<C>) -> u64; last_index(&Raft<C>) -> u64; members(&Raft<C>) -> &[Member];
                compacted(&Raft<C>) -> &Mark; mark_at(&Raft<C>, u64) -> Option<Mark>;
                term_at(&Raft<C>, u64) -> Option<u64>; entry(&Raft<C>, u64) -> Option<&Entry<C>>;
                leader_heard_at(&Raft<C>) -> Option<Instant>; majority_heard_at(&Raft<C>) -> Option<Instant>;
            }
        }
    }
}

mod content {
    use rumormill_protocols::content::{
        BLOCK_MAX, Block, Branch, Builder, Built, DATA_MAX, Entry, EntryKind, Expected, Kind, Listing, NAME_MAX,
        Reader, Refused, Swarm, list, root_of, swarm,
    };

    use rumormill_core::{Instant, Launch, Protocol};
    use rumormill_protocols::ring::Id;
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, fmt::Display, hash::Hash};

    fn items() {
        constants! { BLOCK_MAX: usize; DATA_MAX: usize; NAME_MAX: usize; }
        enums! {
            Block { Data(Kind, &[u8]), Branch(Branch) }
            Kind { File, Directory }
            EntryKind { File, Program, Directory }
        }
        methods! {
            Block { kind(&Block) -> Kind; length(&Block) -> u64 }
            Branch { kind(Branch) -> Kind; length(Branch) -> u64; children(Branch) -> _ }
            Expected { open(Expected, &[u8]) -> Result<Block, Refused> }
            Builder {
                new(Kind) -> Builder; length(&Builder) -> u64; push(&mut Builder, &[u8]) -> Vec<Built>;
                finish(Builder) -> (Id, Vec<Built>);
            }
            Listing { push(&mut Listing, &[u8]) -> Result<Vec<Entry>, Refused>; finish(Listing) -> Result<(), Refused> }
            Reader {
                skip(Reader, u64) -> Reader; next_hash(&Reader) -> Option<Id>; wanted(&Reader) -> _;
                is_done(&Reader) -> bool; kind(&Reader) -> Option<Kind>; length(&Reader) -> Option<u64>;
                give(&mut Reader, &[u8]) -> Result<&[u8], Refused>;
            }
            Swarm { has(&Swarm, Id) -> bool; complete_at(&Swarm) -> Option<Instant>; is_right(&Swarm) -> Option<bool> }
        }
        literals! {
            Expected { hash: Id, kind: Option<Kind>, length: Option<u64> }
            Built { hash: Id, bytes: Vec<u8> }
            Entry { name: Vec<u8>, kind: EntryKind, length: u64, root: Id }
        }
        variants! { Refused { Hash, Malformed, Length { is: u64, should: u64 }, Kind, Name, Cut } }
        functions! { root_of(&[u8]) -> Id; list(Vec<Entry>) -> Result<Vec<u8>, Refused>; }
        implements! {
            Expected, EntryKind: Copy + Debug + Eq + Send + Sync;
            Kind: Copy + Debug + DeserializeOwned + Hash + Ord + Send + Serialize + Sync;
            Refused: Copy + Eq + Send + Sync + std::error::Error; Builder, Reader: Clone + Debug + Send + Sync;
            Built, Entry: Clone + Debug + Eq + Send + Sync; Listing: Clone + Debug + Default + Send + Sync;
            Swarm: Clone + Debug + Default + Launch + Protocol + Send + Serialize + Sync;
        }
    }

    fn generic_1<A1: Into<Expected>>() {
        methods! { Reader { new(A1) -> Reader } }
    }
}

mod content_swarm {
    use rumormill_protocols::content::swarm::{
        BLOCKS_MAX, Bits, Bytes, Config, Flaw, Held, Indication, Message, Request, Swarm, TARGET, Timer,
    };

    use rumormill_core::{PeerId, Wire};
    use rumormill_protocols::ring::Id;
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, num::NonZeroU64, time::Duration};

    fn items() {
        fields! {
            Config {
                slots: u32, round: Duration, chance: Duration, upload_limit: Option<NonZeroU64>, flaw: Option<Flaw>,
            }
        }
        variants! {
            Flaw { TrustsBlocks }
            Indication {
                Stored { hash: Id }, Read { hash: Id, block: Option<Bytes> },
                Progress { root: Id, contents: u32, of: u32, here: u64, length: u64, from: u32 },
                Complete { root: Id, contents: u32, length: u64 }, Impossible { root: Id, why: &'static str },
                Misbehaved { peer: PeerId, why: &'static str },
            }
        }
        literals! { Bytes { 0: Vec<u8> } }
        functions! { Bytes(Vec<u8>) -> Bytes; }
        enums! {
            Held { Nothing, Some(Bits), All }
            Message {
                Hello { root: Id, held: Held, asks: bool, others: Vec<PeerId> },
                Status { root: Id, serves: bool, wants: bool, held: u32, news: Vec<u32> },
                Ask { root: Id, blocks: Vec<Id> }, Block { root: Id, hash: Id, bytes: Bytes },
                Unknown { root: Id, others: Vec<PeerId> },
            }
            Request {
                Store(Bytes), Fetch { root: Id, holders: Vec<PeerId> }, Read { hash: Id },
                Meet { root: Id, at: Vec<PeerId> }, Drop { root: Id, keep: Vec<Id> },
            }
            Timer {
                Tick { root: Id, epoch: u64 }, Look { root: Id, epoch: u64 }, Settled { root: Id }, Upload, Report,
                Made,
            }
        }
        constants! { BLOCKS_MAX: usize; TARGET: &str; }
        implements! {
            Bits, Held: Clone + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync;
            Config: Clone + Debug + Default + Send + Sync; Flaw: Copy + Debug + Eq + Send + Sync;
            Bytes: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Message: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync + Wire;
            Indication, Request: Clone + Debug + Eq + Send + Sync; Timer: Clone + Debug + Eq + Send + Serialize + Sync;
        }
    }
}

mod depot {
    use rumormill_protocols::depot::{Config, Depot, Indication, Message, OWN_CALLS, Request, SHARED_MAX, Timer};

    use rumormill_core::Wire;
    use rumormill_protocols::ring::Id;
    use serde::{Serialize, de::DeserializeOwned};
    use std::fmt::Debug;

    fn items() {
        enums! {
            Indication {
                Table(rumormill_protocols::dht::Indication), Swarm(rumormill_protocols::content::swarm::Indication),
            }
            Message { Table(rumormill_protocols::dht::Message), Swarm(rumormill_protocols::content::swarm::Message) }
            Request {
                Table(rumormill_protocols::dht::Request), Swarm(rumormill_protocols::content::swarm::Request),
                Share { root: Id }, Unshare { root: Id },
            }
            Timer {
                Table(rumormill_protocols::dht::Timer), Swarm(rumormill_protocols::content::swarm::Timer),
                Greet(Id, u64),
            }
        }
        constants! { SHARED_MAX: usize; OWN_CALLS: u64; }
        literals! {
            Config { table: rumormill_protocols::dht::Config, swarm: rumormill_protocols::content::swarm::Config }
        }
        implements! {
            Indication, Request: Clone + Debug + Eq + Send + Sync;
            Message: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync + Wire;
            Timer: Clone + Debug + Eq + Send + Serialize + Sync; Config: Clone + Debug + Send + Sync;
        }
    }
}

mod dht {
    use rumormill_protocols::dht::{
        Actor, Attack, CALLS_MAX, COPIES_MAX, CallId, Compared, Config, Content, Copies, Copy, Dht, Dot, Failure, Flaw,
        HELD_MAX, Held, Indication, Message, Options, Range, Request, Route, SIBLINGS_MAX, Seen, Shelf, Sibling,
        Status, Sum, TARGET, Territory, Timer, VALUE_MAX, Value, Versions, Write, load, signed_key,
    };

    use rumormill_core::{Instant, PeerId, Wire};
    use rumormill_protocols::{ring::Id, ring::Node, store::apps::Bytes};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, fmt::Display, hash::Hash, time::Duration};

    fn items() {
        variants! {
            Attack { Drop, Forge, Flood }
            Flaw { AnswersAlone }
            Failure { TooFew { answered: usize, needed: usize }, NotLocated, Away, Crowded, Large, Authors, Full }
        }
        constants! {
            CALLS_MAX: usize; COPIES_MAX: usize; HELD_MAX: usize; SIBLINGS_MAX: usize; VALUE_MAX: usize; TARGET: &str;
        }
        enums! {
            Compared { Same, Parts(Vec<(Id, Sum)>), Keys { upto: Id, keys: Vec<(Id, u128)> } }
            Message {
                Ring(rumormill_protocols::ring::Message), Read { ticket: u64, key: Id, view: Option<u64> },
                Have { ticket: u64, copy: Copy, whole: bool, route: Route },
                Write { ticket: u64, key: Id, write: Write, others: Vec<PeerId> },
                Spread { ticket: u64, key: Id, to: Vec<PeerId> }, Keep { call: (PeerId, u64), key: Id, copy: Copy },
                Kept { ticket: u64, seen: Option<Seen> }, Crowded { ticket: u64 }, Charge { range: Range, whole: bool },
                Compare { ticket: u64, range: Range, sum: Sum }, Compared { ticket: u64, answer: Compared },
                Fetch { ticket: u64, keys: Vec<Id> }, Fetched { ticket: u64, keys: u32, copies: Copies },
                Take { ticket: u64, copies: Copies }, Taken { ticket: u64 },
            }
            Route { Right, Changed(Territory), Elsewhere }
            Content { Missing, Deleted { seen: Seen }, Values { values: Vec<Value>, seen: Seen } }
            Indication {
                Got { call: u64, key: Id, result: Result<Content, Failure> },
                Block { call: u64, hash: Id, result: Result<Option<Bytes>, Failure> },
                Done { call: u64, key: Id, result: Result<Option<Seen>, Failure> },
                Located { call: u64, key: Id, result: Result<Vec<Node>, Failure> }, Held { call: u64, held: Vec<Held> },
                Status(Box<Status>), Joined, Moved, Left { behind: usize },
                Misbehaved { peer: PeerId, why: &'static str },
            }
            Request {
                Get { call: u64, key: Id, options: Options },
                Put { call: u64, key: Id, value: Value, options: Options },
                Delete { call: u64, key: Id, options: Options },
                Sign { call: u64, name: Id, value: Option<Value>, options: Options },
                PutBlock { call: u64, block: Bytes, options: Options },
                GetBlock { call: u64, hash: Id, options: Options }, Locate { call: u64, key: Id },
                Held { call: u64, after: Option<Id> }, Status, Stabilize, Join, Leave,
            }
            Value { Bytes(Bytes), Content { root: Id, length: u64 } }
            Timer {
                Ring(rumormill_protocols::ring::Timer), Late { ticket: u64, round: u32 }, Session(u64), Sync(Instant),
                Load,
            }
        }
        fields! {
            Config {
                ring: rumormill_protocols::ring::Config, copies: usize, read: usize, write: usize,
                answer_within: Duration, patience: Duration, sync_every: Duration, remember_deleted: Duration,
                leave_within: Duration, load: rumormill_protocols::dht::load::Config, intake: Option<u64>,
                attack: Option<Attack>, flaw: Option<Flaw>,
            }
        }
        literals! {
            Copies { copies: Vec<(Id, Versions)>, now: Instant }
            Copy { versions: Versions, now: Instant }
            Range { after: Id, upto: Id }
            Held { key: Id, values: Vec<Value>, block: Option<usize> }
            Options {
                quorum: Option<usize>, seen: Option<Seen>, keep_for: Option<Duration>, patience: Option<Duration>,
            }
            Status {
                node: Node, is_member: bool, predecessor: Option<Node>, successors: Vec<Node>, keys: usize,
                strays: usize, bytes: u64, calls: usize,
            }
            Territory { range: Range, nodes: Vec<Node> }
            Actor { 0: u64 }
            CallId { 0: u64 }
            Dot { actor: Actor, count: u64 }
            Sibling { dot: Dot, call: CallId, value: Value, until: Option<Instant> }
            Write { call: CallId, again: bool, seen: Seen, value: Option<(Value, Option<Duration>)> }
        }
        methods! {
            Range { has(Range, Id) -> bool; contains(Range, Range) -> bool; rest(Range, Id) -> Option<Range> }
            Shelf {
                sum(&Shelf, Range) -> Sum; len(&Shelf) -> usize; is_empty(&Shelf) -> bool; bytes(&Shelf) -> u64;
                iter(&Shelf) -> _; get(&Shelf, Id) -> Option<&Versions>;
            }
            Seen {
                has(&Seen, Dot) -> bool; covers(&Seen, &Seen) -> bool; is_empty(&Seen) -> bool; join(&mut Seen, &Seen);
                to_bytes(&Seen) -> Vec<u8>; from_bytes(&[u8]) -> Option<Seen>; is_sound(&Seen) -> bool;
            }
            Value { len(&Value) -> usize; is_empty(&Value) -> bool }
            Versions {
                seen(&Versions) -> &Seen; siblings(&Versions) -> _; values(&Versions, Instant) -> Vec<Value>;
                living(&Versions, Instant) -> _; of_block(Bytes, Option<Instant>) -> Versions;
                block(&Versions) -> Option<&Bytes>; is_empty(&Versions) -> bool; deleted(&Versions) -> Option<Instant>;
                write(&mut Versions, Actor, Write, Instant) -> Result<(), _>;
                merge(&mut Versions, &Versions, Instant) -> bool; expire(&mut Versions, Instant) -> bool;
                agrees(&Versions, &Versions) -> bool; dots(&Versions) -> _;
                moved(Versions, Instant, Instant) -> Versions; is_sound(&Versions) -> bool;
            }
        }
        functions! { signed_key(&[u8; 32], Id) -> Id; Actor(u64) -> Actor; CallId(u64) -> CallId; }
        implements! {
            Attack, Flaw: Clone + Debug + Eq + Send + Sync + std::prelude::rust_2024::Copy;
            Compared, Copies, Copy, Route, Territory, Sibling, Write: Clone + Debug + DeserializeOwned + Eq + Send +
                Serialize + Sync;
            Sum: Clone + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync +
                std::prelude::rust_2024::Copy;
            Config: Clone + Debug + Send + Sync;
            Message: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync + Wire;
            Range: Clone + Debug + DeserializeOwned + Ord + Send + Serialize + Sync + std::prelude::rust_2024::Copy;
            Content, Held, Indication, Request: Clone + Debug + Eq + Send + Sync;
            Failure: Clone + Eq + Send + Serialize + Sync + std::error::Error + std::prelude::rust_2024::Copy;
            Options: Clone + Debug + Default + Eq + Send + Sync;
            Status, Timer: Clone + Debug + Eq + Send + Serialize + Sync;
            Shelf: Clone + Debug + Default + Send + Serialize + Sync;
            Actor, CallId, Dot: Clone + Debug + DeserializeOwned + Hash + Ord + Send + Serialize + Sync +
                std::prelude::rust_2024::Copy;
            Seen: Clone + Debug + Default + DeserializeOwned + Eq + Hash + Send + Serialize + Sync;
            Value: Clone + Debug + DeserializeOwned + Hash + Ord + Send + Serialize + Sync;
            Versions: Clone + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync;
        }
    }
}

mod dht_load {
    use rumormill_protocols::dht::load::{Config, Load, Mine};

    use rumormill_protocols::{dht::Value, ring::Id};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{collections::BTreeMap, fmt::Debug, time::Duration};

    fn items() {
        fields! { Config { operations: usize, keys: usize, pause: Duration, own: bool, signed: bool } }
        methods! { Load { mine(&Load) -> &BTreeMap<Id, Mine>; failed(&Load) -> usize } }
        literals! {
            Mine { acknowledged: Option<Option<Value>>, tried: Vec<Option<Value>>, unknown: Vec<Option<Value>> }
        }
        implements! {
            Config: Clone + Debug + Send + Sync;
            Load: Clone + Debug + Default + DeserializeOwned + Send + Serialize + Sync;
            Mine: Clone + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync;
        }
    }
}

mod election {
    use rumormill_protocols::election::{Config, Election, Indication, Message, Request, Role, TARGET, Timer, Vote};

    use rumormill_core::{PeerId, Wire};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, time::Duration};

    fn items() {
        literals! {
            Config { peers: u32, timeout: Duration, beat_every: Duration, settle: Duration }
            Vote { term: u64, candidate: Option<PeerId> }
        }
        enums! {
            Message { Ask { term: u64 }, Vote { term: u64, granted: bool }, Beat { term: u64 } }
            Role { Follower, Candidate, Leader }
            Timer { Patience(u32), Beat(u64), Calm(u32) }
            Request { Campaign, StepDown }
            Indication { Elected { term: u64 }, Misbehaved { peer: PeerId, why: &'static str } }
        }
        methods! {
            Message { term(&Message) -> u64 }
            Role { name(Role) -> &'static str }
        }
        constants! { TARGET: &str; }
        implements! {
            Config: Clone + Debug + Send + Sync;
            Message: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync + Wire;
            Role: Copy + Debug + Default + Eq + Send + Serialize + Sync;
            Vote: Copy + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync;
            Timer: Clone + Debug + Eq + Send + Serialize + Sync; Request: Copy + Debug + Eq + Send + Sync;
            Indication: Clone + Debug + Eq + Send + Sync;
        }
    }
}

mod flood {
    use rumormill_protocols::flood::{
        Config, Flood, Held, Indication, Item, ItemId, Message, Request, Shelf, Summary, TARGET, Timer,
    };

    use rumormill_core::{PeerId, Rng, Signature, Wire};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, hash::Hash, sync::Arc, time::Duration};

    fn items() {
        literals! {
            Config {
                shares: Arc<[u64]>, total: u64, share_max: u32, fanout: usize, signed: bool, durable: bool,
                anti_entropy: bool, sync_every: Duration, create_every: Duration,
            }
            Item { id: ItemId, body: Vec<u8>, signature: Signature }
            ItemId { author: PeerId, number: u32 }
            Shelf { author: PeerId, prefix: u32, ahead: Vec<u32> }
            Summary { low: PeerId, high: PeerId, shelves: Vec<Shelf>, answer: bool }
        }
        methods! {
            Held {
                len(&Held) -> u64; is_empty(&Held) -> bool; contains(&Held, ItemId) -> bool;
                prefix(&Held, PeerId) -> u32; insert(&mut Held, ItemId) -> bool;
            }
            Item { signed_bytes(ItemId, &[u8]) -> Vec<u8> }
            Summary { of(&Held, &mut Rng, bool) -> Summary }
        }
        enums! {
            Message {
                Push { author: PeerId, number: u32 }, PushSigned(Arc<Item>), Compare(Arc<Summary>),
                Bare(Arc<Vec<ItemId>>), Signed(Arc<Vec<Arc<Item>>>),
            }
            Timer { Create, Sync }
            Request { Sync }
            Indication { Complete, Misbehaved { peer: PeerId, why: &'static str } }
        }
        constants! { TARGET: &str; }
        implements! {
            Config: Clone + Debug + Send + Sync;
            Held: Clone + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync;
            Item, Shelf, Summary, Timer: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            ItemId: Copy + Debug + DeserializeOwned + Hash + Ord + Send + Serialize + Sync;
            Message: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync + Wire;
            Request: Copy + Debug + Eq + Send + Sync; Indication: Clone + Debug + Eq + Send + Sync;
        }
    }
}

mod membership {
    use rumormill_protocols::membership::{
        Body, Config, ConfigError, Detector, Indication, Lifeguard, Membership, Message, PAGE_MAX, PIGGYBACK_MAX,
        PhiConfig, Request, Rumor, Stage, Standing, Status, SuspicionTime, Swim, SwimConfig, TARGET, Timer, phi,
    };

    use rumormill_core::{PeerId, Wire};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, fmt::Display, hash::Hash, time::Duration};

    fn items() {
        literals! {
            Config {
                period: Duration, ping_timeout: Duration, indirect: usize, suspicion: bool, suspicion_factor: u32,
                spread: u32, piggyback: usize, lifeguard: Lifeguard, detector: Detector, sync_every: Duration,
                reconnect_every: Duration, remember: Duration, members_max: usize,
            }
            ConfigError { field: &'static str, why: &'static str }
            Lifeguard { health_max: u32, suspicion_max: u32, confirmations: u32, buddy: bool }
            Message { incarnation: Option<u32>, body: Body, rumors: Vec<Rumor> }
            Rumor { peer: PeerId, standing: Standing, by: Option<PeerId> }
            PhiConfig { threshold: f64, window: usize, deviation_min: Duration }
            Standing { incarnation: u32, status: Status }
            SuspicionTime { min: Duration, max: Duration, wanted: u32 }
            SwimConfig { membership: Config, contacts: usize, remaining: u64, settle: Duration }
        }
        methods! {
            Config {
                new(Duration) -> Config; check(&Config) -> Result<(), ConfigError>; times(&Config, usize) -> u32;
                suspicion_time(&Config, usize) -> SuspicionTime;
            }
            Rumor { new(PeerId, Standing) -> Rumor; suspect(PeerId, u32, PeerId) -> Rumor }
            Standing { alive(u32) -> Standing; merge(Standing, Standing) -> Standing }
            Status { is_live(Status) -> bool; name(Status) -> &'static str }
            SuspicionTime { after(&SuspicionTime, u32) -> Duration }
        }
        variants! { Detector { Probes, Heartbeats { watchers: usize, phi: PhiConfig } } }
        constants! {
            Lifeguard::ALL: Lifeguard; Lifeguard::NONE: Lifeguard; PAGE_MAX: usize; PIGGYBACK_MAX: usize; TARGET: &str;
        }
        enums! {
            Body {
                Ping { number: u32 }, Ack { number: u32, of: PeerId }, PingReq { number: u32, target: PeerId },
                Nack { number: u32 }, Join, State { wants: bool }, Heartbeat { again: bool }, Gossip,
            }
            Status { Alive, Suspect, Failed, Left }
            Stage { Outside, Joining, Inside, Left }
            Timer {
                Period(u32), Unanswered(u32), Relay(u32), Suspicion { peer: PeerId, incarnation: u32 }, Watch(u32),
                Sync(u32), Reconnect(u32),
            }
            Request { Join { contacts: Vec<PeerId> }, Leave }
            Indication {
                Joined { peer: PeerId }, Suspected { peer: PeerId }, Alive { peer: PeerId }, Failed { peer: PeerId },
                Left { peer: PeerId }, Misbehaved { peer: PeerId, why: &'static str },
            }
        }
        implements! {
            Config: Clone + Debug + Default + PartialEq + Send + Sync;
            ConfigError: Copy + Eq + Send + Sync + std::error::Error; Detector: Copy + Debug + PartialEq + Send + Sync;
            Lifeguard: Copy + Debug + Eq + Send + Sync;
            Body, Rumor, Timer: Copy + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Message: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync + Wire;
            PhiConfig: Copy + Debug + Default + PartialEq + Send + Sync;
            Standing: Copy + Debug + DeserializeOwned + Display + Hash + Ord + Send + Serialize + Sync;
            Status: Copy + Debug + DeserializeOwned + Hash + Ord + Send + Serialize + Sync;
            SuspicionTime: Copy + Debug + Eq + Send + Serialize + Sync; SwimConfig: Clone + Debug + Send + Sync;
            Stage: Copy + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync;
            Request, Indication: Clone + Debug + Eq + Send + Sync;
        }
    }
}

mod membership_phi {
    use rumormill_protocols::membership::phi::{Arrivals, PhiConfig, phi};

    use rumormill_core::Instant;
    use serde::Serialize;
    use std::{fmt::Debug, time::Duration};

    fn items() {
        functions! { phi(f64, f64, f64) -> f64; }
        methods! {
            Arrivals {
                new(Instant, Duration) -> Arrivals;
                beat(&mut Arrivals, Instant, &rumormill_protocols::membership::PhiConfig);
                phi(&Arrivals, Instant, &rumormill_protocols::membership::PhiConfig) -> f64;
                is_suspect(&Arrivals, Instant, &rumormill_protocols::membership::PhiConfig) -> bool;
            }
        }
        implements! { Arrivals: Clone + Debug + PartialEq + Send + Serialize + Sync; }
    }
}
