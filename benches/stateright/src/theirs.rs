//! The models in stateright, with its own clients and linearizability tester.

use std::borrow::Cow;
use std::marker::PhantomData;

use stateright::actor::register::{RegisterActor, RegisterMsg};
use stateright::actor::{Actor, ActorModel, Id, Network, Out};
use stateright::semantics::register::Register;
use stateright::semantics::{ConsistencyTester, LinearizabilityTester};
use stateright::{Checker, Expectation, Model};

use crate::servers::{EMPTY, Message, SERVERS, Server};

#[derive(Clone)]
struct Host<S>(PhantomData<S>);

/// Converts a message between the two enums, which have the same variants.
macro_rules! convert {
    ($message:expr, $from:ident, $to:ident) => {
        match $message {
            $from::Put(id, value) => $to::Put(id, value),
            $from::Get(id) => $to::Get(id),
            $from::PutOk(id) => $to::PutOk(id),
            $from::GetOk(id, value) => $to::GetOk(id, value),
            $from::Internal(message) => $to::Internal(message),
        }
    };
}

impl<S: Server> Actor for Host<S> {
    type Msg = RegisterMsg<u64, char, S::Internal>;
    type State = S;
    type Timer = ();
    type Random = ();
    type Storage = ();

    fn on_start(&self, _: Id, _: &Option<()>, _: &mut Out<Self>) -> S {
        S::default()
    }

    fn on_msg(&self, me: Id, state: &mut Cow<S>, from: Id, message: Self::Msg, out: &mut Out<Self>) {
        let (mut next, mut sends) = (**state, Vec::new());
        next.handle(
            usize::from(me) as u8,
            usize::from(from) as u8,
            convert!(message, RegisterMsg, Message),
            &mut sends,
        );
        sends.into_iter().for_each(|(to, it)| out.send(usize::from(to).into(), convert!(it, Message, RegisterMsg)));
        if next != **state {
            *state = Cow::Owned(next);
        }
    }
}

fn count<M: Model<State: Clone + PartialEq, Action: Clone + PartialEq>>(checker: impl Checker<M>) -> u64 {
    let checker = checker.join();
    assert!(checker.discoveries().is_empty(), "the register is not linearizable");
    checker.unique_state_count() as u64
}

pub fn check<S: Server>(clients: u8, threads: usize, is_depth_first: bool) -> u64 {
    let checker = ActorModel::new((), LinearizabilityTester::new(Register(EMPTY)))
        .actors((0..SERVERS).map(|_| RegisterActor::Server(Host::<S>(PhantomData))))
        .actors((0..clients).map(|_| RegisterActor::Client { put_count: 1, server_count: SERVERS.into() }))
        .init_network(Network::new_unordered_nonduplicating([]))
        .record_msg_out(RegisterMsg::record_invocations)
        .record_msg_in(RegisterMsg::record_returns)
        .property(Expectation::Always, "linearizable", |_, state| state.history.is_consistent())
        .checker()
        .threads(threads);
    if is_depth_first { count(checker.spawn_dfs()) } else { count(checker.spawn_bfs()) }
}
