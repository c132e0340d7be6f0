//! The public API of `rumormill_charts` at fd13aca.

mod root {
    use rumormill_charts::{
        Actor, Answer, Builder, Bus, BusError, Chart, ChartError, Cx, Event, Full, LINES_MAX, Machine, Message, On,
        Peer, QUEUE_MAX, Snapshot, SnapshotError, State, Step, TimerId, To, export, hears,
    };

    use rumormill_core::{Instant, Seat, property::Property};
    use serde::{Serialize, de::DeserializeOwned};
    use std::{borrow::Cow, fmt::Debug, fmt::Display, time::Duration};

    use crate::value;

    fn items() {
        variants! {
            BusError { Twice(String), Missing(String), Full(Full) }
            ChartError {
                Twice(&'static str), Missing { missing: &'static str, by: &'static str }, Circle(&'static str),
                Outside { state: &'static str, initial: &'static str }, Unreachable(&'static str), Many,
            }
            SnapshotError {
                Chart { taken: String, chart: &'static str }, Missing(String),
                Passed { state: &'static str, initial: &'static str }, Regions(&'static str), Many,
            }
        }
        constants! { Full: Full; QUEUE_MAX: usize; LINES_MAX: usize; }
        enums! { Answer { Handled, Unhandled, Super, Trans(To) } }
        literals! { Step { machine: Cow<str>, signal: Option<Cow<str>>, from: &'static str, to: &'static str } }
        functions! { hears(&str, &str) -> bool; }
        implements! {
            BusError, ChartError, SnapshotError: Clone + Eq + Send + Sync + std::error::Error;
            Full: Copy + Eq + Send + Sync + std::error::Error; Answer, To: Copy + Debug + Eq + Send + Sync;
            Step: Clone + Debug + Display + Eq + Send + Serialize + Sync;
            TimerId: Copy + Debug + DeserializeOwned + Ord + Send + Serialize + Sync;
        }
    }

    fn generic_1<P: Clone + Send + 'static>() {
        methods! {
            Bus<P> {
                new() -> Bus<P>; lost(&Bus<P>) -> u64; step(&mut Bus<P>) -> bool; run(&mut Bus<P>);
                due(&Bus<P>) -> Option<Instant>; advance(&mut Bus<P>, Instant);
            }
        }
    }

    fn generic_2<P: Clone + Send + 'static, D: Send + 'static, A1: Into<String>>() {
        methods! { Bus<P> { join<D>(&mut Bus<P>, u32, A1, Machine<D, P>) -> Result<(), BusError> } }
    }

    fn generic_3<P: Clone + Send + 'static, D: 'static>() {
        methods! { Bus<P> { machine<D>(&Bus<P>, &str) -> Option<&Machine<D, P>> } }
    }

    fn generic_4<P: Clone + Send + 'static, A1: Into<Event<P>>>() {
        methods! {
            Bus<P> { post(&mut Bus<P>, &str, A1) -> Result<(), BusError>; publish(&mut Bus<P>, &str, A1) -> usize }
        }
    }

    fn generic_5<D, P>() {
        methods! {
            Builder<D, P> {
                state(Builder<D, P>, State<D, P>) -> Builder<D, P>;
                begin(Builder<D, P>, &'static str) -> Result<Chart<D, P>, ChartError>;
            }
            Chart<D, P> {
                build(&'static str) -> Builder<D, P>; name(&Chart<D, P>) -> &'static str;
                signals(&Chart<D, P>) -> Vec<&'static str>; unheard(&Chart<D, P>, &[&str]) -> Vec<(&'static str, &str)>;
                drawing(&Chart<D, P>) -> rumormill_core::chart::Chart;
            }
            Cx<D, P> {
                defer(&mut Cx<D, P>, Event<P>) -> Result<(), Full>; recall(&mut Cx<D, P>) -> Result<bool, Full>;
                now(&Cx<D, P>) -> Instant; cancel(&mut Cx<D, P>, TimerId) -> bool;
                cancel_all(&mut Cx<D, P>, &str) -> usize;
            }
            Machine<D, P> {
                start(&Chart<D, P>, D) -> Machine<D, P>; state(&Machine<D, P>) -> &'static str;
                is_in(&Machine<D, P>, &str) -> bool; has_ended(&Machine<D, P>) -> bool; name(&Machine<D, P>) -> &str;
                data(&Machine<D, P>) -> &D; step(&mut Machine<D, P>) -> bool; run(&mut Machine<D, P>);
                due(&Machine<D, P>) -> Option<Instant>; take_sent(&mut Machine<D, P>) -> Vec<(String, Event<P>)>;
                spy(&Machine<D, P>) -> _; trace(&Machine<D, P>) -> Vec<&Step>; clear(&mut Machine<D, P>);
                instrument(&mut Machine<D, P>, bool);
                restore(&Chart<D, P>, Snapshot<D, P>) -> Result<Machine<D, P>, SnapshotError>;
            }
            Snapshot<D, P> { at(Snapshot<D, P>, Instant) -> Snapshot<D, P> }
            On<D, P> {
                go(On<D, P>, &'static str) -> State<D, P>; go_back(On<D, P>, &'static str) -> State<D, P>;
                go_back_deep(On<D, P>, &'static str) -> State<D, P>;
            }
            State<D, P> {
                new(&'static str) -> State<D, P>; within(State<D, P>, &'static str) -> State<D, P>;
                initial(State<D, P>, &'static str) -> State<D, P>; region(State<D, P>, Chart<D, P>) -> State<D, P>;
                on(State<D, P>, &'static str) -> On<D, P>;
            }
        }
        fields! { Cx<D, P> { data: &mut D } }
    }

    fn generic_6<D, P, A1: Into<Event<P>>>() {
        methods! {
            Cx<D, P> {
                post(&mut Cx<D, P>, A1) -> Result<(), Full>; post_first(&mut Cx<D, P>, A1) -> Result<(), Full>;
                after(&mut Cx<D, P>, Duration, A1) -> Result<TimerId, Full>;
                every(&mut Cx<D, P>, Duration, Duration, A1) -> Result<TimerId, Full>;
            }
            Machine<D, P> { post(&mut Machine<D, P>, A1) -> Result<(), Full>; handle(&mut Machine<D, P>, A1) }
        }
    }

    fn generic_7<D, P, A1: Into<String>, A2: Into<Event<P>>>() {
        methods! { Cx<D, P> { transmit(&mut Cx<D, P>, A1, A2) -> Result<(), Full> } }
    }

    fn generic_8<D, P, A1: Into<String>>() {
        methods! { Cx<D, P> { scribble(&mut Cx<D, P>, A1) } }
    }

    fn generic_9<P>() {
        literals! {
            Event<P> { signal: Cow<str>, payload: P }
            Message<P> { key: String, signal: String, payload: P }
        }
    }

    fn generic_10<P, A1: Into<Cow<'static, str>>>() {
        methods! { Event<P> { new(A1, P) -> Event<P> } }
    }

    fn generic_11<D, P, A1: Into<Cow<'static, str>>>() {
        methods! {
            Machine<D, P> {
                named(&Chart<D, P>, A1, D) -> Machine<D, P>; named_at(&Chart<D, P>, A1, D, Instant) -> Machine<D, P>;
            }
        }
    }

    fn generic_12<D, P: Clone>() {
        methods! { Machine<D, P> { advance(&mut Machine<D, P>, Instant) } }
    }

    fn generic_13<D: Clone, P: Clone>() {
        methods! { Machine<D, P> { snapshot(&Machine<D, P>) -> Snapshot<D, P> } }
    }

    fn generic_14<This: Actor>() {
        aliases! { This::Payload = <This as Actor>::Payload; }
        methods! {
            This as Actor {
                chart() -> Result<Chart<This, This::Payload>, ChartError>; new(Seat) -> This; topic(&This) -> &str;
                properties() -> Vec<Property<Peer<This>>>;
            }
        }
    }

    fn generic_15<A: Actor>() {
        methods! { Peer<A> { machine(&Peer<A>) -> Option<&Machine<A, A::Payload>> } }
    }

    fn generic_16<D, P, A1: Fn(&D, &Event<P>) -> bool + Send + Sync + 'static>() {
        methods! { On<D, P> { when(On<D, P>, A1) -> On<D, P> } }
    }

    fn generic_17<D, P, A1: Fn(&mut Cx<'_, D, P>, &Event<P>) + Send + Sync + 'static>() {
        methods! { On<D, P> { run(On<D, P>, A1) -> On<D, P>; hook(On<D, P>, A1) -> State<D, P> } }
    }

    fn generic_18<D, P, A1: Fn(&mut Cx<'_, D, P>) + Send + Sync + 'static>() {
        methods! { State<D, P> { enter(State<D, P>, A1) -> State<D, P>; exit(State<D, P>, A1) -> State<D, P> } }
    }

    fn generic_19<D, P>()
    where
        P: Default,
    {
        methods! { State<D, P> { ends(State<D, P>) -> State<D, P> } }
    }

    fn generic_20<
        D,
        P,
        const N: usize,
        A1: Fn(&mut Cx<'_, D, P>, &Event<P>, [To; N]) -> Answer + Send + Sync + 'static,
    >() {
        methods! { State<D, P> { handle<N>(State<D, P>, [&'static str; N], A1) -> State<D, P> } }
    }

    struct UserActor<This>(This);
    impl<This: Actor> Actor for UserActor<This>
    where
        Self: Clone + Debug + Serialize + Send + Sync + Sized + 'static,
    {
        type Payload = This::Payload;
        fn chart() -> Result<Chart<Self, Self::Payload>, ChartError> {
            value()
        }
        fn new(_: Seat) -> Self {
            value()
        }
    }
}

mod export {
    use rumormill_charts::export::{SvgError, dot, mermaid, scxml, svg};

    use rumormill_core::chart::Chart;
    use std::{fmt::Debug, fmt::Display};

    fn items() {
        functions! { mermaid(&Chart) -> _; dot(&Chart) -> _; scxml(&Chart) -> _; svg(&Chart) -> Result<_, SvgError>; }
        implements! { SvgError: Clone + Eq + Send + Sync + std::error::Error; }
    }
}
