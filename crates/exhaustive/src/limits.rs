//! What a check has sampled, could not see or has assumed, and which of that keeps it from being a proof.

use rumormill_core::plan::Peers;
use rumormill_core::property::Gap;

use crate::Extent;
use crate::model::{RESULTS_MAX, SAMPLES};
use crate::space::{Space, TIMED_RESULTS_MAX};

/// Returns a line for each limit of a check, and the gaps among them.
pub(crate) fn of(space: &Space<'_>, completed: &[Extent], left_out: &[String]) -> (Vec<String>, Vec<Gap>) {
    let mut lines = Vec::new();
    let mut gaps = Vec::new();
    for (gap, title, texts) in [(Gap::Sampled, "sampled", sampled(space)), (Gap::HiddenState, "hidden", hidden(space))]
    {
        if !texts.is_empty() {
            gaps.push(gap);
        }
        lines.extend(texts.iter().map(|text| format!("{title}: {text}")));
    }
    lines.extend(assumed(space, completed).iter().map(|text| format!("assumed: {text}")));
    if let order @ 2.. = space.symmetry.order() {
        lines.push(format!("counted once: states that differ only by one of {order} renumberings"));
    }
    if !left_out.is_empty() {
        lines.push(format!("left out of the plan: {}", left_out.join(", ")));
    }
    (lines, gaps)
}

/// Says why gaps that are not allowed make a check inconclusive, and what to do.
pub(crate) fn objection(gaps: &[Gap]) -> String {
    let names = Vec::from_iter(gaps.iter().map(|gap| format!("{:?}", gap.name())));
    let calls = String::from_iter(gaps.iter().map(|gap| format!(".allow(Gap::{gap:?})")));
    format!(
        "this is no proof, because of what was sampled or hidden above. Remove that from the protocol, or accept it: \
         allow = [{}] in the experiment, or {calls} on an Exhaustive",
        names.join(", ")
    )
}

fn applying<const N: usize>(lines: [(bool, String); N]) -> Vec<String> {
    lines.into_iter().filter(|(applies, _)| *applies).map(|(_, text)| text).collect()
}

fn sampled(space: &Space<'_>) -> Vec<String> {
    let model = space.model;
    let seed = space.model.settings.seed;
    let results = if model.is_timed { TIMED_RESULTS_MAX } else { RESULTS_MAX };
    applying([
        (
            space.used.sampled_draws,
            format!("a handler that draws random numbers ran with {SAMPLES} draws, or until it had {results} results"),
        ),
        (model.has_random_init, format!("the peers are created with the random numbers of seed {seed}")),
        (model.has_random_roles, format!("the topology and the plan's random peers are those of seed {seed}")),
        (model.is_timed, "a handler reads the clock, which showed only the deadline of the peer's last timer".into()),
        (
            space.used.clock && !model.is_timed,
            "a handler reads the clock, although it gave the same results at the few times that were tried".into(),
        ),
        (
            space.used.sampled_operations,
            format!("each operation is one of the first {RESULTS_MAX} different ones of {SAMPLES} draws"),
        ),
    ])
}

fn hidden(space: &Space<'_>) -> Vec<String> {
    let line =
        |name| format!("{name} has a field that is not serialized, so states that differ only in it were merged");
    space.used.incomplete.map(line).into_iter().collect()
}

fn assumed(space: &Space<'_>, completed: &[Extent]) -> Vec<String> {
    let model = space.model;
    let peers = space.model.roles.len();
    let crashing = model.peers_that(|role| role.may_crash);
    let called = model.peers_that(|role| role.takes_calls);
    let has_crashes = completed.iter().any(|extent| extent.budgets.crashes > 0);
    let has_calls = completed.iter().any(|extent| extent.budgets.operations > 0);
    let ends = if model.is_lossy { "the messages that are left are lost" } else { "every message has been delivered" };
    applying([
        (has_calls && called.len() < peers, format!("clients call only {}", Peers::Numbers(called))),
        (has_crashes && crashing.len() < peers, format!("no peer crashes but {}", Peers::Numbers(crashing))),
        (has_crashes && model.down_max < model.settings.peers, format!("at most {} down at once", model.down_max)),
        (
            completed.iter().any(|extent| extent.final_states > 0),
            format!("in a final state all peers have restarted, no timer is left, and {ends}"),
        ),
    ])
}
