//! Additions to the public API of `rumormill_core` in release 6e0076a.

mod root {
    use rumormill_core::{
        Bytes, Context, Effects, Host, Init, Instant, Launch, Observation, PeerId, Protocol, Rng, SET_ASIDE, Seat,
        Stacks, Topology, Wire, WireError, channels, coverage, dynamic, membership, parameters, variant_name, view,
    };

    use rand_core::{RngCore, TryRng};
    use rumormill_core::{coverage::Coverage, testing::EffectOf, view::View};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{
        borrow::Borrow, convert::Infallible, fmt::Arguments, fmt::Debug, fmt::Display, ops::Add, ops::RangeInclusive,
        time::Duration,
    };

    fn items() {
        aliases! { <Instant as Add<Duration>>::Output = Instant; <Rng as TryRng>::Error = Infallible; }
        implements! {
            Instant: Add<Duration>; Rng: DeserializeOwned + RngCore + Serialize + TryRng;
            WireError: From<postcard::Error>;
            Bytes: AsRef<[u8]> + Borrow<[u8]> + From<String> + From<Vec<u8>> + From<i64>; Observation<'_>: Copy + Debug;
            Init: Clone + Debug + Send + Sync;
        }
        methods! {
            Bytes as From<&[u8]> { from(&[u8]) -> Bytes } Bytes as From<&str> { from(&str) -> Bytes }
            Init { new(Seat, PeerId, u64, u64) -> Init }
        }
        constants! { SET_ASIDE: &[u8]; }
        let _: Option<&dyn Host> = None;
        variants! {
            Observation {
                Reached(&'static str), Completed { id: u64, result: &str },
                Published { name: &'static str, value: u64, text: Arguments<'_> },
            }
            Topology { Regular { degree: u32 } }
        }
        fields! { Init { seat: Seat, me: PeerId, rng: Rng } }
    }

    fn generic_1<P: Protocol>() {
        methods! {
            Context<'_, P> {
                peer_id(&Context<'_, P>, u32) -> Option<PeerId>; peer_number(&Context<'_, P>, PeerId) -> Option<u32>;
                send_to(&mut Context<'_, P>, u32, P::Message); is_rolled_back(&Context<'_, P>) -> bool;
                set_aside(&mut Context<'_, P>, &[u8]); public_key_of(&Context<'_, P>, PeerId) -> Option<[u8; 32]>;
                is_recording(&Context<'_, P>) -> bool; reach(&mut Context<'_, P>, &'static str);
                complete(&mut Context<'_, P>, u64, &str); place_on_ring(&mut Context<'_, P>, f64);
                show_requests(&mut Context<'_, P>, &[(&str, &str)]); show_view(&mut Context<'_, P>, View);
            }
        }
        {
            fn check<T: Effects<P>, P: Protocol>() {}
            check::<Vec<EffectOf<P>>, P>();
        }
    }

    fn generic_2<P: Protocol, A1: IntoIterator<Item = u32>>() {
        methods! { Context<'_, P> { peer_ids(&Context<'_, P>, A1) -> Vec<PeerId> } }
    }

    fn generic_3<P: Protocol, A1: Serialize>() {
        methods! { Context<'_, P> { save(&mut Context<'_, P>, &[u8], &A1) } }
    }

    fn generic_4<P: Protocol, T: DeserializeOwned>() {
        methods! { Context<'_, P> { load<T>(&mut Context<'_, P>, &[u8]) -> Option<T> } }
    }

    fn generic_5<P: Protocol, A1: Display>() {
        methods! {
            Context<'_, P> {
                warn(&mut Context<'_, P>, A1); halt(&mut Context<'_, P>, A1); show_name(&mut Context<'_, P>, A1);
                show_role(&mut Context<'_, P>, &str, A1); show_cell(&mut Context<'_, P>, &str, &str, A1);
                show_matrix(&mut Context<'_, P>, &str, PeerId, A1); begin_operation(&mut Context<'_, P>, u64, A1);
                begin_lookup(&mut Context<'_, P>, u64, f64, A1); end_operation(&mut Context<'_, P>, u64, A1);
                fail_operation(&mut Context<'_, P>, u64, A1);
            }
        }
    }

    fn generic_6<
        P: Protocol,
        Inner: Protocol,
        A1: Fn(Inner::Message) -> P::Message,
        A2: Fn(Inner::Timer) -> P::Timer,
        A3: FnOnce(&mut Context<'_, Inner>),
    >() {
        methods! {
            Context<'_, P> {
                embed_instance<Inner>(&mut Context<'_, P>, &Inner::Config, &str, A1, A2, A3) -> Vec<Inner::Indication>;
            }
        }
    }

    fn generic_7<P: Protocol, T: Display + PartialEq, A1: Fn(u64) -> T>() {
        methods! { Context<'_, P> { show_log<T>(&mut Context<'_, P>, &str, RangeInclusive<u64>, u64, A1) } }
    }

    fn generic_8<This: Launch>() {
        methods! {
            This as Launch {
                init(&This::Config, Init) -> This; operation(&This::Config, &mut Rng, u64) -> Option<String>;
                coverage() -> Vec<Coverage<This>>;
            }
        }
    }

    fn generic_9<This: Protocol>() {
        methods! { This as Protocol { on_stop(&mut This, &mut Context<'_, This>) } }
    }

    fn generic_10<Inner: Protocol, This: Stacks<Inner>>() {
        let _: &'static str = <This as Stacks<Inner>>::DISK_PREFIX;
    }

    fn generic_11<This: Wire>() {
        let _: usize = <This as Wire>::MAX_BYTES;
    }

    fn generic_12<A1: Serialize>() {
        functions! { variant_name(&A1) -> &'static str; }
    }

    fn generic_13<P: Protocol, This: Effects<P>>() {
        methods! { This as Effects<P> { warn(&mut This, Arguments<'_>); halt(&mut This, Arguments<'_>) } }
    }

    fn generic_14<This: Host>() {
        methods! {
            This as Host {
                public_key_of(&This, PeerId) -> Option<[u8; 32]>; is_rolled_back(&This, PeerId) -> bool;
                peer_id(&This, u32) -> Option<PeerId>; peer_number(&This, PeerId) -> Option<u32>;
            }
        }
    }
}

mod channels {
    use rumormill_core::channels::{Channels, Packet};

    use rumormill_core::{Context, PeerId, Protocol, Wire};
    use serde::Serialize;
    use std::fmt::Debug;

    fn generic_1<M>() {
        methods! {
            Packet<M> { epoch(&Packet<M>) -> u64 } Channels<M> { new(u64) -> Channels<M>; epoch(&Channels<M>) -> u64 }
        }
        implements! { Channels<M>: Default; }
    }

    fn generic_2<M: Clone>() {
        implements! { Packet<M>, Channels<M>: Clone; }
    }

    fn generic_3<M: Debug>() {
        implements! { Packet<M>, Channels<M>: Debug; }
    }

    fn generic_4<M: PartialEq>() {
        implements! { Packet<M>: PartialEq; }
    }

    fn generic_5<M: Eq>() {
        implements! { Packet<M>: Eq; }
    }

    fn generic_6<M: Serialize>() {
        implements! { Packet<M>, Channels<M>: Serialize; }
    }

    fn generic_7<M: Wire>() {
        implements! { Packet<M>: Wire; }
    }

    fn generic_8<M: Wire, P: Protocol<Message = Packet<M>>>() {
        methods! {
            Channels<M> {
                send<P>(&mut Channels<M>, &mut Context<'_, P>, PeerId, M);
                receive<P>(&mut Channels<M>, &mut Context<'_, P>, PeerId, Packet<M>) -> Vec<M>;
                retransmit<P>(&mut Channels<M>, &mut Context<'_, P>);
            }
        }
    }
}

mod coverage {
    use rumormill_core::coverage::{Abstraction, Coverage, Probe, hash};

    use rumormill_core::{Protocol, property::Peer, property::World};
    use std::{hash::Hash, sync::Arc};

    fn generic_1<P: Protocol>() {
        fields! { Coverage<P> { name: &'static str, probe: Probe<P>, is_after_changes: bool } }
        methods! { Coverage<P> { reachable(&'static str) -> Coverage<P>; after_changes(Coverage<P>) -> Coverage<P> } }
        enums! { Probe<P> { Reachable, Sometimes(Arc<Abstraction<P>>), States(Arc<Abstraction<P>>) } }
        aliases! { Abstraction<P> = dyn Fn(&Peer<'_, P>, &World<'_, P>, &mut dyn FnMut(u64)) + Send + Sync; }
    }

    fn generic_2<P: Protocol, A1: Fn(&World<'_, P>) -> bool + Send + Sync + 'static>() {
        methods! { Coverage<P> { sometimes(&'static str, A1) -> Coverage<P> } }
    }

    fn generic_3<P: Protocol, S: Hash, A1: Fn(&Peer<'_, P>, &World<'_, P>) -> S + Send + Sync + 'static>() {
        methods! { Coverage<P> { states<S>(&'static str, A1) -> Coverage<P> } }
    }

    fn generic_4<P: Protocol, S: Hash, A1: Fn(&P, &P) -> S + Send + Sync + 'static>() {
        methods! { Coverage<P> { pairs<S>(&'static str, A1) -> Coverage<P> } }
    }

    fn generic_5<A1: Hash + ?Sized>() {
        functions! { hash(&A1) -> u64; }
    }
}

mod dynamic {
    use rumormill_core::dynamic::{
        Config, Dynamic, Erase, Hosted, Local, Message, Request, Sendable, Threading, Timer, coverage, property,
    };

    use rumormill_core::{
        Announcement, Init, Launch, ParameterError, Parameters, Protocol, Rng, Wire, WireError, coverage::Coverage,
        property::Property,
    };
    use serde::Serialize;
    use std::{any::Any, fmt::Debug};

    fn items() {
        implements! { Local, Sendable: Debug + Send + Sync; Request: Debug; }
    }

    fn generic_1<P: Launch, This: Erase<P>>() {
        methods! {
            This as Erase<P> {
                state(P) -> Box<This::State>; config(_) -> Box<This::Config>; message(_) -> Box<This::Message>;
                timer(_) -> Box<This::Timer>;
            }
        }
    }

    fn generic_2<P: Protocol + 'static>() {
        functions! { coverage<P>(Coverage<P>) -> Coverage<Dynamic>; property<P>(&Property<P>) -> Property<Dynamic>; }
    }

    fn generic_3<This: Hosted>() {
        methods! {
            This as Hosted {
                new_peer(&This::Config, Init) -> This; draw_operation(&This::Config, &mut Rng, u64) -> Option<String>;
                reconfigure(&This::Config, &Parameters) -> Result<This::Config, ParameterError>;
                parse_request(&This::Config, &str) -> Option<This::Request>;
                decode_message(&This::Config, &[u8]) -> Result<This::Message, WireError>;
                max_message_bytes(&This::Config) -> usize; takes_announcements(&This::Config) -> bool;
                announce_next(&mut This, &This::Config, Announcement<'_, This>);
            }
        }
    }

    fn generic_4<P: Launch>() {
        implements! { P: Hosted; }
    }

    fn generic_5<T: Threading + Erase<P>, P: Launch>() {
        methods! {
            Dynamic<T> { new<P>(P) -> Dynamic<T> } Config<T> { new<P>(P::Config) -> Config<T> }
            Message<T> { new<P>(P::Message) -> Message<T> } Timer<T> { new<P>(P::Timer) -> Timer<T> }
        }
    }

    fn generic_6<T: Threading>() {
        methods! { Dynamic<T> { as_any(&Dynamic<T>) -> &dyn Any } }
        aliases! {
            <Dynamic<T> as Protocol>::Config = Config<T>; <Dynamic<T> as Protocol>::Message = Message<T>;
            <Dynamic<T> as Protocol>::Timer = Timer<T>; <Dynamic<T> as Protocol>::Request = Request;
            <Dynamic<T> as Protocol>::Indication = Box<dyn Debug>;
        }
        implements! {
            Dynamic<T>: Hosted + Protocol; Message<T>: Clone + Debug + Serialize + Wire; Timer<T>: Clone + Debug;
        }
    }

    fn generic_7<T: Threading, P: 'static>() {
        methods! { Dynamic<T> { downcast_ref<P>(&Dynamic<T>) -> &P } }
    }

    fn generic_8<T: Threading + Erase<P>, P: Launch + Clone + 'static>() {
        methods! { Dynamic<T> { clone_as<P>(&Dynamic<T>) -> Dynamic<T> } }
    }

    fn generic_9<T: Threading, P: Protocol + 'static>() {
        methods! {
            Config<T> { downcast_ref<P>(&Config<T>) -> &P::Config }
            Message<T> { downcast_ref<P>(&Message<T>) -> &P::Message }
            Timer<T> { downcast_ref<P>(&Timer<T>) -> &P::Timer }
        }
    }

    fn generic_10<A1: Debug + 'static>() {
        methods! { Request { new(A1) -> Request } }
    }
}

mod escape {
    use rumormill_core::escape::{csv, terminal};

    use std::fmt::Display;

    fn items() {
        let _: &dyn Display = &csv(crate::value::<&str>());
        let _: &dyn Display = &terminal(crate::value::<&str>());
    }
}

mod membership {
    use rumormill_core::membership::{Event, EventRecord, Gone, Member, MemberState, MembershipTable, Rules};

    use serde::Serialize;
    use std::fmt::Debug;

    fn generic_1<T: Clone>() {
        implements! { Member<T>: Clone; }
    }

    fn generic_2<T: Debug>() {
        implements! { Member<T>: Debug; }
    }

    fn generic_3<T: Serialize>() {
        implements! { Member<T>: Serialize; }
    }

    fn generic_4<N: Clone, T: Clone>() {
        implements! { MembershipTable<N, T>: Clone; }
    }

    fn generic_5<N: Debug, T: Debug>() {
        implements! { MembershipTable<N, T>: Debug; }
    }

    fn generic_6<N: Serialize, T: Serialize>() {
        implements! { MembershipTable<N, T>: Serialize; }
    }
}

mod parameters {
    use rumormill_core::parameters::{choice, count, current_name, declared_name, flag, span, with_current_names};

    use rumormill_core::{ParameterError, Parameters};
    use std::{collections::BTreeMap, ops::RangeInclusive, time::Duration};

    fn items() {
        functions! {
            declared_name(&Parameters, &str) -> &str; flag(&Parameters, &str) -> Result<bool, ParameterError>;
            count(&Parameters, &str, u64, RangeInclusive<u64>) -> Result<u64, ParameterError>;
            span(&Parameters, &str, Duration) -> Result<Duration, ParameterError>;
        }
    }

    fn generic_1<A1: Fn(&str) -> bool>() {
        functions! { current_name(&str, A1) -> Option<&'static str>; }
    }

    fn generic_2<T: Clone, A1: Fn(&str) -> bool>() {
        functions! { with_current_names<T>(&BTreeMap<String, T>, A1) -> BTreeMap<String, T>; }
    }

    fn generic_3<T: Copy>() {
        functions! { choice<T>(&Parameters, &str, &[(T, &str)]) -> Result<Option<T>, ParameterError>; }
    }
}

mod plan {
    use rumormill_core::plan::{
        Clients, Disk, DiskFault, Fault, FaultKind, Intercept, LOST_COMMITS_MAX, Latency, Matrix, Messages, NatKind,
        Nemesis, Peers, Plan, Timed, Trigger,
    };

    use serde::{Serialize, de::DeserializeOwned};
    use std::{fmt::Debug, fmt::Display, ops::Range, sync::Arc, time::Duration};

    fn items() {
        variants! {
            Intercept {
                DropNext, DelayNext(Duration), DuplicateNext(Duration), DropFor(Duration), HoldFor(Duration), Hold,
                Release,
            }
            Trigger { AfterWrite, BeforeSend(Option<String>), Reached(String), Entered(String) }
            FaultKind { Crash, Partition, Pause, Loss, Delay, Duplicate, Clock, Kill }
            Latency { Sites { names: Arc<[String]>, matrix: Arc<Matrix> } }
            Fault {
                Shutdown { peers: Peers }, Disk { peers: Peers, fault: DiskFault },
                Intercept { messages: Messages, action: Intercept }, DropInFlight, Wait,
                When { trigger: Trigger, peers: Peers, nth: u32, faults: Vec<Timed> }, Nemesis(Nemesis),
                Clients(Clients), Nat { peers: Peers, kind: NatKind, timeout: Duration },
            }
            NatKind { Public, FullCone, Restricted, PortRestricted, Symmetric }
            DiskFault { Copy, RollBack { detected: bool }, LoseTail { commits: u32 }, Corrupt, Fill, Free }
            Peers { Role(String), Triggering }
        }
        implements! {
            Intercept, FaultKind, NatKind, DiskFault: Copy + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Messages: Clone + Debug + DeserializeOwned + Display + PartialEq + Send + Serialize + Sync;
            Trigger: Clone + Debug + DeserializeOwned + Display + Eq + Send + Serialize + Sync;
            Clients, Nemesis: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync;
        }
        literals! {
            Messages { from: Peers, to: Peers, kind: Option<String> }
            Clients { count: u32, duration: Duration, timeout: Duration, peers: Peers }
            Nemesis {
                duration: Duration, settle: Duration, kinds: Vec<FaultKind>, peers: Peers, down_max: Option<u32>,
                lose_disks: Peers, requests: Vec<String>,
            }
        }
        constants! {
            Messages::ALL: Messages; FaultKind::ALL: [FaultKind; 8]; NatKind::ALL: [NatKind; 5]; LOST_COMMITS_MAX: u32;
        }
        methods! {
            Messages { of_kind(&str) -> Messages } Clients { new(u32, Duration) -> Clients }
            FaultKind { name(FaultKind) -> &'static str } Nemesis { new(Duration) -> Nemesis }
            Plan {
                with_loss(Plan, f64) -> Plan; with_fault(Plan, Duration, Fault) -> Plan;
                with_partition(Plan, Range<Duration>, Peers) -> Plan; with_crash(Plan, Range<Duration>, Peers) -> Plan;
                with_nemesis(Plan, Nemesis) -> Plan; with_clients(Plan, Clients) -> Plan; is_adaptive(&Plan) -> bool;
            }
            Fault {
                is_adaptive(&Fault) -> bool; peers(&Fault) -> Vec<&Peers>; peers_mut(&mut Fault) -> Vec<&mut Peers>;
                is_simulator_only(&Fault) -> bool;
            }
            NatKind { name(NatKind) -> &'static str }
        }
    }
}

mod plan_words {
    use rumormill_core::plan::words::REQUEST;

    fn items() {
        constants! { REQUEST: &str; }
    }
}

mod property {
    use rumormill_core::property::{Invariant, Monitor, Peer, Property, Rule, Sighting, Verdict, World};

    use rumormill_core::{Protocol, trace::Kind};
    use std::{fmt::Debug, fmt::Display, sync::Arc};

    fn items() {
        let _: Option<&dyn Monitor> = None;
        let _: Option<&dyn Verdict> = None;
        let _: Option<&dyn Sighting> = None;
        implements! { bool: Verdict; bool: Sighting; }
    }

    fn generic_1<This: Monitor>() {
        methods! { This as Monitor { reads(&This, Kind) -> bool; fork(&This) -> Option<Box<dyn Monitor + Send>> } }
    }

    fn generic_2<
        P: Protocol,
        S: Clone + Default + Send + Sync + 'static,
        V: Verdict,
        A1: Fn(&mut S, &Peer<'_, P>, &World<'_, P>) -> V + Send + Sync + 'static,
    >() {
        methods! { Property<P> { incremental<S, V>(&'static str, &'static str, A1) -> Property<P> } }
    }

    fn generic_3<P: Protocol>() {
        implements! { Property<P>: Clone + Debug; Rule<P>: Clone; Peer<'_, P>: Copy; }
        variants! { Rule<P> { Incremental(Arc<dyn Invariant<P>>) } }
    }

    fn generic_4<P: Protocol, This: Invariant<P>>() {
        methods! {
            This as Invariant<P> {
                check(&mut This, &Peer<'_, P>, &World<'_, P>) -> Result<(), String>;
                fork(&This) -> Box<dyn Invariant<P>>;
            }
        }
    }

    fn generic_5<E: Display>() {
        implements! { Result<(), E>: Verdict; }
    }

    fn generic_6<T: Display>() {
        implements! { Option<T>: Sighting; }
    }

    struct UserInvariant<This>(This);
    impl<P: Protocol, This: Invariant<P>> Invariant<P> for UserInvariant<This>
    where
        Self: Send + Sync,
    {
        fn check(&mut self, _: &Peer<'_, P>, _: &World<'_, P>) -> Result<(), String> {
            crate::value()
        }
        fn fork(&self) -> Box<dyn Invariant<P>> {
            crate::value()
        }
    }
}

mod testing {
    use rumormill_core::testing::Effect;

    use std::fmt::Debug;

    fn generic_1<Message: Debug, Timer: Debug, Indication: Debug>() {
        implements! { Effect<Message, Timer, Indication>: Debug; }
    }

    fn generic_2<Message: Clone, Timer: Clone, Indication: Clone>() {
        implements! { Effect<Message, Timer, Indication>: Clone; }
    }

    fn generic_3<Message: PartialEq, Timer: PartialEq, Indication: PartialEq>() {
        implements! { Effect<Message, Timer, Indication>: PartialEq; }
    }
}

mod trace {
    use rumormill_core::trace::{COMPLETED, Event, LABEL, REACHED, Sink};

    fn items() {
        constants! { REACHED: &str; COMPLETED: &str; }
        let _: Option<&dyn Sink> = None;
        implements! { Vec<Event>: Sink; }
    }
}

mod view {
    use rumormill_core::view::{
        CELL, ENTRIES_MAX, FAILED, INVOKED, LOG, MATRIX, NOTES, PEERS_MAX, REQUESTS, RETURNED, ROLE, VIEW, View,
    };

    use std::fmt::Debug;

    fn items() {
        constants! {
            ROLE: &str; LOG: &str; CELL: &str; MATRIX: &str; INVOKED: &str; RETURNED: &str; FAILED: &str;
            REQUESTS: &str; VIEW: &str; NOTES: [&str; 10]; PEERS_MAX: u32; ENTRIES_MAX: u64;
        }
        variants! { View { Graph, SpaceTime, States, Metrics, Replicas } }
        implements! { View: Copy + Debug + Eq + Send + Sync; }
    }
}
