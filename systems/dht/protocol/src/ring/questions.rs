//! Questions to other nodes: asked again when there is no answer, and given up when there is none for long.

use std::collections::BTreeMap;
use std::time::Duration;

use rumormill_core::{Context, Instant, PeerId};
use serde::Serialize;

use super::chord::SUCCESSORS_MAX;
use super::{Errand, Id, Indication, Message, Node, Ring, Step, Timer};

/// A node with so many questions takes no errands of others.
pub(super) const QUESTIONS_MAX: usize = 8192;

/// Questions that are not answered.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Questions {
    /// Boxed, for most nodes of a large ring have few.
    open: BTreeMap<u64, Box<Question>>,
    next: u64,
}

/// A question.
#[derive(Clone, Copy, Debug, Serialize)]
struct Question {
    /// Who is asked.
    of: Node,
    why: Why,
    /// How often.
    tries: u32,
    /// When last.
    at: Instant,
}

/// Why something is asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) enum Why {
    /// The first successor of this place: does it live, and whom does it know?
    Successor(u16),
    /// One that the first successor of this place has before itself: does it live?
    Candidate(u16),
    /// The predecessor of this place, because this node says that it is: does it live?
    Predecessor(u16, Node),
    /// This successor, whom its neighbor does not name any more: does it live?
    Missing(Node),
    /// The owner of a key that was looked up as load: does it live?
    Owner(u64),
    /// How soon does it answer? It may be the finger of this power.
    Near(u32),
    /// A lookup goes on there.
    Lookup {
        /// Which lookup.
        number: u64,
        /// Its key.
        key: Id,
    },
    /// An errand is handed on to it.
    Relay(Errand),
}

/// An answer.
#[derive(Clone, Debug)]
pub(super) enum Answer {
    /// Who is before a node, and who after it.
    Neighbors(Option<Node>, Vec<Node>),
    /// The next step of a lookup, and which place knows it.
    Step(u16, Step),
    /// It is there.
    Present,
}

impl Questions {
    /// How many there are.
    pub(super) fn count(&self) -> usize {
        self.open.len()
    }

    /// Is this being asked?
    pub(super) fn has(&self, is_it: impl Fn(Why) -> bool) -> bool {
        self.open.values().any(|question| is_it(question.why))
    }

    /// Forgets all of them.
    pub(super) fn clear(&mut self) {
        self.open.clear();
    }
}

impl Ring {
    /// Asks a node.
    pub(super) fn ask(&mut self, cx: &mut Context<'_, Self>, of: Node, why: Why) {
        self.questions.next += 1;
        let ticket = self.questions.next;
        self.questions.open.insert(ticket, Box::new(Question { of, why, tries: 0, at: cx.now }));
        self.send_question(cx, ticket);
    }

    fn send_question(&mut self, cx: &mut Context<'_, Self>, ticket: u64) {
        let Some(question) = self.questions.open.get_mut(&ticket) else { return };
        question.tries += 1;
        question.at = cx.now;
        let message = match question.why {
            Why::Successor(_) | Why::Candidate(_) | Why::Predecessor(..) | Why::Missing(_) => {
                Message::Ask { ticket, place: question.of.place() }
            }
            Why::Owner(_) | Why::Near(_) => Message::Ping { ticket },
            Why::Lookup { key, .. } => Message::Find { ticket, key },
            Why::Relay(errand) => Message::Relay { ticket, errand },
        };
        cx.send(question.of.peer(), message);
        cx.set_timer(cx.config.timeout, Timer::Late(ticket));
    }

    /// A question was answered. Old answers, and such that nobody asked for, are no news.
    pub(super) fn hear_answer(&mut self, cx: &mut Context<'_, Self>, from: PeerId, ticket: u64, answer: Answer) {
        let nodes = match &answer {
            Answer::Neighbors(_, nodes) => nodes.len(),
            Answer::Step(_, step) => step.nodes().len(),
            Answer::Present => 0,
        };
        if nodes > SUCCESSORS_MAX {
            return cx.indicate(Indication::Misbehaved { peer: from, why: "more nodes than a list may have" });
        }
        let Some(Question { of, why, tries, at }) = self.questions.open.get(&ticket).map(|it| **it) else { return };
        if of.peer() != from {
            return cx.indicate(Indication::Misbehaved { peer: from, why: "the answer to a question to another" });
        }
        // When it was asked more than once, nobody knows which time was answered.
        let round_trip = if tries == 1 { cx.now.since(at) } else { Duration::MAX };
        self.questions.open.remove(&ticket);
        match (why, answer) {
            (Why::Lookup { number, .. }, Answer::Step(place, step)) => self.hear_step(cx, number, of, place, step),
            (Why::Successor(place), Answer::Neighbors(before, list)) => {
                self.hear_successor(cx, place, of, before, &list);
            }
            (Why::Candidate(place), Answer::Neighbors(_, list)) => self.hear_candidate(cx, place, of, &list),
            (Why::Near(power), Answer::Present) => self.fingers.offer(power, of, round_trip),
            (Why::Owner(number), Answer::Present) => self.hear_owner(cx, number, of),
            // The predecessor lives, or who was missing: it stays. The errand is taken.
            (Why::Predecessor(..) | Why::Missing(_), Answer::Neighbors(..)) | (Why::Relay(_), Answer::Present) => {}
            (why, _) => {
                cx.indicate(Indication::Misbehaved { peer: from, why: "the answer to another question" });
                self.silent(cx, of, why);
            }
        }
    }

    /// A question is not answered in time: it is asked again, or whoever was asked is taken for dead.
    pub(super) fn late(&mut self, cx: &mut Context<'_, Self>, ticket: u64) {
        let Some(question) = self.questions.open.get(&ticket) else { return };
        if question.tries < cx.config.tries {
            self.send_question(cx, ticket);
        } else if let Some(question) = self.questions.open.remove(&ticket) {
            self.silent(cx, question.of, question.why);
        }
    }

    /// The link to a peer went down: questions to it are not answered any more.
    pub(super) fn lost(&mut self, cx: &mut Context<'_, Self>, peer: PeerId) {
        let of_peer = self.questions.open.iter().filter(|(_, question)| question.of.peer() == peer);
        let tickets: Vec<u64> = of_peer.map(|(&ticket, _)| ticket).collect();
        for ticket in tickets {
            if let Some(question) = self.questions.open.remove(&ticket) {
                self.silent(cx, question.of, question.why);
            }
        }
    }

    /// A node does not answer. Whoever was asked for one of its places may have others, and answer there.
    fn silent(&mut self, cx: &mut Context<'_, Self>, dead: Node, why: Why) {
        if matches!(why, Why::Successor(_) | Why::Candidate(_) | Why::Predecessor(..) | Why::Missing(_)) {
            self.places.forget(dead);
        } else {
            self.places.forget_peer(dead.peer());
            self.fingers.forget(dead.peer());
            self.buckets.forget(dead.peer());
        }
        match why {
            Why::Successor(place) => self.stabilize(cx, place),
            Why::Candidate(place) => self.say_before(cx, place),
            Why::Predecessor(place, candidate) => self.hear_before(cx, place, candidate),
            Why::Owner(number) => self.give_up_owner(cx, number),
            Why::Near(_) | Why::Missing(_) => {}
            Why::Lookup { number, .. } => self.give_up_step(cx, number, dead),
            Why::Relay(mut errand) => {
                errand.timeouts += 1;
                self.pass_on(cx, errand);
            }
        }
    }
}
