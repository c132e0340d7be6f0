//! Tests that file corruption never makes an invalid history pass without a warning.

use rumormill_core::Rng;

use super::super::*;
use super::brute_force::random_history;

/// Formats a history as EDN, JSON or a log.
fn lines(history: &History, format: u64) -> Vec<String> {
    let convert = |line: &str| {
        let event = Datum::parse(line).unwrap();
        let [process, kind, f, value] = ["process", "type", "f", "value"].map(|name| event.get(name).unwrap());
        match format {
            0 => line.into(),
            1 => serde_json::to_string(&event).unwrap(),
            _ => format!("INFO jepsen.util - {process} :{} :{} {value}", kind.text().unwrap(), f.text().unwrap()),
        }
    };
    history.to_edn().lines().map(convert).collect()
}

/// Renames a field or damages a line. Values are left intact, because changing one could make the history valid.
fn corrupt(lines: &mut [String], rng: &mut Rng) {
    let name = *rng.choose(&["process", "type", "value", "index", "time", "f", "invoke", "ok", "fail"]).unwrap();
    let other = *rng.choose(&["val", "key", "x", "Value", "time", "index", "error"]).unwrap();
    let rename = |line: &mut String| {
        *line = line
            .replace(&format!(":{name} "), &format!(":{other} "))
            .replace(&format!("{name:?}"), &format!("{other:?}"));
    };
    let place = rng.below(lines.len() as u64) as usize;
    let marks: Vec<usize> = lines[place].match_indices(['{', '}', '[', ']', '"', ':']).map(|(at, _)| at).collect();
    let at = 1 + rng.below(lines[place].len() as u64 - 1) as usize;
    match rng.below(8) {
        0 => lines.iter_mut().for_each(rename),
        1 => lines.iter_mut().filter(|line| !line.contains("invoke")).for_each(rename),
        2 => rename(&mut lines[place]),
        3 => _ = lines[place].remove(*rng.choose(&marks).unwrap()),
        4 => lines[place].truncate(*rng.choose(&marks).unwrap().max(&1)),
        5 => _ = lines[place].drain(..at),
        6 => lines[place] = "\0\0\0".into(),
        _ => lines[place] = std::mem::take(&mut lines[place.saturating_sub(1)]) + &lines[place],
    }
}

#[test]
fn file_corruption_never_silently_hides_violation() {
    let (mut tried, mut refused) = (0, 0);
    for name in [
        "cas-register",
        "register",
        "multi-register",
        "kv",
        "mutex",
        "list-append",
        "rw-register",
        "set",
        "set-full",
        "counter",
    ] {
        let checker = Checker::new(name.parse().unwrap());
        let check = |lines: &[String]| {
            let history = History::read(lines.join("\n").as_bytes(), None)?;
            checker.check(&history).map(|analysis| (analysis, history.event_counts()))
        };
        let before = tried;
        for seed in 0..rumormill_test_kit::scaled(150, 1_500) {
            let (mut rng, original) = (Rng::new(seed), lines(&random_history(name, seed), seed % 3));
            let (expected, counts) = check(&original).unwrap();
            for _ in 0..if expected.is_valid() == Some(false) { 20 } else { 0 } {
                let mut lines = original.clone();
                corrupt(&mut lines, &mut rng);
                tried += 1;
                let Ok((analysis, other_counts)) = check(&lines).inspect_err(|_| refused += 1) else { continue };
                let is_new = |note: &String| !expected.notes.contains(note) && !note.starts_with("not ruled out");
                let has_message = analysis.notes.iter().any(is_new) || other_counts.other_lines > counts.other_lines;
                assert!(analysis.is_valid() != Some(true) || has_message, "{name}, seed {seed}:\n{}", lines.join("\n"));
            }
        }
        assert!(tried > before, "{name} has no invalid history");
    }
    assert!((tried / 4..tried).contains(&refused), "{refused} of {tried} were refused");
}
