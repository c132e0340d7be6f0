//! The public API of `rumormill_core` at fd13aca: roll, testing, time, trace.

mod roll {
    use rumormill_core::roll::{Event, Gone, Happened, Member, Roll, Rules, Standing};

    use rumormill_core::Instant;
    use serde::{Serialize, de::DeserializeOwned};
    use std::{collections::BTreeMap, collections::VecDeque, fmt::Debug, time::Duration};

    fn items() {
        literals! {
            Rules { silence: Duration, reported_silence: Duration, remember: Duration, members_max: usize }
            Happened { at: Instant, event: Event, by: Option<String> }
            Gone { since: Instant, events: VecDeque<Happened> }
        }
        enums! {
            Standing { Alive, Suspect }
            Event { Register, Update, Remove, ProbeOk, ProbeFail, Leave, Gone }
        }
        implements! {
            Rules: Copy + Debug + Default + Eq + Send + Sync;
            Standing, Event: Copy + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Happened: Clone + Debug + DeserializeOwned + Eq + Send + Serialize + Sync;
            Gone: Clone + Debug + DeserializeOwned + Send + Serialize + Sync;
        }
    }

    fn generic_1<T>() {
        literals! {
            Member<T> {
                standing: Standing, last_alive: Instant, incarnation: u64, reporters: BTreeMap<String, Instant>,
                events: VecDeque<Happened>, about: T,
            }
        }
        methods! {
            Member<T> {
                lives(&mut Member<T>, Instant, Event); heard(&mut Member<T>, Instant);
                silent(&Member<T>, Instant) -> Duration;
            }
        }
    }

    fn generic_2<N: Ord + Clone, T: Default>() {
        methods! {
            Roll<N, T> {
                new(Rules) -> Roll<N, T>; with(Roll<N, T>, Rules) -> Roll<N, T>; resume(&mut Roll<N, T>, Instant);
                members(&Roll<N, T>) -> &BTreeMap<N, Member<T>>; members_mut(&mut Roll<N, T>) -> _;
                member_mut(&mut Roll<N, T>, &N) -> Option<&mut Member<T>>; gone(&Roll<N, T>) -> &BTreeMap<N, Gone>;
                register(&mut Roll<N, T>, &N, Instant) -> Option<&mut Member<T>>;
                report(&mut Roll<N, T>, &N, String, Instant); sweep(&mut Roll<N, T>, Instant) -> Vec<N>;
                suspects(&Roll<N, T>) -> Vec<N>; probed(&mut Roll<N, T>, &N, bool, Instant) -> Option<T>;
                leave(&mut Roll<N, T>, &N, Instant) -> Option<T>;
            }
        }
    }
}

mod testing {
    use rumormill_core::testing::{Disks, Effect, EffectOf, TestHost, TestPeer};

    use rumormill_core::{Context, Host, Instant, PeerId, Protocol};
    use std::{cell::RefCell, collections::BTreeMap, fmt::Debug, time::Duration};

    fn items() {
        aliases! { Disks = BTreeMap<(PeerId, Vec<u8>), Vec<u8>>; }
        literals! { TestHost { disk: RefCell<Disks> } }
        implements! { TestHost: Debug + Default + Host + Send; }
    }

    fn generic_1<P: Protocol>() {
        aliases! {
            EffectOf<P> = Effect<<P as Protocol>::Message, <P as Protocol>::Timer, <P as Protocol>::Indication>;
        }
    }

    fn generic_2<Message, Timer, Indication>() {
        enums! {
            Effect<Message, Timer, Indication> {
                Send { to: PeerId, message: Message }, SetTimer { after: Duration, timer: Timer }, Indicate(Indication),
                Persist { key: Vec<u8>, value: Option<Vec<u8>> },
                Progress { target: &'static str, current: u64, goal: u64 }, Done, Observed(String),
            }
        }
    }

    fn generic_3<P: Protocol>() {
        fields! {
            TestPeer<P> {
                state: P, me: PeerId, now: Instant, neighbors: Vec<PeerId>, config: P::Config, host: TestHost,
            }
        }
        methods! {
            TestPeer<P> {
                new(P, P::Config, PeerId, &[PeerId]) -> TestPeer<P>; start(&mut TestPeer<P>) -> Vec<EffectOf<P>>;
                message(&mut TestPeer<P>, PeerId, P::Message) -> Vec<EffectOf<P>>;
                timer(&mut TestPeer<P>, P::Timer) -> Vec<EffectOf<P>>;
                request(&mut TestPeer<P>, P::Request) -> Vec<EffectOf<P>>;
            }
        }
    }

    fn generic_4<P: Protocol, A1: FnOnce(&mut P, &mut Context<'_, P>)>() {
        methods! { TestPeer<P> { activate(&mut TestPeer<P>, A1) -> Vec<EffectOf<P>> } }
    }
}

mod time {
    use rumormill_core::time::{Instant, nanos};

    use std::time::Duration;

    fn items() {
        functions! { nanos(Duration) -> u64; }
    }
}

mod trace {
    use rumormill_core::trace::{
        BODY_BYTES_MAX, Event, EventId, Kind, POSITION, RANGES, RANGES_MAX, RELATED_MAX, Sink, ranges_text,
        related_peers, related_text,
    };

    use rumormill_core::{Instant, PeerId};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{borrow::Cow, fmt::Debug, hash::Hash};

    fn items() {
        literals! {
            Event {
                id: EventId, time: Instant, peer: PeerId, community: Cow<str>, kind: Kind, other: Option<PeerId>,
                cause: Option<EventId>, name: Cow<str>, value: u64, goal: u64, bytes: u64, text: String, body: Vec<u8>,
            }
            EventId { 0: u64 }
        }
        methods! {
            Event { new(EventId, Instant, PeerId, Kind) -> Event }
            EventId { new(u32, u64) -> EventId; peerid(EventId) -> u32 }
            Kind { name(Kind) -> &'static str; from_name(&str) -> Option<Kind> }
        }
        functions! { ranges_text(&[(f64, f64)]) -> String; related_peers(&str) -> _; EventId(u64) -> EventId; }
        constants! {
            EventId::COUNT_BITS: u32; POSITION: &str; RANGES: &str; RANGES_MAX: usize; RELATED_MAX: usize;
            BODY_BYTES_MAX: usize; Kind::ALL: [Kind; 19];
        }
        variants! {
            Kind {
                Started, Stopped, Crashed, Restarted, Joined, Sent, Delivered, Dropped, Timer, Indicated, Progress,
                Entered, Exited, Note, Fault, Done, Violated, Measured, Related,
            }
        }
        implements! {
            Event: Clone + Debug + DeserializeOwned + PartialEq + Send + Serialize + Sync;
            EventId: Copy + Debug + Default + DeserializeOwned + Hash + Ord + Send + Serialize + Sync;
            Kind: Copy + Debug + DeserializeOwned + Hash + Ord + Send + Serialize + Sync;
        }
    }

    fn generic_1<A1: IntoIterator<Item = PeerId>>() {
        functions! { related_text(A1) -> String; }
    }

    fn generic_2<This: Sink>() {
        methods! { This as Sink { event(&mut This, &Event) } }
    }

    struct UserSink<This>(This);
    impl<This: Sink> Sink for UserSink<This> {
        fn event(&mut self, _: &Event) {}
    }
}
