//! The public API of `rumormill_protocols` at fd13aca: store, tracker.

mod store {
    use rumormill_protocols::store::{
        Ack, Answered, Application, Ask, Call, CallId, Calls, Change, Changed, Config, Content, Decree, End, Ended,
        Entry, Errand, Executed, Exercise, Failure, Flaw, FrontEnd, Gossip, Head, Indication, Load, MAX_MESSAGE_BYTES,
        MAX_OPERATION_BYTES, MAX_SLOTS, MAX_TOKEN_BYTES, Message, Minutes, Op, OpOf, Operation, Order, Ordered, Packed,
        PartError, Piece, Place, Record, Refusal, Replica, Replicas, Replies, Reply, Request, Roam, Role, Round, Seal,
        Service, SessionId, Slot, Stamp, Status, Store, Timer, Timestamp, Token, TokenError, Trail, Verb, apps,
        council,
    };

    use rumormill_check::{history::Kind, history::OperationId};
    use rumormill_core::{Instant, ParameterError, Parameters, PeerId, Rng, Seat};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{
        collections::BTreeSet, fmt::Debug, fmt::Display, hash::Hash, ops::Range, str::FromStr, sync::Arc,
        time::Duration,
    };

    use crate::value;

    fn items() {
        methods! {
            Changed {
                part(&mut Changed, &[u8]); len(&Changed) -> usize; is_empty(&Changed) -> bool;
                take(&mut Changed) -> BTreeSet<Vec<u8>>;
            }
            Config { from_parameters(&Parameters) -> Result<Config, ParameterError> }
            Load { immediate_keys(&Load) -> Range<u32> }
            Change { parse(&str) -> Option<Vec<Change>> }
            Timestamp {
                new() -> Timestamp; is_empty(&Timestamp) -> bool; len(&Timestamp) -> usize;
                get(&Timestamp, Slot) -> u64; set(&mut Timestamp, Slot, u64); raise(&mut Timestamp, Slot, u64);
                merge(&mut Timestamp, &Timestamp); meet(&Timestamp, &Timestamp) -> Timestamp;
                covers(&Timestamp, &Timestamp) -> bool; parts(&Timestamp) -> _;
            }
            Token { into_seen(Token) -> Option<Box<Token>> }
            Executed { updates(&Executed) -> &[Stamp] }
            Trail { steps(&Trail) -> &[Executed] }
        }
        literals! {
            PartError { why: String }
            CallId { session: SessionId, number: u64 }
            SessionId { 0: u128 }
            Stamp { time: u64, call: CallId }
            Config {
                replicas: u32, front_ends: u32, spares: u32, founding: Instant, gossip_every: Duration,
                gossip_after: usize, checkpoint_after: u64, delta: Duration, ack: Ack,
                council: rumormill_protocols::raft::Config, lease: Option<Duration>, retry_after: Duration,
                overload: f64, load: Option<Load>, flaw: Option<Flaw>,
            }
            Load {
                clients: u32, calls: u32, updates: f64, forced: f64, immediate: f64, keys: u32, think: Duration,
                roam_after: u32, changes: Vec<Change>,
            }
            Round { term: u64, number: u64 }
            Change { at: Duration, verb: Verb, peerid: u32 }
            Ended { slot: Slot, last: u64, nth: u64 }
            Status {
                role: Role, replica_timestamp: Timestamp, value_timestamp: Timestamp, log: u64, calls: u64,
                waiting: u64, gossip_sent: u64, gossip_received: u64, executed: u64, queries: u64, service: Service,
                members: Vec<PeerId>, version: u64, fenced: bool, out_of_touch: bool, stopped: bool,
                primary: Option<PeerId>,
            }
            Replicas { version: u64, members: Vec<PeerId> }
            Roam { client: u32, moves: u32, calls: u32, token: String }
            Head {
                value: Timestamp, executed: Timestamp, held: Timestamp, floor: u64, time: u64, seal: Seal,
                ended: Vec<Ended>, trail: Vec<Stamp>,
            }
            Slot { replica: PeerId, incarnation: u32 }
            Token { label: Timestamp, time: u64 }
        }
        enums! {
            Ack { Memory, Fsync, Replicas(u32) }
            Order { Causal, Forced, Immediate }
            Flaw {
                NoPrev, NoCallTable, AnswersReplicaTimestamp, DuplicateNotMerged, DeltaTooShort, ReusedIncarnation,
                CallersTime,
            }
            Verb { Add, Remove, Evict }
            Errand { Status, Switch(Service), Gossip, Add(PeerId), Remove(PeerId), Evict(PeerId) }
            Role { Replica, FrontEnd }
            Refusal {
                Late, Early, Offline, Overloaded, Fenced, NotPrimary(Option<PeerId>), Lost(Slot, u64), Unknown,
                Past(u64), Missing(PeerId), LastMember, Large,
            }
            Service { Online, Offline, Overloaded }
            Place { Head, Parts(Option<Vec<u8>>), Calls(Option<SessionId>), Records(u64), End }
            Executed { Call(Stamp), State(Vec<Stamp>) }
            Timer { Replica(_), FrontEnd(_) }
        }
        functions! { SessionId(u128) -> SessionId; council(Duration) -> rumormill_protocols::raft::Config; }
        constants! {
            Flaw::ALL: [(Flaw, &'static str); 7]; MAX_MESSAGE_BYTES: usize; MAX_OPERATION_BYTES: usize;
            MAX_SLOTS: usize; Slot::FORCED: Slot; Slot::ENDED: Slot; MAX_TOKEN_BYTES: usize;
        }
        variants! {
            Failure { Busy, Unknown, Silent(PeerId), Refused(Refusal), Large, Full }
            TokenError { Long { bytes: usize }, Prefix, Damaged }
        }
        implements! {
            Changed: Clone + Debug + Default + PartialEq + Send + Serialize + Sync;
            PartError, TokenError: Clone + Eq + Send + Sync + std::error::Error;
            Ack, Role, Service: Copy + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync;
            CallId, SessionId, Stamp, Slot: Copy + Debug + DeserializeOwned + Hash + Ord + Send + Serialize + Sync;
            Order, Round: Copy + Debug + Default + DeserializeOwned + Hash + Ord + Send + Serialize + Sync;
            Config: Clone + Debug + Send + Sync; Flaw: Copy + Debug + Eq + Hash + Send + Sync;
            Load: Clone + Debug + PartialEq + Send + Sync; Change, Verb: Copy + Debug + Eq + Send + Serialize + Sync;
            Ended, Errand: Copy + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Status: Clone + Debug + Default + DeserializeOwned + PartialEq + Send + Serialize + Sync;
            Refusal, Failure: Copy + DeserializeOwned + Eq + Send + Serialize + Sync + std::error::Error;
            Replicas, Seal, Head, Place: Clone + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync;
            Roam, Executed: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Timestamp: Clone + Debug + Default + DeserializeOwned + Eq + Hash + PartialOrd + Send + Serialize + Sync;
            Token: Clone + Debug + Default + DeserializeOwned + Display + Eq + FromStr + Send + Serialize + Sync;
            Trail: Clone + Debug + Default + Send + Serialize + Sync;
            Timer: Clone + Debug + Eq + Send + Serialize + Sync;
        }
    }

    fn generic_1<This: Application>() {
        aliases! {
            This::Update = <This as Application>::Update; This::Query = <This as Application>::Query;
            This::Answer = <This as Application>::Answer;
        }
        methods! {
            This as Application {
                update(&mut This, Stamp, &This::Update, &mut Changed) -> This::Answer;
                query(&This, &This::Query) -> This::Answer; settle(&mut This, u64, &mut Changed);
                part(&This, &[u8]) -> Option<Vec<u8>>; next_part(&This, Option<&[u8]>) -> Option<Vec<u8>>;
                restore(&mut This, &[u8], &[u8]) -> Result<(), PartError>;
                name_of_update(&This::Update) -> &'static str; name_of_query(&This::Query) -> &'static str;
                digest(&This) -> u64;
            }
        }
    }

    fn generic_2<K: AsRef<[u8]>, A1: FnOnce() -> K>() {
        methods! { Changed { part_with<K>(&mut Changed, A1) } }
    }

    fn generic_3<T, A1: FnOnce(&mut Changed) -> T>() {
        methods! { Changed { under<T>(&mut Changed, u8, A1) -> T } }
    }

    fn generic_4<This: Exercise>() {
        methods! {
            This as Exercise {
                draw(&mut Rng, SessionId, u64, f64, Range<u32>) -> Op<This::Update, This::Query>;
                survey(Range<u32>) -> Vec<This::Query>;
                recorded(&Op<This::Update, This::Query>, Option<&This::Answer>) -> Vec<Kind>;
                parse(&str) -> Option<Op<This::Update, This::Query>>;
            }
        }
    }

    fn generic_5<U, Q>() {
        enums! { Op<U, Q> { Update(U), Query(Q) } }
    }

    fn generic_6<A: Application>() {
        aliases! { OpOf<A> = Op<<A as Application>::Update, <A as Application>::Query>; }
    }

    fn generic_7<A: Application>() {
        enums! {
            Decree<A> { Forced(Box<Ordered<A>>), Round(Box<Minutes<A>>), Over(Round), Admit(PeerId) }
            Message<A> {
                Calls(Calls<A>), Replies(Replies<A>), Manage { ticket: u64, errand: Errand },
                Told { ticket: u64, result: Result<(), Refusal>, status: Box<Status> },
                Council(Box<rumormill_protocols::raft::Message<Decree<A>>>), Stop(Round),
                Stopped { round: Round, line: Slot, held: Timestamp, time: u64 },
                Alive { at: Instant, is_answer: bool }, Dismissed { version: u64 }, Behind, Gossip(Box<Gossip<A>>),
                Pull { have: Timestamp }, WantPiece { from: Slot, snapshot: u64, place: Place }, Piece(Piece<A>),
                Roam(Roam), Arrived { client: u32, moves: u32 },
            }
            Indication<A> {
                Answers(Vec<Answered<A>>), Switched(Service), Changed { errand: Errand, result: Result<(), Refusal> },
                Status(Box<Status>), Told { ticket: u64, result: Result<(), Refusal>, status: Box<Status> },
                Misbehaved { peer: PeerId, why: &'static str },
            }
            Request<A> {
                Calls(Vec<Ask<A>>), Close(SessionId), Switch(Service), Gossip, Change(Errand), Status,
                Manage { ticket: u64, replica: PeerId, errand: Errand },
            }
            Content<A> {
                Head(Box<Head>), Parts(Vec<(Vec<u8>, Vec<u8>)>), Calls(Vec<(SessionId, Vec<u8>)>),
                Records(Vec<Arc<Packed<A>>>),
            }
            Store<A> { Replica(Box<Replica<A>>), FrontEnd(Box<FrontEnd<A>>) }
        }
        methods! {
            Decree<A> { time(&Decree<A>) -> Option<u64> }
            Entry<A> { is_of_client(&Entry<A>) -> bool }
            FrontEnd<A> { journal(&FrontEnd<A>) -> &[Entry<A>] }
            Record<A> { ts(&Record<A>) -> Timestamp }
            Packed<A> { new(Record<A>) -> Packed<A>; encoded_len(&Packed<A>) -> usize }
            Replica<A> {
                value(&Replica<A>) -> &A; value_timestamp(&Replica<A>) -> &Timestamp;
                replica_timestamp(&Replica<A>) -> &Timestamp; log_len(&Replica<A>) -> usize;
                sessions(&Replica<A>) -> usize; service(&Replica<A>) -> Service; is_member(&Replica<A>) -> bool;
                executed(&Replica<A>) -> &[Executed]; is_recovering(&Replica<A>) -> bool;
            }
            Store<A> { new(&Config, Seat) -> Store<A> }
        }
        literals! {
            Minutes<A> {
                round: Round, held: Timestamp, time: u64, updates: Vec<Ordered<A>>, ended: Vec<Slot>,
                dismissed: Option<PeerId>,
            }
            Ordered<A> { call: CallId, prev: Timestamp, time: u64, update: A::Update }
            End<A> { returned: Instant, label: Timestamp, result: Result<Option<A::Answer>, Failure> }
            Entry<A> {
                operation: OperationId, call: CallId, order: Order, op: Op<A::Update, A::Query>, invoked: Instant,
                end: Option<End<A>>,
            }
            Call<A> { id: CallId, label: u32, time: u64, order: Order, wait: bool, op: Op<A::Update, A::Query> }
            Calls<A> { labels: Vec<Timestamp>, calls: Vec<Call<A>>, finished: Vec<CallId>, knows: u64 }
            Gossip<A> {
                from: Slot, upto: Timestamp, since: Timestamp, held: Timestamp, value: Timestamp, floor: u64, time: u64,
                answer: bool, records: Vec<Arc<Packed<A>>>, finished: Vec<CallId>,
            }
            Record<A> { prev: Timestamp, slot: Slot, number: u64, stamp: Stamp, order: Order, update: A::Update }
            Replies<A> {
                labels: Vec<Timestamp>, replies: Vec<Reply<A>>, time: u64, replicas: Option<Replicas>,
                ended: Vec<Ended>,
            }
            Reply<A> { id: CallId, update: bool, label: u32, result: Result<Option<A::Answer>, Refusal> }
            Answered<A> { ticket: u64, session: SessionId, result: Result<Option<A::Answer>, Failure>, token: Token }
            Ask<A> {
                ticket: u64, session: SessionId, seen: Option<Box<Token>>, order: Order, wait: bool,
                op: Op<A::Update, A::Query>, patience: Duration,
            }
            Piece<A> { snapshot: u64, place: Place, next: Place, content: Content<A> }
        }
    }

    struct UserApplication<This>(This);
    impl<This: Application> Application for UserApplication<This>
    where
        Self: Clone + Default + Debug + Serialize + Send + Sync + 'static,
    {
        type Update = This::Update;
        type Query = This::Query;
        type Answer = This::Answer;
        fn update(&mut self, _: Stamp, _: &Self::Update, _: &mut Changed) -> Self::Answer {
            value()
        }
        fn query(&self, _: &Self::Query) -> Self::Answer {
            value()
        }
        fn settle(&mut self, _: u64, _: &mut Changed) {}
        fn part(&self, _: &[u8]) -> Option<Vec<u8>> {
            value()
        }
        fn next_part(&self, _: Option<&[u8]>) -> Option<Vec<u8>> {
            value()
        }
        fn restore(&mut self, _: &[u8], _: &[u8]) -> Result<(), PartError> {
            value()
        }
    }

    struct UserExercise<This>(This);
    impl<This: Exercise> Exercise for UserExercise<This>
    where
        Self: Application,
    {
        fn draw(_: &mut Rng, _: SessionId, _: u64, _: f64, _: Range<u32>) -> Op<Self::Update, Self::Query> {
            value()
        }
        fn survey(_: Range<u32>) -> Vec<Self::Query> {
            value()
        }
        fn recorded(_: &Op<Self::Update, Self::Query>, _: Option<&Self::Answer>) -> Vec<Kind> {
            value()
        }
        fn parse(_: &str) -> Option<Op<Self::Update, Self::Query>> {
            value()
        }
    }
}

mod store_apps {
    use rumormill_protocols::store::apps::{Bundle, Bytes, KeyValue, Ratings, bundle, kv, ratings, text};

    use rumormill_protocols::{store::Application, store::Exercise};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, fmt::Display, hash::Hash, ops::Deref};

    fn items() {
        literals! { Bundle { kv: KeyValue, ratings: Ratings } }
        methods! { Bytes { new() -> Bytes } }
        implements! {
            Bundle, KeyValue, Ratings: Application + Clone + Debug + Default + Exercise + Send + Serialize + Sync;
            Bytes: Clone + Debug + Default + Deref + DeserializeOwned + Display + Hash + Ord + Send + Serialize + Sync;
        }
    }
}

mod store_apps_bundle {
    use rumormill_protocols::store::apps::bundle::{Answer, Bundle, Query, Update};

    use serde::{Serialize, de::DeserializeOwned};
    use std::fmt::Debug;

    fn items() {
        enums! {
            Update {
                Kv(rumormill_protocols::store::apps::kv::Update),
                Ratings(rumormill_protocols::store::apps::ratings::Update),
            }
            Query {
                Kv(rumormill_protocols::store::apps::kv::Query),
                Ratings(rumormill_protocols::store::apps::ratings::Query),
            }
            Answer {
                Kv(rumormill_protocols::store::apps::kv::Answer),
                Ratings(rumormill_protocols::store::apps::ratings::Answer),
            }
        }
        implements! { Update, Query, Answer: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync; }
    }
}

mod store_apps_kv {
    use rumormill_protocols::store::apps::kv::{Answer, Error, KeyValue, Kind, MAX_SCAN, Pairs, Query, Update};

    use rumormill_protocols::store::apps::Bytes;
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, fmt::Display, hash::Hash, ops::Deref};

    fn items() {
        variants! {
            Answer {
                Ok, Number(i64), Value(Option<Bytes>), Values(Vec<Option<Bytes>>), Fields(Vec<(Bytes, Bytes)>),
                Members(Vec<Bytes>), Kind(Kind), Page { cursor: u64, keys: Vec<Bytes> }, Error(Error),
            }
            Error { WrongType, NotAnInteger, FieldNotAnInteger, Overflow }
            Query {
                Get(Bytes), GetMany(Vec<Bytes>), Exists(Vec<Bytes>), Kind(Bytes), HashGet { key: Bytes, field: Bytes },
                HashAll(Bytes), HashLen(Bytes), Members(Bytes), IsMember { key: Bytes, member: Bytes },
                MemberCount(Bytes), Scan { cursor: u64, pattern: Option<Bytes>, count: u32, kind: Option<Kind> }, Size,
            }
            Update {
                Set(Pairs), Delete(Vec<Bytes>), Add { key: Bytes, by: i64 },
                HashSet { key: Bytes, fields: Vec<(Bytes, Bytes)> }, HashDelete { key: Bytes, fields: Vec<Bytes> },
                HashAdd { key: Bytes, field: Bytes, by: i64 }, SetAdd { key: Bytes, members: Vec<Bytes> },
                SetRemove { key: Bytes, members: Vec<Bytes> },
            }
        }
        enums! { Kind { None, String, Hash, Set } }
        methods! { Kind { name(Kind) -> &'static str } }
        constants! { MAX_SCAN: u32; }
        implements! {
            Answer, Query, Update: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Error: Copy + DeserializeOwned + Eq + Send + Serialize + Sync + std::error::Error;
            Kind: Copy + Debug + Default + DeserializeOwned + Hash + Ord + Send + Serialize + Sync;
            Pairs: Clone + Debug + Deref + DeserializeOwned + Eq + Send + Serialize + Sync;
        }
    }
}

mod store_apps_ratings {
    use rumormill_protocols::store::apps::ratings::{
        Answer, Average, Counts, MAX_FOUND, MAX_TITLES, Movie, MovieId, Query, Ratings, Row, Score, ScoreError, Update,
        UserId, rows,
    };

    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, fmt::Display, hash::Hash, str::FromStr};

    fn items() {
        variants! {
            Answer {
                Imported { movies: u32, ratings: u32 }, Rated { before: Option<Score> },
                Deleted { before: Option<Score> }, UnknownMovie, Movies { found: Vec<(Movie, Average)>, total: u32 },
                Rating(Option<Score>), Average(Average), Titles(Vec<String>), Counts(Counts),
            }
            Query {
                Find(String), Movie(MovieId), View { user: UserId, movie: MovieId }, Average(MovieId),
                Titles { prefix: String, most: u32 }, Counts,
            }
            Update {
                Import { movies: Vec<Movie>, ratings: Vec<Row> }, Rate { user: UserId, movie: MovieId, score: Score },
                Delete { user: UserId, movie: MovieId },
            }
        }
        literals! {
            Average { sum: u64, count: u64 }
            Counts { movies: u64, rated: u64, ratings: u64 }
            Movie { id: MovieId, title: String, year: Option<u16>, genres: Vec<String> }
            MovieId { 0: u32 }
            Row { user: UserId, movie: MovieId, score: Score, time: u64 }
            UserId { 0: u64 }
        }
        methods! {
            Average { hundredths(Average) -> Option<u64>; stars(Average) -> Option<f64> }
            Score { new(f64) -> Option<Score>; hundredths(Score) -> u16; stars(Score) -> f64 }
        }
        functions! { MovieId(u32) -> MovieId; UserId(u64) -> UserId; }
        constants! { Score::MAX: Score; ScoreError: ScoreError; MAX_FOUND: usize; MAX_TITLES: usize; }
        implements! {
            Answer, Query, Update: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Average: Copy + Debug + Default + DeserializeOwned + Display + Eq + Send + Serialize + Sync;
            Counts: Copy + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync;
            Movie: Clone + Debug + DeserializeOwned + Display + Ord + Send + Serialize + Sync;
            MovieId, UserId: Copy + Debug + Default + DeserializeOwned + Hash + Ord + Send + Serialize + Sync;
            Row: Copy + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Score: Copy + Debug + Default + DeserializeOwned + Display + FromStr + Hash + Ord + Send + Serialize + Sync;
            ScoreError: Copy + Eq + Send + Sync + std::error::Error;
        }
    }
}

mod store_apps_ratings_rows {
    use rumormill_protocols::store::apps::ratings::rows::{MAX_IMPORT_BYTES, imports, title_and_year};

    use rumormill_protocols::{store::apps::ratings::Movie, store::apps::ratings::Row};

    fn items() {
        constants! { MAX_IMPORT_BYTES: usize; }
        functions! { imports(Vec<Movie>, Vec<Row>) -> _; title_and_year(&str) -> (&str, Option<u16>); }
    }
}

mod store_apps_text {
    use rumormill_protocols::store::apps::text::{TextError, key_value, movies, parse};

    use rumormill_protocols::{store::OpOf, store::apps::Bundle, store::apps::KeyValue, store::apps::Ratings};
    use std::{fmt::Debug, fmt::Display};

    fn items() {
        variants! { TextError { Empty, Command(String), Usage(&'static str) } }
        functions! {
            parse(&str) -> Result<OpOf<Bundle>, TextError>; key_value(&str) -> Result<OpOf<KeyValue>, TextError>;
            movies(&str) -> Result<OpOf<Ratings>, TextError>;
        }
        implements! { TextError: Clone + Eq + Send + Sync + std::error::Error; }
    }
}

mod tracker {
    use rumormill_protocols::tracker::{
        Announced, Config, Cost, Event, Gone, Happened, LINE_BYTES, Link, Member, NUMBERS, Node, PACKET_BYTES, PORT,
        Packet, Reason, Reply, Stamp, Standing, Tracker, fuzz_packet, overlay_lines,
    };

    use rumormill_core::Instant;
    use serde::{Serialize, de::DeserializeOwned};
    use std::{collections::BTreeMap, fmt::Debug, fmt::Display, hash::Hash, time::Duration};

    fn items() {
        literals! {
            Config {
                epoch: Duration, sweep_every: Duration, probe_timeout: Duration, probes: u32, remember: Duration,
                nodes_max: usize, told_max: Option<usize>,
            }
            Cost { 0: u64 }
            Link { source: Node, target: Node, cost: Cost }
            Stamp { hash: String, number: u16 }
            Reply { lines: Vec<Packet>, close: bool }
        }
        methods! {
            Config { silence(&Config) -> Duration }
            Cost { parse(&str) -> Option<Cost>; ms(Cost) -> f64 }
            Node {
                parse(&str) -> Option<Node>; host(&Node) -> &str; echo(&Node) -> Option<(&str, u16)>;
                as_str(&Node) -> &str;
            }
            Packet { parse(&str) -> Option<Packet> }
            Tracker {
                new(Config) -> Tracker; with(Tracker, Config) -> Tracker; resumed(Tracker, Instant) -> Tracker;
                members(&Tracker) -> &BTreeMap<Node, Member>; links(&Tracker) -> _;
                hear(&mut Tracker, &str, &str, Instant) -> Reply;
                add_overlay_node(&mut Tracker, Node, Instant) -> Reply;
                update_neighbors(&mut Tracker, Node, Vec<Link>, Option<Stamp>, Instant) -> Reply;
                mark_remove(&mut Tracker, &Node, Option<Node>, &str, Instant);
                periodic_rmv(&mut Tracker, Instant) -> Vec<Node>; suspects(&Tracker) -> Vec<Node>;
                probed(&mut Tracker, &Node, bool, Instant);
                gone(&Tracker) -> &BTreeMap<Node, rumormill_core::roll::Gone>; config(&Tracker) -> &Config;
            }
        }
        constants! { LINE_BYTES: usize; NUMBERS: u16; PACKET_BYTES: usize; PORT: u16; }
        functions! { Cost(u64) -> Cost; fuzz_packet(&[u8]); overlay_lines(Vec<Node>, Vec<Link>) -> Vec<Packet>; }
        enums! {
            Packet {
                Register(Node), Update { source: Node, links: Vec<Link>, stamp: Option<Stamp> },
                Remove { node: Node, by: Option<Node> }, TearDown, Overlay { nodes: Vec<Node>, links: Vec<Link> },
                Nodes { nodes: Vec<Node>, more: bool }, Links { links: Vec<Link>, more: bool }, Refused(Reason),
            }
            Reason { Syntax, Unknown, TooLong, Full }
        }
        fields! { Announced { links: Vec<(Node, Cost)> } }
        aliases! { Member = rumormill_core::roll::Member<Announced>; }
        implements! {
            Config: Copy + Debug + Default + Eq + Send + Sync;
            Cost: Copy + Debug + Default + DeserializeOwned + Display + Ord + Send + Serialize + Sync;
            Link: Clone + Debug + DeserializeOwned + Display + Eq + Send + Serialize + Sync;
            Node: Clone + Debug + DeserializeOwned + Display + Hash + Ord + Send + Serialize + Sync;
            Packet: Clone + Debug + Display + Eq + Send + Sync; Reason: Copy + Debug + Eq + Send + Sync;
            Stamp, Reply: Clone + Debug + Eq + Send + Sync;
            Announced: Clone + Debug + Default + DeserializeOwned + Send + Serialize + Sync;
            Tracker: Clone + Debug + DeserializeOwned + Send + Serialize + Sync;
        }
    }
}
