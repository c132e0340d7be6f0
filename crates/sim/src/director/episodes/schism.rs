//! A *schism* is one long partition in a run without other faults, so that each side has the time to go its own way.
//!
//! Clients then call at both sides in turn. Last, the peer that was cut off hears again what it heard just before, and
//! may take that for a sign that nothing has changed.

use rumormill_core::Rng;
use rumormill_core::rng::mix;

use super::{Capture, Episodes, Scene, Step};
use crate::director::clients::Burst;
use crate::director::ghosts::{Release, WaitsFor};
use crate::director::swarm::{Action, Injection};
use crate::draws::{log_uniform, pick};

/// The chance that a schism cuts off a group, and not one peer.
const SPLIT_CHANCE: f64 = 0.7;

/// The probability that a run with episodes has a schism instead.
const CHANCE: f64 = 0.25;

impl Episodes {
    /// Sometimes replaces these episodes by a schism.
    pub(super) fn or_schism(self) -> Self {
        if !self.actions.contains(&Action::Isolate) || !Rng::new(mix(self.salt)).chance(CHANCE) {
            return self;
        }
        Self { is_schism: true, remaining: 1, sampling: 0.0, chaining: 0.0, ..self }
    }

    pub(super) fn add_schism(&mut self, rng: &mut Rng, scene: Scene) {
        let duration = self.duration;
        let target = pick(rng, [scene.peer, scene.other]);
        let start = scene.time + log_uniform(rng, duration / 200, duration / 8);
        let length = log_uniform(rng, duration / 4, duration / 4 * 3);
        let action = if self.peers > 3 && rng.chance(SPLIT_CHANCE) { Action::Split } else { Action::Isolate };
        self.scheduled.push((start, Step::Inject(Injection { action, length }, target)));

        let other = 1 + (target + rng.below(u64::from(self.peers - 1).max(1)) as u32) % self.peers;
        for (peer, eighths) in [(other, 4), (target, 6)] {
            let burst = Burst { peer, calls: pick(rng, [1, 2, 4]) };
            self.scheduled.push((start + length / 8 * eighths, Step::Call(burst)));
        }
        if self.may_delay || self.may_duplicate {
            let ready = start + length / 8 * 7;
            let drawn = self.draw_capture(rng, scene, ready);
            let release = Release { waits_for: WaitsFor::Nothing, reboots: false, ..drawn.release };
            let from = None;
            let to = Some(target);
            let kind = None;
            self.captures.push(Capture { from, to, kind, until: start, remaining: 16, release, ..drawn });
        }
    }
}

#[test]
fn both_sides_get_calls_and_then_the_target_gets_ghosts() {
    let nemesis = rumormill_core::plan::Nemesis::new(std::time::Duration::from_secs(2));
    let rng = &mut Rng::new(1);
    let mut schisms =
        Vec::from_iter((0..100).map(|_| Episodes::draw(rng, &nemesis, 0, 3)).filter(|episodes| episodes.is_schism));
    assert!((10..50).contains(&schisms.len()));
    for schism in &mut schisms {
        schism.add_schism(rng, Scene { time: 0, peer: 1, other: 3, kind: None });
        let [(start, Step::Inject(partition, target)), (_, Step::Call(first)), (last, Step::Call(second))] =
            &schism.scheduled[..]
        else {
            panic!("it must have one fault and two bursts");
        };
        assert!(first.peer != *target && second.peer == *target && *last < start + partition.length);
        assert!(schism.captures[0].to == Some(*target) && schism.captures[0].release.ready > *last);
    }
}
