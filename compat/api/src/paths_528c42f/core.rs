//! Additions to the public API of `rumormill_core` in release 528c42f.

mod root {
    use rumormill_core::{
        Byzantine, Context, Host, Instant, Launch, PeerId, Protocol, Tamper, WireError, explanation, roles, wrapping,
    };

    use serde::Serialize;
    use std::{fmt::Debug, time::Duration};

    fn items() {
        variants! { WireError { NoCodec } }
    }

    fn generic_1<P: Protocol>() {
        methods! {
            Byzantine<P> { new(P, Tamper<P>) -> Byzantine<P>; honest(&Byzantine<P>) -> &P }
            Context<'_, P> { monotonic(&Context<'_, P>) -> Instant; fault_point(&Context<'_, P>, &str) -> bool }
        }
        aliases! {
            <Byzantine<P> as Protocol>::Config = <P as Protocol>::Config;
            <Byzantine<P> as Protocol>::Message = <P as Protocol>::Message;
            <Byzantine<P> as Protocol>::Timer = <P as Protocol>::Timer;
            <Byzantine<P> as Protocol>::Request = <P as Protocol>::Request;
            <Byzantine<P> as Protocol>::Indication = <P as Protocol>::Indication;
            Tamper<P> = fn(&mut Context<'_, Byzantine<P>>, PeerId, <P as Protocol>::Message) -> Option<<P as
                Protocol>::Message>;
        }
        implements! { Byzantine<P>: Protocol; }
    }

    fn generic_2<P: Clone + Protocol>() {
        implements! { Byzantine<P>: Clone; }
    }

    fn generic_3<P: Protocol + Debug>() {
        implements! { Byzantine<P>: Debug; }
    }

    fn generic_4<P: Protocol + Serialize>() {
        implements! { Byzantine<P>: Serialize; }
    }

    fn generic_5<P: Protocol, A1: Debug>() {
        methods! { Context<'_, P> { refuse_bug_on_server(&mut Context<'_, P>, Option<A1>) } }
    }

    fn generic_6<This: Host>() {
        methods! {
            This as Host {
                fault_point(&This, &str) -> bool; clock_steps(&This, PeerId) -> i64; is_server(&This) -> bool;
            }
        }
    }

    fn generic_7<This: Launch>() {
        methods! {
            This as Launch { think_time(&This::Config) -> Option<Duration>; debug_view(&This) -> Option<String> }
        }
    }
}

mod dynamic {
    use rumormill_core::dynamic::Hosted;

    use std::time::Duration;

    fn generic_1<This: Hosted>() {
        methods! { This as Hosted { client_think_time(&This::Config) -> Option<Duration> } }
    }
}

mod explanation {
    use rumormill_core::explanation::{Change, Explanation, Step, named_peers};

    use rumormill_core::{Instant, trace::EventId};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{collections::BTreeSet, fmt::Debug, fmt::Display};

    fn items() {
        fields! {
            Explanation {
                method: String, is_sufficient: bool, steps: Vec<Step>, turning_point: Vec<String>,
                turning_step: Option<usize>, peers: Vec<u32>, states: Vec<(String, Vec<String>)>, remarks: Vec<String>,
            }
            Step {
                time: Instant, peer: u32, event: EventId, summary: String, input: String,
                sent: Option<(u32, Instant, String)>, changes: Vec<Change>, effects: Vec<String>,
            }
        }
        methods! { Explanation { lines(&Explanation) -> Vec<String> } Step { headline(&Step) -> String } }
        implements! {
            Explanation, Step: Clone + Debug + Default + Eq + Send + Serialize + Sync;
            Explanation, Step: DeserializeOwned;
            Change: Clone + Debug + DeserializeOwned + Display + Eq + Send + Serialize + Sync;
        }
        literals! { Change { path: String, before: Option<String>, after: Option<String> } }
        functions! { named_peers(&str) -> BTreeSet<u32>; }
    }
}

mod plan {
    use rumormill_core::plan::{DiskFault, Fault, Peers, Plan, SESSION_TIMEOUT};

    use std::time::Duration;

    fn items() {
        methods! { Plan { with_sessions(Plan) -> Plan } Fault { describe(&Fault, u32) -> String } }
        variants! {
            Fault {
                Sessions { timeout: Duration }, FaultPoint { peers: Peers, name: String },
                Reseed { peers: Peers, seed: u32 },
            }
            DiskFault { LosePending { writes: u32 } }
        }
        constants! { SESSION_TIMEOUT: Duration; }
    }
}

mod property {
    use rumormill_core::property::{
        CheckResult, Evidence, Gap, Invariant, Monitor, Peer, Property, World, label, labels, select,
    };

    use rumormill_core::{Protocol, roles::HasRole};
    use serde::{Serialize, de::DeserializeOwned};
    use std::fmt::Debug;

    fn items() {
        variants! {
            Evidence { Seen, Absent, NeedsOperations(&'static str) } Gap { NoClients, NoSuccess, Idle, NoEvidence }
        }
        methods! { Evidence { seen_if(bool) -> Evidence } Gap { name(Gap) -> &'static str } }
        implements! {
            Evidence: Copy + Debug + Eq + Send + Serialize + Sync;
            Gap: Copy + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
        }
        constants! { Gap::ALL: &[Gap]; }
        functions! { label(&str) -> &str; select(&str, &[&str]) -> Option<&str>; }
        let _: Option<&dyn CheckResult> = None;
    }

    fn generic_1<A1: IntoIterator<Item = (bool, bool)>>() {
        methods! { Evidence { of_history(A1) -> Evidence } }
    }

    fn generic_2<S: AsRef<str>>() {
        functions! { labels<S>(&[S]) -> String; }
    }

    fn generic_3<
        P: Protocol,
        S: Clone + Default + Serialize + Send + Sync + 'static,
        V: CheckResult,
        A1: Fn(&mut S, &Peer<'_, P>, &World<'_, P>) -> V + Send + Sync + 'static,
    >() {
        methods! { Property<P> { stateful<S, V>(&'static str, &'static str, A1) -> Property<P> } }
    }

    fn generic_4<This: Invariant<P>, P: Protocol>() {
        methods! { This as Invariant<P> { key(&This) -> Option<Vec<u8>> } }
    }

    fn generic_5<This: Monitor>() {
        methods! {
            This as Monitor {
                evidence(&This) -> Evidence; is_liveness(&This) -> bool; reads_only_history(&This) -> bool;
            }
        }
    }

    fn generic_6<This: CheckResult>() {
        methods! { This as CheckResult { verdict(This) -> Result<(), String> } }
    }

    fn generic_7<P: HasRole<R>, R: Protocol>() {
        methods! { Peer<'_, P> { as_role<R>(Peer<'_, P>) -> Option<Peer<'_, R>> } }
    }

    fn generic_8<'a, P: HasRole<R> + 'a, R: Protocol + 'a>() {
        methods! { World<'a, P> { peers_of<R>(&World<'a, P>) } }
    }

    struct UserCheckResult<This>(This);
    impl<This: CheckResult> CheckResult for UserCheckResult<This> {
        fn verdict(self) -> Result<(), String> {
            crate::value()
        }
    }
}

mod roles {
    use rumormill_core::roles::HasRole;

    use rumormill_core::Protocol;

    fn generic_1<This: HasRole<R>, R: Protocol>() {
        methods! { This as HasRole<R> { as_role(&This) -> Option<&R> } }
    }

    struct UserHasRole<This>(This);
    impl<R: Protocol, This: HasRole<R>> HasRole<R> for UserHasRole<This>
    where
        Self: Protocol<Config = R::Config>,
    {
        fn as_role(&self) -> Option<&R> {
            crate::value()
        }
    }
}

mod trace {
    use rumormill_core::trace::{TCP_CONTROL, TCP_RETRANSMISSION};

    fn items() {
        constants! { TCP_CONTROL: &str; TCP_RETRANSMISSION: &str; }
    }
}

mod wrapping {
    use rumormill_core::wrapping::{Codec, DurableStore, Encoded, Opaque};

    use rumormill_core::{Context, Protocol, Wire};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, ops::Range};

    fn generic_1<This: Codec>() {
        let _: Option<&<This as Codec>::Value> = None;
        let _: usize = <This as Codec>::MAX_BYTES;
        methods! {
            This as Codec {
                encode(&This::Value) -> Vec<u8>; decode(&[u8]) -> Result<This::Value, String>;
                kind(&This::Value) -> &'static str;
            }
        }
    }

    fn generic_2<C: Codec>() {
        literals! { Encoded<C> { 0: C::Value } }
        implements! { Encoded<C>: Clone + Debug + Serialize + Wire; }
    }

    fn generic_3<C: Codec<Value: Default>>() {
        implements! { Encoded<C>: Default; }
    }

    fn generic_4<M>() {
        literals! { Opaque<M> { kind: &'static str, message: M } }
    }

    fn generic_5<M: Clone>() {
        implements! { Opaque<M>: Clone; }
    }

    fn generic_6<M: Debug>() {
        implements! { Opaque<M>: Debug + Serialize; }
    }

    fn generic_7<M: Clone + Debug>() {
        implements! { Opaque<M>: Wire; }
    }

    fn generic_8<S, E, P: Protocol>()
    where
        S: Default + DeserializeOwned,
        E: DeserializeOwned,
    {
        methods! { DurableStore<S, E> { open<P>(&mut Context<'_, P>) -> DurableStore<S, E> } }
    }

    fn generic_9<S, E, P: Protocol>()
    where
        S: Serialize,
        E: Serialize,
    {
        methods! { DurableStore<S, E> { flush<P>(&mut DurableStore<S, E>, &mut Context<'_, P>) } }
    }

    fn generic_10<S, E>() {
        methods! {
            DurableStore<S, E> {
                state(&DurableStore<S, E>) -> &S; state_mut(&mut DurableStore<S, E>) -> &mut S;
                indices(&DurableStore<S, E>) -> Range<u64>; entry(&DurableStore<S, E>, u64) -> Option<&E>;
                entries(&DurableStore<S, E>, Range<u64>) -> Option<&[E]>; compact(&mut DurableStore<S, E>, u64);
            }
        }
    }

    fn generic_11<S, E, A1: IntoIterator<Item = E>>() {
        methods! { DurableStore<S, E> { replace_from(&mut DurableStore<S, E>, u64, A1) } }
    }

    fn generic_12<S: Clone, E: Clone>() {
        implements! { DurableStore<S, E>: Clone; }
    }

    fn generic_13<S: Debug, E: Debug>() {
        implements! { DurableStore<S, E>: Debug; }
    }

    fn generic_14<S: Default, E>() {
        implements! { DurableStore<S, E>: Default; }
    }

    struct UserCodec<This>(This);
    impl<This: Codec> Codec for UserCodec<This> {
        type Value = <This as Codec>::Value;
        fn encode(_: &Self::Value) -> Vec<u8> {
            crate::value()
        }
        fn decode(_: &[u8]) -> Result<Self::Value, String> {
            crate::value()
        }
    }
}
