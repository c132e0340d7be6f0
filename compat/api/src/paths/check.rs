//! The public API of `rumormill_check` at fd13aca.

mod root {
    use rumormill_check::{
        DeliveredWasSent, DoneMeansTargetsMet, Judge, NobodyActsWhileDown, PENDING_MAX, SENT_MAX, general, history,
    };

    use rumormill_core::{
        Protocol, property::Monitor, property::Property, property::Violation, trace::Event, trace::Sink,
    };
    use std::fmt::Debug;

    fn items() {
        constants! { PENDING_MAX: usize; SENT_MAX: usize; }
        methods! {
            Judge {
                names(&Judge) -> _; read(&mut Judge, &Event) -> &[Violation]; end(&mut Judge);
                violations(&Judge) -> &[Violation];
            }
        }
        implements! {
            DeliveredWasSent, DoneMeansTargetsMet, NobodyActsWhileDown: Debug + Default + Monitor + Send + Sync;
            Judge: Send + Sink;
        }
    }

    fn generic_1<P: Protocol>() {
        functions! { general<P>() -> Vec<Property<P>>; }
        methods! { Judge { new<P>(&[Property<P>]) -> Judge } }
    }
}

mod history {
    use rumormill_check::history::{
        Builder, History, Key, Kind, Label, Malformed, NoSuchPromise, Operation, OperationId, Order, Promise, Replica,
        Session, Step, Value, Verdict, Version, Witness, causal, causal_delivery, convergence, exactly_once, linear,
        nothing_lost, one_order, session,
    };

    use rumormill_core::Instant;
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, fmt::Display, hash::Hash, str::FromStr};

    fn items() {
        methods! {
            Builder {
                session(&mut Builder, u64) -> Session; replica(&mut Builder, u64, &[(u64, u64)], &str) -> &mut Builder;
                received(&mut Builder, &[(u64, u64)], &[(u64, u64)]) -> &mut Builder;
                quiet(&mut Builder) -> &mut Builder; history(&Builder) -> History;
            }
            Session {
                does(&mut Session, Kind) -> &mut Session; delete(&mut Session, &str) -> &mut Session;
                absent(&mut Session, &str) -> &mut Session; add(&mut Session, &str, i64) -> &mut Session;
                total(&mut Session, &str, i64) -> &mut Session; members(&mut Session, &str, &[&str]) -> &mut Session;
                during(&mut Session, u64, u64) -> &mut Session; unanswered(&mut Session, u64) -> &mut Session;
                lost(&mut Session) -> &mut Session; from(&mut Session, u64, u64) -> &mut Session;
                after(&mut Session, u64, u64) -> &mut Session; order(&mut Session, Order) -> &mut Session;
                label(&mut Session, &[u64]) -> &mut Session; version(&mut Session, u64) -> &mut Session;
            }
            Label { is_within(&Label, &Label) -> bool }
            Operation {
                new(u64, u64, Kind, Instant) -> Operation; key(&Operation) -> &str; is_update(&Operation) -> bool;
                is_answered(&Operation) -> bool; deed(&Operation) -> String; deed_before(&Operation) -> String;
            }
            Promise {
                name(Promise) -> &'static str; about(Promise) -> &'static str; judge(Promise, &History) -> Verdict;
            }
            Verdict { holds(&Verdict) -> bool; is_violated(&Verdict) -> bool; witness(&Verdict) -> Option<&Witness> }
            History { build() -> Builder; only(&History, Order) -> History; sessions(&History) -> usize }
        }
        functions! {
            convergence(&History) -> Verdict; causal_delivery(&History) -> Verdict; one_order(&History) -> Verdict;
            exactly_once(&History) -> Verdict; nothing_lost(&History) -> Verdict; Label(Vec<u64>) -> Label;
            Value(String) -> Value; Version(u64, u64, u64) -> Version; NoSuchPromise(String) -> NoSuchPromise;
        }
        aliases! { Key = String; }
        variants! {
            Kind {
                Write { key: Key, value: Option<Value> },
                Read { key: Key, value: Option<Value>, from: Option<OperationId> }, Add { key: Key, by: i64 },
                Total { key: Key, total: i64 }, Insert { key: Key, member: Value }, Remove { key: Key, member: Value },
                Members { key: Key, members: Vec<Value> },
            }
            Order { Causal, Forced, Immediate }
            Promise {
                ReadYourWrites, MonotonicReads, MonotonicWrites, WritesFollowReads, CausalConsistency,
                CausalConvergence, CausalMemory, CausalDelivery, OneOrder, Linearizability, ImmediateLinearizability,
                ExactlyOnce, NothingLost, Convergence,
            }
            Verdict { Holds { judged: usize }, Violated(Witness), Undecided { why: String } }
            Malformed {
                Repeated(OperationId), Backwards(OperationId), Overlapping(OperationId, OperationId),
                After(OperationId, OperationId), Source(OperationId, OperationId),
            }
        }
        literals! {
            Label { 0: Vec<u64> }
            Operation {
                id: OperationId, kind: Kind, order: Order, invoked: Instant, returned: Option<Instant>,
                after: Option<OperationId>, label: Option<Label>, version: Option<Version>,
            }
            OperationId { session: u64, number: u64 }
            Value { 0: String }
            Version { 0: u64, 1: u64, 2: u64 }
            NoSuchPromise { 0: String }
            Witness { pattern: &'static str, text: String, operations: Vec<OperationId> }
            History { operations: Vec<Operation>, replicas: Vec<Replica>, quiet: Option<Instant> }
            Replica { replica: u64, steps: Vec<Step>, digest: Option<String> }
        }
        constants! { Promise::ALL: [Promise; 14]; }
        enums! { Step { Executed(OperationId), Received(Vec<OperationId>) } }
        implements! {
            Builder: Clone + Debug + Default + Send + Sync;
            Kind, Step: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Label: Clone + Debug + Default + DeserializeOwned + Display + Eq + Send + Serialize + Sync;
            Operation: Clone + Debug + DeserializeOwned + Display + Eq + Send + Serialize + Sync;
            OperationId: Copy + Debug + Default + DeserializeOwned + Display + Hash + Ord + Send + Serialize + Sync;
            Order: Copy + Debug + Default + DeserializeOwned + Hash + Ord + Send + Serialize + Sync;
            Value: Clone + Debug + DeserializeOwned + Display + Hash + Ord + Send + Serialize + Sync;
            Version: Copy + Debug + DeserializeOwned + Hash + Ord + Send + Serialize + Sync;
            NoSuchPromise, Malformed: Clone + Eq + Send + Sync + std::error::Error;
            Promise: Copy + Debug + Display + FromStr + Ord + Send + Sync;
            Verdict: Clone + Debug + Display + Eq + Send + Serialize + Sync + rumormill_core::property::Verdict;
            Witness: Clone + Debug + Display + Eq + Send + Serialize + Sync;
            History, Replica: Clone + Debug + Default + DeserializeOwned + Eq + Send + Serialize + Sync;
        }
    }

    fn generic_1<A1: Into<Value>>() {
        methods! {
            Session {
                write(&mut Session, &str, A1) -> &mut Session; read(&mut Session, &str, A1) -> &mut Session;
                insert(&mut Session, &str, A1) -> &mut Session; remove(&mut Session, &str, A1) -> &mut Session;
            }
        }
    }

    fn generic_2<A1: IntoIterator<Item = OperationId>>() {
        methods! { Replica { executed(u64, A1) -> Replica } }
    }
}

mod history_causal {
    use rumormill_check::history::causal::{consistency, convergence, memory};

    use rumormill_check::{history::History, history::Verdict};

    fn items() {
        functions! { consistency(&History) -> Verdict; convergence(&History) -> Verdict; memory(&History) -> Verdict; }
    }
}

mod history_linear {
    use rumormill_check::history::linear::{
        Cell, Counter, CounterOperation, Keys, Model, REMEMBERED_MAX, Register, RegisterOperation, Timed,
        immediate_linearizability, linearizability, linearizability_of,
    };

    use rumormill_check::{history::History, history::OperationId, history::Value, history::Verdict};
    use rumormill_core::Instant;
    use std::fmt::Debug;

    use crate::value;

    fn items() {
        constants! { Keys: Keys; Counter: Counter; Register: Register; REMEMBERED_MAX: usize; }
        enums! {
            CounterOperation { Add(i64), Total(i64) }
            RegisterOperation { Write(Option<Value>), Read(Option<Value>) }
        }
        functions! { linearizability(&History) -> Verdict; immediate_linearizability(&History) -> Verdict; }
        implements! {
            Cell: Clone + Debug + Default + Ord + Send + Sync;
            Keys, Counter, Register: Copy + Debug + Default + Model + Send + Sync;
            CounterOperation: Copy + Debug + Eq + Send + Sync; RegisterOperation: Clone + Debug + Eq + Send + Sync;
        }
    }

    fn generic_1<This: Model>() {
        aliases! { This::Operation = <This as Model>::Operation; This::State = <This as Model>::State; }
        methods! {
            This as Model {
                start(&This) -> This::State; step(&This, &This::State, &This::Operation, bool) -> Option<This::State>;
                part(&This, &This::Operation) -> Option<&str>; is_read(&This, &This::Operation) -> bool;
                is_alike(&This, &This::Operation, &This::Operation) -> bool; deed(&This, &This::Operation) -> String;
            }
        }
    }

    fn generic_2<O>() {
        literals! { Timed<O> { id: OperationId, operation: O, invoked: Instant, returned: Option<Instant> } }
    }

    fn generic_3<M: Model>() {
        functions! { linearizability_of<M>(&M, &[Timed<M::Operation>]) -> Verdict; }
    }

    struct UserModel<This>(This);
    impl<This: Model> Model for UserModel<This> {
        type Operation = This::Operation;
        type State = This::State;
        fn start(&self) -> Self::State {
            value()
        }
        fn step(&self, _: &Self::State, _: &Self::Operation, _: bool) -> Option<Self::State> {
            value()
        }
        fn deed(&self, _: &Self::Operation) -> String {
            value()
        }
    }
}

mod history_session {
    use rumormill_check::history::session::{monotonic_reads, monotonic_writes, read_your_writes, writes_follow_reads};

    use rumormill_check::{history::History, history::Verdict};

    fn items() {
        functions! {
            read_your_writes(&History) -> Verdict; monotonic_reads(&History) -> Verdict;
            monotonic_writes(&History) -> Verdict; writes_follow_reads(&History) -> Verdict;
        }
    }
}
