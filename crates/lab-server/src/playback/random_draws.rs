//! Resolves a fault plan's random peer selections for the web UI, which has no access to the seeded RNG.

use rumormill_core::plan::Peers;
use rumormill_trace::RunFile;
use serde::Deserialize;
use serde_json::{Value, json};

/// Maximum total number of peers listed for a plan's random selections. Selections beyond it stay unresolved.
const PEERS_MAX: usize = 100_000;

/// Returns the plan as JSON, adding to each `random` selection the `peers` that it resolves to in the run.
pub(super) fn plan(file: &RunFile) -> Value {
    let mut plan = serde_json::to_value(&file.plan).unwrap_or_default();
    let mut budget = PEERS_MAX;
    for fault in plan["faults"].as_array_mut().into_iter().flatten() {
        resolve_draws(&mut fault["fault"], file, &mut budget);
    }
    plan
}

/// The fields of a `random` selection.
#[derive(Deserialize)]
struct Draw {
    count: u32,
    draw: u32,
}

fn resolve_draws(value: &mut Value, file: &RunFile, budget: &mut usize) {
    match value {
        Value::Object(fields) => {
            if let Some(random) = fields.get_mut("random")
                && let Ok(Draw { count, draw }) = Draw::deserialize(&*random)
            {
                let size = count.min(file.peers) as usize;
                if size <= *budget {
                    *budget -= size;
                    random["peers"] = json!(Peers::Random { count, draw }.resolve(file.seed, file.peers));
                }
                return;
            }
            fields.values_mut().for_each(|value| resolve_draws(value, file, budget));
        }
        Value::Array(items) => items.iter_mut().for_each(|value| resolve_draws(value, file, budget)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rumormill_core::plan::{Fault, Plan, Timed};

    use super::*;

    fn file(peers: u32, faults: Vec<Fault>) -> RunFile {
        let timed = faults.into_iter().map(|fault| Timed { at: Duration::from_secs(1), fault });
        RunFile { seed: 5, peers, plan: Plan { faults: timed.collect(), ..Plan::default() }, ..RunFile::default() }
    }

    #[test]
    fn random_peer_selections_resolve_from_the_run_seed() {
        let some = |count, draw| Peers::Random { count, draw };
        let groups = vec![some(3, 0), Peers::Numbers(vec![1]), some(2, 7)];
        let cut = Fault::Cut { from: some(1, 2), to: Peers::All, both: true };
        let file = file(9, vec![Fault::Partition { groups }, cut, Fault::Heal]);
        let resolved = plan(&file);
        let groups = &resolved["faults"][0]["fault"]["partition"]["groups"];
        assert_eq!(groups[0]["random"]["peers"], json!(some(3, 0).resolve(5, 9)));
        assert_eq!(groups[1], json!({ "numbers": [1] }));
        assert_eq!(groups[2]["random"]["peers"], json!(some(2, 7).resolve(5, 9)));
        assert_eq!(resolved["faults"][1]["fault"]["cut"]["from"]["random"]["peers"], json!(some(1, 2).resolve(5, 9)));
        let again: Plan = serde_json::from_value(resolved).unwrap();
        assert_eq!(again, file.plan, "the plan is otherwise unchanged");
    }

    #[test]
    fn random_selections_beyond_the_peer_limit_stay_unresolved() {
        let many = Fault::Crash { peers: Peers::Random { count: 60_000, draw: 0 } };
        let resolved = plan(&file(200_000, vec![many.clone(), many]));
        let peers = |number: usize| &resolved["faults"][number]["fault"]["crash"]["peers"]["random"]["peers"];
        assert_eq!(peers(0).as_array().unwrap().len(), 60_000);
        assert_eq!(peers(1), &Value::Null);
    }
}
