//! A Byzantine peer: an honest protocol whose outgoing messages a function replaces or drops.

use std::fmt;

use serde::{Serialize, Serializer};

use crate::{Context, Link, PeerId, Protocol};

/// Returns the message that a [`Byzantine`] peer sends to this receiver instead, or `None` to drop the message.
///
/// The context provides random numbers and the peer's own signatures. Messages sent through it are not tampered with.
pub type Tamper<P> =
    fn(&mut Context<'_, Byzantine<P>>, PeerId, <P as Protocol>::Message) -> Option<<P as Protocol>::Message>;

/// Runs the honest protocol `P`, but passes each message that it sends through a [`Tamper`] function.
///
/// The function is called once for each receiver, after the honest handler has returned, so the peer can equivocate.
/// Among [`roles!`](crate::roles!), this type differs from `P`, so properties over the peers of `P` leave it out.
#[derive(Clone)]
pub struct Byzantine<P: Protocol> {
    honest: P,
    tamper: Tamper<P>,
}

impl<P: Protocol> Byzantine<P> {
    /// Wraps the initial state of an honest peer.
    #[must_use]
    pub const fn new(honest: P, tamper: Tamper<P>) -> Self {
        Self { honest, tamper }
    }

    /// Returns the state of the honest protocol.
    #[must_use]
    pub const fn honest(&self) -> &P {
        &self.honest
    }

    fn drive(&mut self, cx: &mut Context<'_, Self>, activate: impl FnOnce(&mut P, &mut Context<'_, P>)) {
        let mut sent = Vec::new();
        let indications = cx.embed_with(
            cx.config,
            "",
            |_, to, message| sent.push((to, message)),
            |timer| timer,
            |cx| activate(&mut self.honest, cx),
        );
        for (to, message) in sent {
            if let Some(message) = (self.tamper)(cx, to, message) {
                cx.send(to, message);
            }
        }
        indications.into_iter().for_each(|indication| cx.indicate(indication));
    }
}

impl<P: Protocol> Protocol for Byzantine<P> {
    type Config = P::Config;
    type Message = P::Message;
    type Timer = P::Timer;
    type Request = P::Request;
    type Indication = P::Indication;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.drive(cx, P::on_start);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: P::Message) {
        self.drive(cx, |honest, cx| honest.on_message(cx, from, message));
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: P::Timer) {
        self.drive(cx, |honest, cx| honest.on_timer(cx, timer));
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: P::Request) {
        self.drive(cx, |honest, cx| honest.on_request(cx, request));
    }

    fn on_link(&mut self, cx: &mut Context<'_, Self>, peer: PeerId, link: Link) {
        self.drive(cx, |honest, cx| honest.on_link(cx, peer, link));
    }

    fn on_stop(&mut self, cx: &mut Context<'_, Self>) {
        self.drive(cx, P::on_stop);
    }
}

/// Shows only the honest state, because the function's address differs between runs.
impl<P: Protocol + fmt::Debug> fmt::Debug for Byzantine<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Byzantine").field(&self.honest).finish()
    }
}

impl<P: Protocol + Serialize> Serialize for Byzantine<P> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_newtype_struct("Byzantine", &self.honest)
    }
}
