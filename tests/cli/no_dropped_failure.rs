//! Whatever run violates a property, and however the search is configured, its exit code is not 0.

use std::fs;

use rumormill::core::Rng;

use crate::support::{folder, run};

/// Its property is false after the ticks that `WHEN` picks. `ticks` counts those of all runs and processes.
const PROTOCOL: &str = r#"
import os
from pathlib import Path
from rumormill import Protocol, always_each

HERE = Path(__file__).parent

class Ticker(Protocol):
    def on_start(self, cx):
        self.is_fine = self.is_tidy = True
        cx.set_timer(1, "tick")

    def on_timer(self, cx, timer):
        with open(HERE / "ticks", "ab", buffering=0) as file:
            file.write(b"x")
            ticks = file.tell()
        draw = cx.random.randrange(200)
        self.is_tidy = draw >= UNTIDY
        self.is_fine = not (WHEN)
        cx.done()

    @always_each
    def fine(self):
        if not self.is_fine:
            (HERE / "violated").touch()
        return self.is_fine

    @always_each
    def tidy(self):
        return self.is_tidy
"#;

/// Each search takes one choice of each row.
const OPTIONS: [&[&str]; 5] = [
    &["--threads=1", "--threads=2", "--threads=3"],
    &["--seeds=1..12", "--seeds=5..40", "--seeds=1..30 --time-budget=3s"],
    &["", "--no-guidance", "--nemesis=0s"],
    &["", "--keep-going", "--skip-check=tidy", "--accept=tidy"],
    &["", "--json", "--corpus=corpus", "--no-snapshots", "--junit=junit.xml", "--shard=1/1"],
];

#[test]
fn a_property_that_was_false_in_any_run_fails_the_search() {
    let (mut rng, mut violations) = (Rng::new(112), 0);
    let cases = rumormill_test_kit::scaled(20, 300);
    for _ in 0..cases {
        let tick = 1 + rng.below(90);
        let when = match rng.below(4) {
            0 => format!("draw == {}", 100 + tick),
            1 => format!("ticks == {tick} and os._exit((HERE / 'violated').touch() or 3)"),
            _ => format!("ticks == {tick}"),
        };
        let options = OPTIONS.map(|choices| choices[rng.below(choices.len() as u64) as usize]).join(" ");
        let untidy = if options.contains("tidy") { "2" } else { "0" };
        let folder = folder();
        fs::write(folder.path().join("p.py"), PROTOCOL.replace("WHEN", &when).replace("UNTIDY", untidy)).unwrap();
        let output = run(folder.path(), format!("explore p.py {options}").split_whitespace());
        let is_violated = folder.path().join("violated").exists();
        // On a busy machine, no run may end within the time budget.
        let is_out_of_time = !is_violated && options.contains("--time-budget") && output.code == Some(3);
        assert!(is_out_of_time || output.code == Some(i32::from(is_violated)), "{when}, with {options}: {output:#?}");
        violations += u64::from(is_violated);
    }
    assert!(2 * violations > cases as u64, "only {violations} of {cases} searches had a violation");
}
