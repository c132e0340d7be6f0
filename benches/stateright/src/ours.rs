//! The models as Rumormill protocols. Their clients are peers that behave like stateright's.

use rumormill_check::jepsen::Checker;
use rumormill_core::property::Property;
use rumormill_core::view::INVOKED;
use rumormill_core::{Context, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Seat, Wire};
use rumormill_search::{Budgets, Exhaustive};
use rumormill_sim::Settings;
use serde::{Deserialize, Serialize};

use crate::servers::{EMPTY, Message, SERVERS, Server};

#[derive(Clone, Serialize)]
enum Node<S> {
    Server(S),
    /// The number of replies that it has.
    Client(u8),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Packet<S: Server>(Message<S::Internal>);

impl<S: Server> Wire for Packet<S> {}

impl<S: Server> Protocol for Node<S> {
    type Config = ();
    type Message = Packet<S>;
    type Timer = Never;
    type Request = Never;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        let me = cx.me.0 - 1;
        if let Self::Client(_) = self {
            let value = char::from(b'A' + me as u8 - SERVERS);
            cx.publish(INVOKED, me, format_args!(r#"{{"f":"write","value":{}}}"#, value as u8));
            cx.send(PeerId(me % u64::from(SERVERS) + 1), Packet(Message::Put(me, value)));
        }
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, Packet(message): Packet<S>) {
        let me = cx.me.0 - 1;
        match (self, message) {
            (Self::Server(server), message) => {
                let mut sends = Vec::new();
                server.handle(me as u8, from.0 as u8 - 1, message, &mut sends);
                sends.into_iter().for_each(|(to, message)| cx.send_to(u32::from(to) + 1, Packet(message)));
            }
            (Self::Client(replies @ 0), Message::PutOk(id)) => {
                *replies = 1;
                cx.complete(id, r#"{"type":"ok"}"#);
                cx.publish(INVOKED, 2 * me, format_args!(r#"{{"f":"read"}}"#));
                cx.send(PeerId((me + 1) % u64::from(SERVERS) + 1), Packet(Message::Get(2 * me)));
            }
            (Self::Client(replies @ 1), Message::GetOk(id, value)) => {
                *replies = 2;
                let value = if value == EMPTY { "null".into() } else { (value as u8).to_string() };
                cx.complete(id, &format!(r#"{{"type":"ok","value":{value}}}"#));
            }
            _ => {}
        }
    }
}

impl<S: Server> Launch for Node<S> {
    fn config(_: &Parameters) -> Result<(), ParameterError> {
        Ok(())
    }

    fn peer((): &(), seat: Seat) -> Self {
        if seat.peerid <= SERVERS.into() { Self::Server(S::default()) } else { Self::Client(0) }
    }

    fn properties() -> Vec<Property<Self>> {
        "register".parse::<Checker>().iter().map(Checker::property).collect()
    }
}

pub fn check<S: Server>(clients: u8, threads: usize) -> u64 {
    let check = Exhaustive::new::<Node<S>>(Settings::new(1, (SERVERS + clients).into()));
    let verdict = check.budgets(Budgets::default()).threads(threads as u32).memory_limit(16 << 30).check();
    verdict.expect("the register is linearizable").completed[0].states
}
