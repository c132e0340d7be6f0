//! Checks that each built-in experiment still produces its released digest.

use crate::fixture;
use crate::support::{folder, run};

#[test]
fn every_pinned_digest_is_reproduced() {
    let directory = folder();
    let mut changed = Vec::new();
    for row in fixture::rows("digests.txt") {
        let (pinned, experiment) = (&row[0], &row[1..]);
        let words =
            ["run", "--seed=7", "--no-record", "--json"].into_iter().chain(experiment.iter().map(String::as_str));
        let digest = run(directory.path(), words).expect(0).json()["digest"].clone();
        if digest != *pinned {
            changed.push(format!("{}: {digest}, pinned {pinned}", experiment.join(" ")));
        }
    }
    assert!(changed.is_empty(), "\n{}", changed.join("\n"));
}

#[test]
fn every_built_in_protocol_has_a_pinned_digest() {
    let listed = run(folder().path(), ["list", "--json"]).expect(0).json();
    let experiments = listed["experiments"].as_array().unwrap();
    let protocol_of = |name: &str| {
        let experiment = experiments.iter().find(|experiment| experiment["name"] == name);
        experiment.unwrap_or_else(|| panic!("{name} is not listed"))["protocol"].as_str().unwrap()
    };
    let pinned: Vec<&str> = fixture::rows("digests.txt").iter().map(|row| protocol_of(&row[1])).collect();
    for experiment in experiments {
        let protocol = experiment["protocol"].as_str().unwrap();
        assert!(pinned.contains(&protocol), "add an experiment of {protocol} to tests/compat/fixtures/digests.txt");
    }
}
