//! Additions to the public API of `rumormill_store_protocol` in release 6e0076a.

mod root {
    use rumormill_store_protocol::{
        Ack, AdminCommand, Answered, Application, Ask, BarrierId, BarrierResult, Call, CallId, Calls, Change, Changed,
        ClientCall, ClientMigration, Config, Content, Decree, End, Ended, Entry, Errand, Executed, ExecutionHistory,
        Exercise, Failure, Flaw, FrontEnd, Gossip, Head, HlcTimestamp, Indication, InjectedBug, Load, LogCommand,
        MAX_MESSAGE_BYTES, MAX_OPERATION_BYTES, MAX_SLOTS, MAX_TOKEN_BYTES, Message, Minutes, Op, OpOf, Operation,
        Order, Ordered, Packed, PartError, Piece, Place, Record, Refusal, Replica, Replicas, Replies, Reply, Request,
        RetiredIncarnation, Roam, Role, Round, Seal, Service, SessionId, Slot, SnapshotChunk, SnapshotMetadata, Stamp,
        Status, Store, Timer, Timestamp, Token, TokenError, Trail, Verb, Workload, apps, consensus_config, council,
        restored_disk,
    };

    use rumormill_core::{Launch, PeerId, Protocol, Stacks, Wire};
    use rumormill_raft_protocol::Raft;
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, ops::Deref, time::Duration};

    fn items() {
        functions! {
            consensus_config(Duration) -> rumormill_raft_protocol::Config;
            restored_disk(Vec<PeerId>, u64, Vec<(Vec<u8>, Vec<u8>)>) -> Vec<(Vec<u8>, Vec<u8>)>;
        }
        constants! { Slot::RETIRED: Slot; }
        implements! { Timestamp: FromIterator<(Slot, u64)>; }
    }

    fn generic_1<This: Application>() {
        let _: &'static [(&'static str, &'static str)] = <This as Application>::REQUESTS;
        methods! {
            This as Application {
                query_at(&This, u64, &This::Query) -> This::Answer; least_order(&This::Update) -> Order;
                digest_at(&This, u64) -> u64;
            }
        }
    }

    fn generic_2<U: Clone, Q: Clone>() {
        implements! { Op<U, Q>: Clone; }
    }

    fn generic_3<U: Debug, Q: Debug>() {
        implements! { Op<U, Q>: Debug; }
    }

    fn generic_4<U: PartialEq, Q: PartialEq>() {
        implements! { Op<U, Q>: PartialEq; }
    }

    fn generic_5<U: Eq, Q: Eq>() {
        implements! { Op<U, Q>: Eq; }
    }

    fn generic_6<U: Serialize, Q: Serialize>() {
        implements! { Op<U, Q>: Serialize; }
    }

    fn generic_7<T: Serialize + DeserializeOwned + Clone + Debug + PartialEq + Send + Sync + 'static>() {
        implements! { T: Operation; }
    }

    fn generic_8<A: Clone + Application>() {
        implements! {
            LogCommand<A>, FrontEnd<A>, BarrierResult<A>, Calls<A>, Gossip<A>, Message<A>, Replies<A>, Packed<A>,
                Replica<A>, Indication<A>, Request<A>, Content<A>, SnapshotChunk<A>, Store<A>: Clone;
        }
    }

    fn generic_9<A: Debug + Application>() {
        implements! {
            LogCommand<A>, FrontEnd<A>, BarrierResult<A>, Calls<A>, Gossip<A>, Message<A>, Replies<A>, Packed<A>,
                Replica<A>, Indication<A>, Request<A>, Content<A>, SnapshotChunk<A>, Store<A>: Debug;
        }
    }

    fn generic_10<A: PartialEq + Application>() {
        implements! { LogCommand<A>, BarrierResult<A>, Indication<A>: PartialEq; }
    }

    fn generic_11<A: Application>() {
        implements! {
            LogCommand<A>, End<A>, Entry<A>, FrontEnd<A>, BarrierResult<A>, Ordered<A>, Call<A>, Calls<A>, Gossip<A>,
                Record<A>, Replies<A>, Reply<A>, Replica<A>, Content<A>, SnapshotChunk<A>: Serialize;
            Message<A>: Serialize + Wire; Packed<A>: Deref + PartialEq + Serialize; Store<A>: Protocol + Serialize;
        }
        methods! {
            FrontEnd<A> { history(&FrontEnd<A>) -> &[Entry<A>] }
            Replica<A> {
                executed_set(&Replica<A>) -> Option<Timestamp>; has_executed(&Replica<A>, &Timestamp) -> bool;
                latest_time(&Replica<A>) -> u64;
            }
        }
        aliases! {
            <Packed<A> as Deref>::Target = Record<A>; <Store<A> as Protocol>::Config = Config;
            <Store<A> as Protocol>::Message = Message<A>; <Store<A> as Protocol>::Timer = Timer;
            <Store<A> as Protocol>::Request = Request<A>; <Store<A> as Protocol>::Indication = Indication<A>;
        }
        {
            fn check<T: Stacks<P>, P: Protocol>() {}
            check::<Store<A>, Raft<LogCommand<A>>>();
        }
    }

    fn generic_12<A: Clone + Application>()
    where
        A::Answer: Clone,
    {
        implements! { End<A>, Reply<A>, Answered<A>: Clone; }
    }

    fn generic_13<A: Debug + Application>()
    where
        A::Answer: Debug,
    {
        implements! { End<A>, Reply<A>, Answered<A>: Debug; }
    }

    fn generic_14<A: PartialEq + Application>()
    where
        A::Answer: PartialEq,
    {
        implements! { End<A>, Reply<A>, Answered<A>: PartialEq; }
    }

    fn generic_15<A: Clone + Application>()
    where
        A::Update: Clone,
        A::Query: Clone,
    {
        implements! { Entry<A>, Call<A>, ClientCall<A>: Clone; }
    }

    fn generic_16<A: Debug + Application>()
    where
        A::Update: Debug,
        A::Query: Debug,
    {
        implements! { Entry<A>, Call<A>, ClientCall<A>: Debug; }
    }

    fn generic_17<A: PartialEq + Application>()
    where
        A::Update: PartialEq,
        A::Query: PartialEq,
    {
        implements! { Entry<A>, Call<A>: PartialEq; }
    }

    fn generic_18<A: Clone + Application>()
    where
        A::Update: Clone,
    {
        implements! { Ordered<A>, Record<A>: Clone; }
    }

    fn generic_19<A: Debug + Application>()
    where
        A::Update: Debug,
    {
        implements! { Ordered<A>, Record<A>: Debug; }
    }

    fn generic_20<A: PartialEq + Application>()
    where
        A::Update: PartialEq,
    {
        implements! { Ordered<A>, Record<A>: PartialEq; }
    }

    fn generic_21<A: Workload>() {
        implements! { Store<A>: Launch; }
    }
}

mod apps {
    use rumormill_store_protocol::apps::{Bundle, Bytes, KeyValue, Ratings, bundle, kv, ratings, text};

    use rumormill_store_protocol::Workload;

    fn items() {
        implements! { Bundle, KeyValue, Ratings: Workload; }
    }
}

mod apps_bundle {
    use rumormill_store_protocol::apps::bundle::{Answer, Bundle, Query, Update};
}

mod apps_kv {
    use rumormill_store_protocol::apps::kv::{
        Answer, Deadline, Error, ExpireIf, KeyValue, Kind, MAX_SCAN, Pairs, Put, Query, Update,
    };

    use rumormill_core::Bytes;
    use rumormill_store_protocol::Op;
    use serde::{Serialize, de::DeserializeOwned};
    use std::fmt::Debug;

    fn items() {
        variants! {
            Answer { Each(Vec<Answer>) } Error { TooLarge }
            Query {
                HashGetMany { key: Bytes, fields: Vec<Bytes> }, HashExists { key: Bytes, field: Bytes },
                HashNames(Bytes), HashValues(Bytes),
                ScanCollection { key: Bytes, kind: Kind, cursor: u64, pattern: Option<Bytes>, count: u32 }, Keys(Bytes),
                TimeToLive(Bytes), Batch(Vec<Query>),
            }
            Update {
                Put(Box<Put>), Expire { key: Bytes, deadline: Deadline, only: ExpireIf }, Persist(Bytes), Clear,
                Transaction(Vec<Op<Update, Query>>),
            }
        }
        implements! {
            Pairs: From<Vec<(Bytes, Bytes)>> + From<[(Bytes, Bytes); 1]>;
            Deadline: Copy + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            ExpireIf: Copy + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync;
            Put: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
        }
        enums! { Deadline { After(i64), At(i64) } }
        literals! { ExpireIf { has_deadline: Option<bool>, is_later: Option<bool> } }
        fields! {
            Put {
                key: Bytes, value: Bytes, deadline: Option<Deadline>, keep_deadline: bool, if_exists: Option<bool>,
                get: bool,
            }
        }
        methods! { Put { new(Bytes, Bytes) -> Put; is_conditional(&Put) -> bool } }
    }
}

mod apps_ratings {
    use rumormill_store_protocol::apps::ratings::{
        Answer, Average, Counts, MAX_FOUND, MAX_TITLES, Movie, MovieId, Query, Ratings, Row, Score, ScoreError, Update,
        UserId, rows,
    };

    fn items() {
        aliases! { <Score as TryFrom<u16>>::Error = ScoreError; }
        implements! { Score: TryFrom<u16>; u16: From<Score>; }
    }
}

mod apps_ratings_rows {
    use rumormill_store_protocol::apps::ratings::rows::{MAX_IMPORT_BYTES, imports, title_and_year};
}

mod apps_text {
    use rumormill_store_protocol::apps::text::{TextError, key_value, movies, parse};
}
