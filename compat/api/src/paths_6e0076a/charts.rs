//! Additions to the public API of `rumormill_charts` in release 6e0076a.

mod root {
    use rumormill_charts::{
        Actor, Builder, Bus, BusError, Chart, Event, Full, Machine, Message, On, Peer, Snapshot, State, topic_matches,
    };

    use rumormill_core::{Instant, Launch, Never, Protocol, Wire};
    use serde::{Serialize, de::DeserializeOwned};
    use std::fmt::Debug;

    fn items() {
        implements! { BusError, BusError: From<Full>; }
        functions! { topic_matches(&str, &str) -> bool; }
    }

    fn generic_1<P: Clone + Send + 'static>() {
        implements! { Bus<P>: Default; }
    }

    fn generic_2<P: 'static>() {
        implements! { Bus<P>: Debug; }
    }

    fn generic_3<D, P>() {
        implements! { Builder<D, P>, On<D, P>, State<D, P>: Debug; Chart<D, P>: Clone + Debug; }
        methods! { Chart<D, P> { unhandled(&Chart<D, P>, &[&str]) -> Vec<(&'static str, &str)> } }
    }

    fn generic_4<P: Default>() {
        methods! { Event<P> as From<&'static str> { from(&'static str) -> Event<P> } }
    }

    fn generic_5<P: Clone>() {
        implements! { Event<P>, Message<P>: Clone; }
    }

    fn generic_6<P: Debug>() {
        implements! { Event<P>, Message<P>: Debug; }
    }

    fn generic_7<P: PartialEq>() {
        implements! { Event<P>, Message<P>: PartialEq; }
    }

    fn generic_8<P: Eq>() {
        implements! { Event<P>: Eq; }
    }

    fn generic_9<P: Serialize>() {
        implements! { Event<P>, Message<P>: Serialize; }
    }

    fn generic_10<D: Clone, P: Clone>() {
        implements! { Machine<D, P>, Snapshot<D, P>: Clone; }
    }

    fn generic_11<D: Serialize, P: Serialize>() {
        implements! { Machine<D, P>, Snapshot<D, P>: Serialize; }
    }

    fn generic_12<D: Debug, P>() {
        implements! { Machine<D, P>: Debug; }
    }

    fn generic_13<P: Clone + Debug + Serialize + DeserializeOwned>() {
        implements! { Message<P>: Wire; }
    }

    fn generic_14<A: Actor>() {
        aliases! {
            <Peer<A> as Protocol>::Config = Chart<A, <A as Actor>::Payload>;
            <Peer<A> as Protocol>::Message = Message<<A as Actor>::Payload>; <Peer<A> as Protocol>::Timer = Instant;
            <Peer<A> as Protocol>::Request = Event<<A as Actor>::Payload>; <Peer<A> as Protocol>::Indication = Never;
        }
        implements! { Peer<A>: Launch + Protocol + Serialize; }
    }

    fn generic_15<A: Clone + Actor>()
    where
        A::Payload: Clone,
    {
        implements! { Peer<A>: Clone; }
    }

    fn generic_16<A: Debug + Actor>()
    where
        A::Payload: Debug,
    {
        implements! { Peer<A>: Debug; }
    }

    fn generic_17<D: Debug, P: Debug>() {
        implements! { Snapshot<D, P>: Debug; }
    }

    fn generic_18<D: PartialEq, P: PartialEq>() {
        implements! { Snapshot<D, P>: PartialEq; }
    }
}
