//! Additions to the public API of `rumormill_check` in release 6e0076a.

mod root {
    use rumormill_check::{DoneMeansTargetsMet, RUNTIME_PROPERTIES, TraceChecker, jepsen, workload};

    fn items() {
        implements! { DoneMeansTargetsMet: Clone; }
        constants! { RUNTIME_PROPERTIES: [&str; 2]; }
    }
}

mod history {
    use rumormill_check::history::{History, Malformed, OperationId, Promise, Session, Value, Verdict};

    use std::fmt::Debug;

    fn items() {
        implements! {
            Session<'_>: Debug + Send + Sync; Value: From<String> + From<i32> + From<u64>;
            Verdict, Verdict: From<Malformed>;
        }
        methods! { Value as From<&str> { from(&str) -> Value } Promise { check(Promise, &History) -> Verdict } }
    }

    fn generic_1<A1: Fn(OperationId) -> Option<u64>>() {
        methods! { Verdict { naming(Verdict, A1) -> Result<(), String> } }
    }
}

mod history_linear {
    use rumormill_check::history::linear::Timed;

    use std::fmt::Debug;

    fn generic_1<O: Clone>() {
        implements! { Timed<O>: Clone; }
    }

    fn generic_2<O: Debug>() {
        implements! { Timed<O>: Debug; }
    }

    fn generic_3<O: PartialEq>() {
        implements! { Timed<O>: PartialEq; }
    }

    fn generic_4<O: Eq>() {
        implements! { Timed<O>: Eq; }
    }
}

mod jepsen {
    use rumormill_check::jepsen::{
        Analysis, Anomaly, BYTES_MAX, BadInput, Checker, Consistency, DEPTH_MAX, Datum, History, Model, Operation,
        Outcome, Workload, fuzz, timeline,
    };

    use rumormill_core::{Protocol, Rng, property::Property};
    use serde::{Serialize, de::DeserializeOwned};
    use serde_json::Value;
    use std::{fmt::Debug, fmt::Display, str::FromStr};

    fn items() {
        enums! {
            Datum {
                Nil, Bool(bool), Int(i64), Number(Box<str>), Text(Box<str>), List(Box<[Datum]>),
                Map(Box<[(Datum, Datum)]>),
            }
            Outcome { Ok, Fail, Info }
        }
        methods! {
            Datum {
                int(&Datum) -> Option<i64>; text(&Datum) -> Option<&str>; items(&Datum) -> Option<&[Datum]>;
                pair(&Datum) -> Option<(&Datum, &Datum)>; entries(&Datum) -> Option<&[(Datum, Datum)]>;
                get(&Datum, &str) -> Option<&Datum>; brief(&Datum) -> String;
            }
            Datum as From<&str> { from(&str) -> Datum }
            History {
                invoke(&mut History, i64, &str, Datum, u64) -> &mut Operation;
                in_flight(&History, i64) -> Option<&Operation>; complete(&mut History, i64, Outcome, Datum, u64);
                to_edn(&History) -> String; read(&[u8]) -> Result<History, BadInput>;
            }
            Operation { acknowledged(&Operation) -> Option<usize>; label(&Operation) -> String }
            Outcome { name(Outcome) -> &'static str } Workload { draw(&Workload, &mut Rng, u64) -> String }
            Checker { new(Model) -> Checker; check(&Checker, &History) -> Result<Analysis, BadInput> }
            Analysis { is_valid(&Analysis) -> Option<bool>; explain(&Analysis, &History) -> Vec<String> }
        }
        implements! {
            Datum: Clone + Debug + Default + DeserializeOwned + Display + From<Value> + From<i64> + Ord + Send +
                Serialize + Sync;
            BadInput: Clone + Eq + Send + Sync + std::error::Error; History: Clone + Debug + Default + Eq + Send + Sync;
            Operation: Clone + Debug + Display + Eq + Send + Serialize + Sync;
            Outcome: Copy + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Consistency, Model: Copy + Debug + Eq + FromStr + Send + Sync;
            Workload: Clone + Debug + FromStr + Send + Sync; Checker: Clone + Debug + Send + Sync;
            Analysis: Clone + Debug + Default + Eq + Send + Serialize + Sync;
            Anomaly: Clone + Debug + Eq + Send + Serialize + Sync;
        }
        constants! {
            DEPTH_MAX: usize; BYTES_MAX: u64; Consistency::STRICT_SERIALIZABLE: Consistency;
            Model::ALL: [(&str, Model); 9];
        }
        fields! {
            History { operations: Vec<Operation> }
            Operation {
                process: i64, f: String, key: Option<Datum>, argument: Datum, result: Datum, outcome: Outcome,
                invoked: usize, completed: Option<usize>, times: [u64; 2], line: usize,
            }
            Checker {
                model: Model, consistency: Vec<Consistency>, is_independent: bool, total: Option<i64>,
                allows_negative_balances: bool,
            }
            Analysis {
                checked: usize, anomalies: Vec<Anomaly>, undecided: Option<String>, notes: Vec<String>,
                stable_latencies: Vec<u64>,
            }
            Anomaly { name: String, text: String, operations: Vec<usize> }
        }
        functions! { fuzz(&[u8]); timeline(&str, &History, &Analysis) -> String; }
        aliases! {
            <Consistency as FromStr>::Err = String; <Workload as FromStr>::Err = String;
            <Model as FromStr>::Err = String;
        }
        variants! { Model { CasRegister, Kv, Mutex, Counter, Set, SetFull, Bank, RwRegister, ListAppend } }
    }

    fn generic_1<T: Into<Datum>, A1: IntoIterator<Item = T>>() {
        methods! { Datum { list<T>(A1) -> Datum } }
    }

    fn generic_2<K: Into<Datum>, A1: IntoIterator<Item = (K, Datum)>>() {
        methods! { Datum { map<K>(A1) -> Datum } }
    }

    fn generic_3<P: Protocol>() {
        methods! { Workload { property<P>(&Workload) -> Property<P> } }
    }

    fn generic_4<A1: IntoIterator<Item = usize>, A2: FnOnce() -> String>() {
        methods! { Analysis { report(&mut Analysis, &str, A1, A2) } }
    }
}

mod workload {
    use rumormill_check::workload::{
        Call, Counter, CounterOp, KeyValue, KeyValueOp, Record, Register, RegisterOp, Set, SetOp, Workload, checked_by,
        linearizable, on_history,
    };

    use rumormill_check::{history::History, history::Kind, history::OperationId, history::Verdict};
    use rumormill_core::{Context, Instant, Protocol, Rng, property::Property};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{collections::BTreeSet, fmt::Debug};

    fn items() {
        aliases! {
            <Counter as Workload>::Operation = CounterOp; <Counter as Workload>::Reply = i64;
            <KeyValue as Workload>::Operation = KeyValueOp; <KeyValue as Workload>::Reply = Option<u64>;
            <Register as Workload>::Operation = RegisterOp; <Register as Workload>::Reply = Option<u64>;
            <Set as Workload>::Operation = SetOp; <Set as Workload>::Reply = BTreeSet<u64>;
        }
        implements! {
            Counter, KeyValue, Register, Set: Clone + Debug + Default + Ord + Send + Sync + Workload;
            CounterOp, KeyValueOp, RegisterOp, SetOp: Copy + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
        }
        enums! { CounterOp { Read, Add(i64) } RegisterOp { Read, Write(u64) } SetOp { Read, Insert(u64) } }
        literals! { KeyValueOp { key: u64, access: RegisterOp } }
    }

    fn generic_1<This: Workload>() {
        methods! {
            This as Workload {
                draw(&mut Rng, u64) -> This::Operation; apply(&mut This, &This::Operation) -> This::Reply;
                kind(&This::Operation, Option<&This::Reply>) -> Option<Kind>;
            }
        }
    }

    fn generic_2<W: Workload>() {
        literals! {
            Call<W> { id: u64, operation: W::Operation }
            Record<W> {
                id: OperationId, operation: W::Operation, invoked: Instant, completed: Option<(Instant, W::Reply)>,
            }
        }
        methods! { Call<W> { draw(&mut Rng, u64) -> Option<String>; parse(&str) -> Option<Call<W>> } }
        implements! { Call<W>: Debug + Serialize; }
    }

    fn generic_3<W: Workload, P: Protocol>() {
        methods! { Call<W> { complete<P>(&Call<W>, &mut Context<'_, P>, &W::Reply) } }
    }

    fn generic_4<W: Clone + Workload>()
    where
        W::Operation: Clone,
    {
        implements! { Call<W>: Clone; }
    }

    fn generic_5<W: Clone + Workload>()
    where
        W::Operation: Clone,
        W::Reply: Clone,
    {
        implements! { Record<W>: Clone; }
    }

    fn generic_6<P: Protocol, W: Workload>() {
        functions! {
            linearizable<P, W>() -> Property<P>; checked_by<P, W>(&'static str, fn(&History) -> Verdict) -> Property<P>;
        }
    }

    fn generic_7<
        P: Protocol,
        W: Workload,
        V: rumormill_core::property::Verdict,
        A1: Fn(&[Record<W>]) -> V + Send + Sync + 'static,
    >() {
        functions! { on_history<P, W, V>(&'static str, &'static str, A1) -> Property<P>; }
    }

    struct UserWorkload<This>(This);
    impl<This: Workload> Workload for UserWorkload<This>
    where
        Self: Clone + Default + Ord + Send + Sync + 'static,
    {
        type Operation = This::Operation;
        type Reply = This::Reply;
        fn draw(_: &mut Rng, _: u64) -> Self::Operation {
            crate::value()
        }
        fn apply(&mut self, _: &Self::Operation) -> Self::Reply {
            crate::value()
        }
    }
}
