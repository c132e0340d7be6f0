//! The public API of `rumormill_protocols` at fd13aca: overlay, raft, ring, router.

mod overlay {
    use rumormill_protocols::overlay::{
        Config, Distances, Indication, LINKS_MAX, LinkState, Message, Overlay, Request, States, TARGET, Timer,
        coordinates, game, wiring,
    };

    use rumormill_core::{Instant, PeerId, Wire};
    use rumormill_protocols::{
        overlay::coordinates::Coordinates, overlay::wiring::Explanation, overlay::wiring::Metric,
        overlay::wiring::Policy,
    };
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, sync::Arc, time::Duration};

    fn items() {
        literals! {
            Config {
                policy: Arc<dyn Policy>, first_policy: Arc<dyn Policy>, degree: usize, metric: Metric,
                loads: Arc<[u64]>, epoch: Duration, beat: Duration, answer_within: Duration, repairs_at_once: bool,
                coordinates: bool, probes: Option<usize>, open: bool, cheaters: u32, exaggeration: f64, steady: u64,
                parcels: u64, think: Duration, copies: usize,
            }
            LinkState { node: PeerId, number: u64, links: _ }
        }
        methods! {
            Distances {
                begin(&mut Distances, Instant, Vec<PeerId>) -> u32;
                hear(&mut Distances, PeerId, u32, Instant) -> Option<Duration>;
                close(&mut Distances, u32) -> Vec<PeerId>; sum(&Distances) -> u64;
                micros(&Distances, PeerId) -> Option<u32>; is_gone(&Distances, PeerId) -> bool;
                is_down(&Distances, PeerId) -> bool;
            }
            States {
                get(&States, PeerId) -> Option<&LinkState>; iter(&States) -> _; sum(&States) -> u64;
                newest(&States) -> u64; count(&States) -> usize; take(&mut States, &Arc<LinkState>) -> bool;
                have(&States) -> Vec<(PeerId, u64)>;
                compare(&States, Vec<(PeerId, u64)>) -> (Vec<Arc<LinkState>>, bool);
            }
        }
        constants! { LINKS_MAX: usize; TARGET: &str; }
        enums! {
            Message {
                Ping { round: u32, sum: Option<u64> }, Pong { round: u32, coordinates: Coordinates },
                Probe { pair: u32, filling: Vec<u8> }, Probed { pair: u32, is_large: bool }, Links(Vec<Arc<LinkState>>),
                Have { states: Vec<(PeerId, u64)>, is_answer: bool },
                Parcel { of: (PeerId, u64), path: _, bytes: Vec<u8> }, Arrived { number: u64 },
            }
            Timer { Epoch, Beat, Late(u32), Probe, Parcel(u64), Think }
            Request { Send { to: u32, bytes: Vec<u8> }, Carry { to: PeerId, bytes: Vec<u8> }, Explain }
            Indication {
                Rewired { links: Vec<PeerId> }, Got { from: PeerId, bytes: Vec<u8> },
                Arrived { to: PeerId, tries: u32, took: Duration }, Lost { to: PeerId },
                Doubted { peer: PeerId, said: u32, measured: u32 },
                Explained { nodes: Vec<PeerId>, explanation: Explanation },
            }
        }
        implements! {
            Config: Clone + Debug + Send + Sync; Distances, States: Clone + Debug + Default + Send + Serialize + Sync;
            LinkState: Clone + Debug + Default + DeserializeOwned + PartialEq + Send + Serialize + Sync;
            Message: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync + Wire;
            Timer: Copy + Debug + Eq + Send + Serialize + Sync; Request: Clone + Debug + Eq + Send + Sync;
            Indication: Clone + Debug + PartialEq + Send + Sync;
        }
    }
}

mod overlay_coordinates {
    use rumormill_protocols::overlay::coordinates::Coordinates;

    use rumormill_core::Rng;
    use serde::{Serialize, de::DeserializeOwned};
    use std::fmt::Debug;

    fn items() {
        methods! {
            Coordinates {
                distance(&Coordinates, &Coordinates) -> f64; plane(&Coordinates) -> (f64, f64);
                is_sound(&Coordinates) -> bool; measured(&mut Coordinates, &Coordinates, f64, &mut Rng);
            }
        }
        implements! { Coordinates: Copy + Debug + Default + DeserializeOwned + PartialEq + Send + Serialize + Sync; }
    }
}

mod overlay_game {
    use rumormill_protocols::overlay::game::Game;

    use rumormill_protocols::{overlay::wiring::Graph, overlay::wiring::Metric, overlay::wiring::Policy};
    use std::{fmt::Debug, sync::Arc};

    fn items() {
        methods! {
            Game {
                new(Metric, Vec<Vec<f64>>, &Arc<dyn Policy>, usize, u64) -> Game;
                change(&mut Game, Vec<Vec<f64>>, Vec<Vec<f64>>); follow(&mut Game, usize, &Arc<dyn Policy>);
                exaggerate(&mut Game, usize, f64); turn(&mut Game, usize, bool); choose(&mut Game, usize) -> usize;
                round(&mut Game) -> usize; settle(&mut Game, usize) -> Option<usize>; links(&Game, usize) -> &[usize];
                graph(&Game) -> Graph; costs(&Game) -> Vec<f64>; worst(&Game) -> Vec<f64>;
                efficiency(&Game) -> Vec<f64>; found(&Game, usize, usize) -> usize;
            }
        }
        implements! { Game: Clone + Debug + Send + Sync; }
    }
}

mod overlay_wiring {
    use rumormill_protocols::overlay::wiring::{
        BestResponse, Closest, Coverage, Explanation, FullMesh, Graph, Metric, Objective, Offers, Policy, Random,
        Reason, Regular, Sample, UNREACHABLE, VariableDegree, View, explain,
    };

    use rumormill_core::Rng;
    use serde::{Serialize, de::DeserializeOwned};
    use std::fmt::Debug;

    use crate::value;

    fn items() {
        literals! {
            Coverage { hops: usize, epsilon: f64 }
            Explanation { cost: f64, links: Vec<Reason> }
            Reason { to: usize, direct: f64, carries: usize, without: f64, instead: Option<(usize, f64)> }
            BestResponse {
                objective: Objective, epsilon: f64, donated: usize, in_degree_max: Option<usize>, sample: Sample,
            }
            VariableDegree { target: f64 }
            View {
                me: usize, graph: &Graph, direct: &[f64], weights: &[f64], links: &[usize], degree: usize,
                metric: Metric,
            }
        }
        functions! { explain(&View, Objective) -> Explanation; }
        methods! {
            Graph {
                new(usize) -> Graph; count(&Graph) -> usize; links(&Graph, usize) -> &[(usize, f64)];
                in_degrees(&Graph, usize) -> Vec<usize>; costs(&Graph, Metric, usize, Option<usize>) -> Vec<f64>;
                path(&Graph, Metric, usize, usize) -> Option<Vec<usize>>; connects(&Graph, &[usize]) -> bool;
            }
            Metric {
                extend(Metric, f64, f64) -> f64; nothing(Metric) -> f64; said(Metric, f64) -> u32;
                heard(Metric, u32) -> f64;
            }
            Offers {
                of(&View, Vec<usize>, Objective) -> Offers; candidates(&Offers) -> &[usize];
                destinations(&Offers) -> &[usize]; cost(&Offers, &[usize]) -> f64;
                choose(&Offers, Vec<usize>, usize, usize) -> Vec<usize>; best(&Offers, &[usize], usize) -> Vec<usize>;
                fill(&Offers, &mut Vec<usize>, usize); improve(&Offers, &mut [usize], usize) -> usize;
            }
            Sample { of(Sample, &View, &mut Rng) -> Vec<usize> }
            View { up(&View) -> Vec<usize>; is_up(&View, usize) -> bool }
        }
        enums! {
            Metric { Delay, Load, Bandwidth }
            Objective { Sum, Worst }
            Sample { All, Random(usize), Biased { drawn: usize, kept: usize, radius: usize } }
        }
        constants! { UNREACHABLE: f64; Closest: Closest; FullMesh: FullMesh; Random: Random; Regular: Regular; }
        implements! {
            Coverage: Copy + Debug + PartialEq + Policy + Send + Sync;
            Explanation, Reason: Clone + Debug + PartialEq + Send + Serialize + Sync;
            Graph: Clone + Debug + Default + PartialEq + Send + Sync;
            Metric, Objective, Sample: Copy + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync;
            Offers: Clone + Debug + Send + Sync;
            BestResponse: Clone + Debug + Default + PartialEq + Policy + Send + Sync;
            Closest, FullMesh, Random, Regular: Copy + Debug + Eq + Policy + Send + Sync;
            VariableDegree: Clone + Debug + PartialEq + Policy + Send + Sync;
        }
    }

    fn generic_1<A1: IntoIterator<Item = (usize, f64)>>() {
        methods! { Graph { set(&mut Graph, usize, A1) } }
    }

    fn generic_2<This: Policy>() {
        methods! { This as Policy { choose(&This, &View, &mut Rng) -> Vec<usize> } }
    }

    struct UserPolicy<This>(This);
    impl<This: Policy> Policy for UserPolicy<This>
    where
        Self: Debug + Send + Sync,
    {
        fn choose(&self, _: &View<'_>, _: &mut Rng) -> Vec<usize> {
            value()
        }
    }
}

mod raft {
    use rumormill_protocols::raft::{
        Body, CONFIRMS_MAX, Change, Command, Config, Entry, Flaw, Indication, Journal, MEMBERS_MAX, Mark, Member,
        Message, Payload, Raft, Refusal, Request, Role, Timer, journal,
    };

    use rumormill_core::{Launch, PeerId, Protocol, Stacks};
    use rumormill_protocols::{raft::journal::Kept, raft::journal::Line};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, fmt::Display, hash::Hash, time::Duration};

    fn items() {
        literals! {
            Config {
                timeout: Duration, beat_every: Duration, window: usize, batch_bytes: usize, uncommitted_max: u64,
                flaw: Option<Flaw>,
            }
            Mark { index: u64, term: u64, members: Vec<Member> }
            Member { peer: PeerId, incarnation: u32 }
        }
        methods! {
            Config { new(Duration) -> Config }
            Journal {
                raft(&Journal) -> &rumormill_protocols::Raft<Line>; kept(&Journal) -> &Kept;
                hash_at(&Journal, u64) -> Option<u64>;
            }
            Mark { is_sound(&Mark) -> bool }
            Change { member(Change) -> Member }
            Role { name(Role) -> &'static str }
        }
        variants! {
            Flaw { ForgetsVotes, CountsOldTerms, ReusesIncarnations }
            Refusal { NotLeader, Busy, TooLong, ChangeUnderWay, NothingToDo, Members, NoAnswer }
        }
        constants! { CONFIRMS_MAX: usize; MEMBERS_MAX: usize; }
        enums! {
            Change { Add(Member), Remove(Member) }
            Role { Learner, Follower, Candidate, Leader }
            Timer { Patience, Beat(u64) }
        }
        implements! {
            Config: Clone + Debug + Default + Send + Sync; Flaw, Change: Copy + Debug + Eq + Send + Sync;
            Journal: Clone + Debug + Launch + Protocol + Send + Serialize +
                Stacks<rumormill_protocols::Raft<Line>> + Sync;
            Mark: Clone + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync;
            Member: Copy + Debug + DeserializeOwned + Display + Hash + Ord + Send + Serialize + Sync;
            Refusal: Copy + Eq + Send + Sync + std::error::Error;
            Role, Timer: Copy + Debug + Eq + Send + Serialize + Sync;
        }
    }

    fn generic_1<C>() {
        enums! {
            Body<C> {
                Hello, Ask { beforehand: bool, handed_over: bool, last_index: u64, last_term: u64 },
                Vote { beforehand: bool, granted: bool },
                Append { round: u64, prev_index: u64, prev_term: u64, commit: u64, entries: Vec<Entry<C>> },
                Appended { round: u64, index: u64 },
                Missing { round: u64, prev_index: u64, hint_index: u64, hint_term: u64 }, TakeOver,
            }
            Payload<C> { Nothing, Command(C), Members(Vec<Member>) }
            Indication<C> {
                Committed { index: u64, command: C }, Members { index: u64, members: Vec<Member> },
                LeaderIs { member: Option<Member>, term: u64 }, NotLeader { leader: Option<PeerId>, command: C },
                Refused { why: Refusal, command: C }, Unchanged { why: Refusal, change: Change },
                Confirmed { id: u64, index: u64 }, Unconfirmed { id: u64, leader: Option<PeerId> },
                Knocks { member: Member }, NeedsSnapshot { member: Member },
                Misbehaved { peer: PeerId, why: &'static str },
            }
            Request<C> {
                Found { members: Vec<PeerId> }, Propose(C), Change(Change), Compact { upto: u64 }, Installed(Mark),
                Confirm { id: u64 }, Campaign, HandOver { to: PeerId }, StartOver,
            }
        }
        literals! {
            Entry<C> { term: u64, payload: Payload<C> }
            Message<C> { incarnation: u32, term: u64, body: Body<C> }
        }
    }
}

mod raft_journal {
    use rumormill_protocols::raft::journal::{
        Config, Indication, Journal, Kept, Line, Message, Request, TARGET, Timer, Written,
    };

    use rumormill_core::{PeerId, Wire};
    use rumormill_protocols::{raft::Mark, raft::Member};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, hash::Hash, sync::Arc, time::Duration};

    fn items() {
        literals! {
            Config {
                raft: rumormill_protocols::raft::Config, founders: u32, shares: Arc<[u64]>, total: u64,
                create_every: Duration, compact_every: u64,
            }
            Line { author: u32, number: u32 }
        }
        fields! { Kept { index: u64, lines: u64, hash: u64 } }
        methods! { Kept { write(&mut Kept, u64, Line); has(&Kept, Line) -> bool; missing(&Kept, u32, u32) -> _ } }
        enums! {
            Message {
                Raft(rumormill_protocols::raft::Message<Line>), Lines(Vec<Line>), Snapshot { mark: Mark, kept: Kept },
            }
            Timer { Raft(rumormill_protocols::raft::Timer), Create, Again }
            Request { Found, Campaign, HandOver(u32), Remove(u32), Read(u64) }
            Indication {
                Committed { index: u64, line: Line }, Elected { term: u64 },
                Members { index: u64, members: Vec<Member> }, Read { id: u64, index: u64, lines: u64 },
                Unread { id: u64 }, Misbehaved { peer: PeerId, why: &'static str },
            }
        }
        constants! { TARGET: &str; }
        implements! {
            Config: Clone + Debug + Send + Sync;
            Kept, Written: Clone + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync;
            Line: Copy + Debug + DeserializeOwned + Hash + Ord + Send + Serialize + Sync;
            Message: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync + Wire;
            Timer: Copy + Debug + Eq + Send + Serialize + Sync; Request: Copy + Debug + Eq + Send + Sync;
            Indication: Clone + Debug + Eq + Send + Sync;
        }
    }

    fn generic_1<A1: Fn(u32) -> u32>() {
        methods! { Kept { is_sound(&Kept, A1) -> bool } }
    }
}

mod ring {
    use rumormill_protocols::ring::{
        BITS, Config, Errand, Id, IdError, Indication, Lookup, Message, Next, Node, Overlay, PLACES_MAX, Phase,
        Request, Ring, Routing, Step, TARGET, Timer, chord, kademlia,
    };

    use rumormill_core::{Instant, Launch, PeerId, Protocol, Rng, Wire};
    use rumormill_protocols::{
        ring::chord::Fan, ring::chord::Fingers, ring::chord::Surroundings, ring::chord::Walk, ring::kademlia::Buckets,
        ring::kademlia::Search, ring::kademlia::Settings,
    };
    use serde::{Serialize, de::DeserializeOwned};
    use std::{collections::BTreeMap, fmt::Debug, fmt::Display, hash::Hash, str::FromStr, time::Duration};

    fn items() {
        fields! {
            Config {
                overlay: Overlay, routing: Routing, successors: usize, proximity: usize, paths: usize,
                kademlia: Settings, founders: u32, founding: Instant, join_every: Duration, stabilize_every: Duration,
                refresh: usize, timeout: Duration, tries: u32, doubt: bool, load_after: Duration, think: Duration,
            }
        }
        methods! {
            Config { places(&Config, u32) -> usize; lookups(&Config, u32) -> u32 }
            Id {
                of(&[u8]) -> Id; random(&mut Rng) -> Id; from_bytes([u8; 32]) -> Id; to_bytes(Id) -> [u8; 32];
                is_an_authors(Id) -> bool; distance(Id, Id) -> Id; plus_power(Id, u32) -> Id; xor(Id, Id) -> Id;
                low_bits(Id, u32) -> Id; is_between(Id, Id, Id) -> bool; power(Id) -> Option<u32>;
            }
            Lookup {
                key(&Lookup) -> Id; hops(&Lookup) -> u32; timeouts(&Lookup) -> u32; begin(&mut Lookup) -> Next;
                hear(&mut Lookup, Node, u16, Step) -> Next; give_up(&mut Lookup, Node) -> Next;
            }
            Step { nodes(&Step) -> &[Node]; into_nodes(Step) -> Vec<Node> }
            Node { new(PeerId, u16) -> Node; id(Node) -> Id; peer(Node) -> PeerId; place(Node) -> u16 }
            Ring {
                phase(&Ring) -> Phase; surroundings(&Ring) -> &Surroundings; places(&Ring) -> _;
                owns(&Ring, Id) -> bool; fingers(&Ring) -> &Fingers; buckets(&Ring) -> &Buckets;
                found(&Ring) -> &BTreeMap<Id, Node>; node(&Ring) -> Node;
            }
        }
        enums! {
            Overlay { Chord, Kademlia }
            Routing { Iterative, Recursive }
            Lookup { Chord(Walk), Chords(Fan), Kademlia(Search) }
            Next { Ask(_), Done { before: Option<Node>, owners: Vec<Node> }, Failed }
            Message {
                Ask { ticket: u64, place: u16 }, Tell { ticket: u64, predecessor: Option<Node>, successors: Vec<Node> },
                Before { place: u16, to: u16 }, Find { ticket: u64, key: Id },
                Found { ticket: u64, place: u16, step: Step },
                Leaving { place: u16, predecessor: Option<Node>, successors: Vec<Node> }, Ping { ticket: u64 },
                Pong { ticket: u64 }, Relay { ticket: u64, errand: Errand },
                Arrived { errand: Errand, owners: Vec<Node> },
            }
            Step { Owners(Vec<Node>), Nearer(Vec<Node>) }
            Indication {
                Joined, Left, Moved, Found { key: Id, owners: Vec<Node>, hops: u32, timeouts: u32, took: Duration },
                NotFound { key: Id }, Misbehaved { peer: PeerId, why: &'static str },
            }
            Request { Lookup(Id), Stabilize, Leave, Join }
            Phase { Away, Joining, Member }
            Timer { Stabilize, Late(u64), Join, Think, Overdue(u64) }
        }
        constants! { PLACES_MAX: u64; BITS: u32; IdError: IdError; TARGET: &str; }
        literals! { Errand { origin: PeerId, number: u64, key: Id, hops: u32, timeouts: u32 } }
        implements! {
            Config: Clone + Debug + Send + Sync; Overlay, Routing: Copy + Debug + Eq + Send + Sync;
            Id: Copy + Debug + Default + DeserializeOwned + Display + FromStr + Hash + Ord + Send + Serialize + Sync;
            IdError: Copy + Eq + Send + Sync + std::error::Error; Lookup: Clone + Debug + Send + Serialize + Sync;
            Next, Indication, Request: Clone + Debug + Eq + Send + Sync;
            Errand: Copy + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Message: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync + Wire;
            Step: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Node: Copy + Debug + DeserializeOwned + Hash + Ord + Send + Serialize + Sync;
            Ring: Clone + Debug + Launch + Protocol + Send + Serialize + Sync;
            Phase: Copy + Debug + Default + Eq + Send + Serialize + Sync;
            Timer: Clone + Debug + Eq + Send + Serialize + Sync;
        }
    }
}

mod ring_chord {
    use rumormill_protocols::ring::chord::{
        Fan, Finger, Fingers, Rectified, SUCCESSORS_MAX, Surroundings, Walk, first_power,
    };

    use rumormill_core::PeerId;
    use rumormill_protocols::{ring::Id, ring::Next, ring::Node, ring::Step};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, time::Duration};

    fn items() {
        methods! {
            Fan {
                key(&Fan) -> Id; hops(&Fan) -> u32; timeouts(&Fan) -> u32; begin(&mut Fan) -> Next;
                hear(&mut Fan, Node, u16, Step) -> Next; give_up(&mut Fan, Node) -> Next;
            }
            Fingers {
                nodes(&Fingers) -> _; get(&Fingers, u32) -> Option<Finger>; set(&mut Fingers, u32, Node);
                offer(&mut Fingers, u32, Node, Duration); forget(&mut Fingers, PeerId); begin_at(&mut Fingers, u32);
            }
            Surroundings {
                alone(Node, usize) -> Surroundings; me(&Surroundings) -> Node; successors(&Surroundings) -> &[Node];
                first(&Surroundings) -> Option<Node>; predecessor(&Surroundings) -> Option<Node>;
                owns(&Surroundings, Id) -> bool; join(&mut Surroundings, Node, &[Node]) -> bool;
                hear(&mut Surroundings, Node, &[Node]); hear_and_doubt(&mut Surroundings, Node, &[Node]) -> _;
                is_better(&Surroundings, Node) -> bool; forget(&mut Surroundings, Node);
                forget_peer(&mut Surroundings, PeerId); rectify(&mut Surroundings, Node) -> Rectified;
            }
            Walk {
                key(&Walk) -> Id; hops(&Walk) -> u32; timeouts(&Walk) -> u32; ask_next(&mut Walk) -> Next;
                hear(&mut Walk, Node, Step) -> Next; give_up(&mut Walk) -> Next;
            }
        }
        literals! { Finger { power: u16, round_trip_us: u32, node: Node } }
        functions! { first_power(Id, Id) -> Option<u32>; }
        enums! { Rectified { Accepted, Ask(Node) } }
        constants! { SUCCESSORS_MAX: usize; }
        implements! {
            Fan, Walk: Clone + Debug + Send + Serialize + Sync; Finger: Copy + Debug + Eq + Send + Serialize + Sync;
            Fingers: Clone + Debug + Default + Send + Serialize + Sync; Rectified: Copy + Debug + Eq + Send + Sync;
            Surroundings: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
        }
    }

    fn generic_1<A1: IntoIterator<Item = Node>>() {
        methods! {
            Fan { of(Id, usize, A1) -> Fan }
            Walk { of(Id, Option<Node>, A1) -> Walk }
        }
    }
}

mod ring_kademlia {
    use rumormill_protocols::ring::kademlia::{BUCKET_MAX, Buckets, Search, Settings};

    use rumormill_core::PeerId;
    use rumormill_protocols::{ring::Id, ring::Next, ring::Node};
    use serde::Serialize;
    use std::fmt::Debug;

    fn items() {
        constants! { BUCKET_MAX: usize; }
        methods! {
            Buckets {
                hear(&mut Buckets, Node, Node, usize); forget(&mut Buckets, PeerId);
                nearest(&Buckets, Node, Id, usize) -> Vec<Node>; powers(&Buckets) -> _; nodes(&Buckets) -> _;
            }
            Search {
                key(&Search) -> Id; hops(&Search) -> u32; timeouts(&Search) -> u32; give_up(&mut Search, Node) -> Next;
                go_on(&mut Search) -> Next;
            }
        }
        literals! { Settings { bucket: usize, alpha: usize, paths: usize } }
        implements! {
            Buckets: Clone + Debug + Default + Send + Serialize + Sync; Search: Clone + Debug + Send + Serialize + Sync;
            Settings: Copy + Debug + Default + Eq + Send + Serialize + Sync;
        }
    }

    fn generic_1<A1: IntoIterator<Item = Node>>() {
        methods! { Search { of(Id, A1, Option<Node>, Settings) -> Search; hear(&mut Search, Node, A1) -> Next } }
    }
}

mod router {
    use rumormill_protocols::router::{
        Account, Indication, NAME_MAX, Neighbor, Request, Router, STREAMS_MAX, StreamId, WINDOW, WRITE_MAX, Worth,
    };

    use rumormill_core::PeerId;
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, hash::Hash, time::Duration};

    fn items() {
        literals! {
            Account { node: PeerId, cost: Option<f64>, links: Vec<Worth> }
            StreamId { by: PeerId, number: u64 }
            Worth { to: PeerId, direct: f64, carries: u32, without: Option<f64>, instead: Option<(PeerId, f64)> }
            Neighbor { node: PeerId, delay: Option<Duration>, links: Vec<(PeerId, u32)> }
        }
        constants! { NAME_MAX: usize; WINDOW: u64; STREAMS_MAX: usize; WRITE_MAX: usize; }
        enums! {
            Indication {
                Overlay(rumormill_protocols::overlay::Indication), Wanted { stream: StreamId, service: String },
                Opened { stream: StreamId }, Refused { stream: StreamId, why: String },
                Room { stream: StreamId, upto: u64 }, Data { stream: StreamId, bytes: Vec<u8> },
                Ended { stream: StreamId }, Broken { stream: StreamId }, Mapped { call: u64, neighbors: Vec<Neighbor> },
                Explained { call: u64, account: Account }, Misbehaved { peer: PeerId, why: &'static str },
            }
            Request {
                Open { to: PeerId, number: u64, service: String }, Accept(StreamId), Refuse(StreamId, String),
                Write(StreamId, Vec<u8>), Read(StreamId, u64), Finish(StreamId), Reset(StreamId), Map { call: u64 },
                Explain { node: PeerId, call: u64 },
            }
        }
        implements! {
            Account, Worth: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync;
            StreamId: Copy + Debug + DeserializeOwned + Hash + Ord + Send + Serialize + Sync;
            Indication: Clone + Debug + PartialEq + Send + Sync; Request, Neighbor: Clone + Debug + Eq + Send + Sync;
        }
    }
}
