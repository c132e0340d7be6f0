//! `rumormill run --sweep`: parses the list of values and prints the report.

use std::path::Path;

use comfy_table::Cell;
use rumormill_experiment::Problem;
use rumormill_run::{Measure, RunOfSweep, Sweep, Swept};

use super::interrupt::Interrupt;
use super::{CommandResult, Exit, JsonArgs, output, write_text};

const VALUES_MAX: usize = 1_000;

pub(crate) fn report(
    sweep: &Sweep,
    runs: &[RunOfSweep],
    csv: Option<&Path>,
    json: JsonArgs,
    interrupt: &Interrupt,
) -> CommandResult {
    let swept = sweep.summary(runs, interrupt.is_asked());
    if let Some(path) = csv {
        write_text(path, &sweep.csv(runs))?;
    }
    if json.json {
        output::json(&swept);
    } else {
        show(&swept);
    }
    match swept.points.iter().all(|point| point.failing.is_empty()) {
        _ if interrupt.is_asked() => Ok(Exit::Interrupted),
        true => Ok(Exit::Success),
        false => Ok(Exit::Failed),
    }
}

/// Prints the means and standard deviations, and the failing seeds.
fn show(swept: &Swept) {
    let Swept { experiment, mode, parameter, seeds, .. } = swept;
    let how = format!("as {mode}, seeds {} to {}; mean ± standard deviation", seeds[0], seeds[1]);
    output::line(&format!("{}  {}", output::strong(experiment), output::quiet(&how)));
    let head =
        [parameter, "completed", "virtual time", "sent per peer", "bytes per peer", "dropped", "events", "wall time"];
    let mut table = output::table(&head, &[0, 1, 2, 3, 4, 5, 6, 7]);
    for point in &swept.points {
        let spread = |name: &str, word: fn(f64) -> String| {
            point.measures.get(name).map_or_else(|| "-".into(), |measure| spread(measure, word))
        };
        let completed = point.outcomes.get("completed").copied().unwrap_or(0);
        let row = [
            shown(&point.value),
            format!("{completed} of {}", point.done),
            spread("virtual_seconds", output::seconds),
            spread("messages_per_peer", format_number),
            spread("bytes_per_peer", |bytes| output::bytes(bytes as u64)),
            spread("messages_dropped", format_number),
            spread("events", format_number),
            spread("wall_seconds", output::seconds),
        ];
        table.add_row(row.map(Cell::new));
    }
    output::print(&table);
    show_gauges(swept);
    for point in swept.points.iter().filter(|point| !point.failing.is_empty()) {
        let seeds: Vec<String> = point.failing.iter().take(20).map(u64::to_string).collect();
        let more = if point.failing.len() > 20 { ", …" } else { "" };
        let outcomes = point.outcomes.iter().filter(|(outcome, _)| **outcome != "completed");
        let how: Vec<String> = outcomes.map(|(outcome, count)| format!("{count} {outcome}")).collect();
        let (value, seeds) = (shown(&point.value), seeds.join(", "));
        output::line(&format!("{parameter} = {value}: {} (seed {seeds}{more})", how.join(", ")));
    }
}

/// Prints the peers' gauges in a table of their own, because the set of gauges depends on the protocol.
fn show_gauges(swept: &Swept) {
    let is_gauge = |name: &&String| {
        swept.points.iter().any(|point| point.measures.get(*name).is_some_and(|measure| measure.unit.is_empty()))
    };
    let gauges: Vec<&String> = swept.measures.iter().filter(is_gauge).collect();
    if gauges.is_empty() {
        return;
    }
    output::line(&format!("\n{}", output::quiet("final metrics, mean over peers")));
    let head: Vec<&str> = std::iter::once(&swept.parameter).chain(gauges.iter().copied()).map(String::as_str).collect();
    let mut table = output::table(&head, &(0..head.len()).collect::<Vec<_>>());
    for point in &swept.points {
        let cell =
            |name: &&String| point.measures.get(*name).map_or_else(|| "-".into(), |of| spread(of, format_number));
        table.add_row(std::iter::once(shown(&point.value)).chain(gauges.iter().map(cell)).map(Cell::new));
    }
    output::print(&table);
}

fn spread(measure: &Measure, word: fn(f64) -> String) -> String {
    if measure.values.len() < 2 {
        return word(measure.mean);
    }
    format!("{} ± {}", word(measure.mean), word(measure.sd))
}

/// Formats a number as an integer, or with one decimal if it is fractional and below 100.
fn format_number(number: f64) -> String {
    if number < 100.0 && number.fract() != 0.0 { format!("{number:.1}") } else { output::count(number.round() as u64) }
}

fn shown(value: &serde_json::Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_string)
}

/// Parses a parameter's name and values, as in `peers=10,100,1000` or `loss=0..0.5:0.1`.
pub(crate) fn points(spec: &str) -> Result<(String, Vec<serde_json::Value>), Problem> {
    let wrong =
        |message: String| Problem::field("sweep", message).next("for example: peers=10,100,1000 or loss=0..0.5:0.1");
    let Some((name, list)) = spec.split_once('=') else {
        return Err(wrong(format!("\"{spec}\" has no \"=\"")));
    };
    let mut points = Vec::new();
    for part in parts(list) {
        match range(part).map_err(&wrong)? {
            Some(range) => points.extend(range),
            None if part.is_empty() => return Err(wrong("a value is missing".into())),
            None => points.push(part.into()),
        }
    }
    Ok((name.trim().replace('-', "_"), points))
}

/// Splits at commas outside parentheses and brackets, because expressions may contain commas.
fn parts(list: &str) -> Vec<&str> {
    let (mut depth, mut start, mut parts) = (0_u32, 0, Vec::new());
    for (place, letter) in list.char_indices() {
        match letter {
            '(' | '[' => depth += 1,
            ')' | ']' => depth = depth.saturating_sub(1),
            ',' if depth == 0 => {
                parts.push(list[start..place].trim());
                start = place + 1;
            }
            _ => {}
        }
    }
    parts.push(list[start..].trim());
    parts
}

/// Expands the inclusive range `first..last:step`. Returns `None` if `part` is not a range.
fn range(part: &str) -> Result<Option<Vec<serde_json::Value>>, String> {
    let Some((first, rest)) = part.split_once("..") else { return Ok(None) };
    let (last, step) = rest.split_once(':').unwrap_or((rest, "1"));
    let decimal = |text: &str| {
        let text = text.trim();
        let number = text.parse::<f64>().ok().filter(|number| number.is_finite());
        let number = number.ok_or_else(|| format!("\"{text}\" in the range \"{part}\" is not a number"))?;
        Ok::<_, String>((number, text.split_once('.').map_or(0, |(_, decimals)| decimals.len())))
    };
    let ((first, a), (last, b), (step, c)) = (decimal(first)?, decimal(last)?, decimal(step)?);
    if step <= 0.0 || last < first {
        return Err(format!("the range \"{part}\" is empty: it must ascend, with a step above 0"));
    }
    // The epsilon keeps the last value when a step such as 0.1 has no exact binary representation.
    let count = ((last - first) / step + 1e-9).floor() + 1.0;
    if count > VALUES_MAX as f64 {
        return Err(format!("the range \"{part}\" has more than {VALUES_MAX} values"));
    }
    let decimals = a.max(b).max(c);
    let value = |place: u32| format!("{:.decimals$}", first + f64::from(place) * step).into();
    Ok(Some((0..count as u32).map(value).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn listed(spec: &str) -> Result<String, String> {
        let (name, points) = points(spec).map_err(|problem| problem.message)?;
        Ok(format!("{name}: {}", points.iter().map(shown).collect::<Vec<_>>().join(" | ")))
    }

    #[test]
    fn value_lists_and_ranges_are_parsed() {
        let listed = |spec| listed(spec).unwrap();
        assert_eq!(listed("peers=10,100, 1000"), "peers: 10 | 100 | 1000");
        assert_eq!(listed("peers=10..50:20,100"), "peers: 10 | 30 | 50 | 100");
        assert_eq!(listed("peers=8..11"), "peers: 8 | 9 | 10 | 11");
        assert_eq!(listed("loss=0..0.3:0.1"), "loss: 0.0 | 0.1 | 0.2 | 0.3");
        assert_eq!(listed("sync-every=1s,250ms"), "sync_every: 1s | 250ms");
        assert_eq!(listed("messages=max(1, peerid),1 if peerid == 1 else 0").matches('|').count(), 1);
    }

    #[test]
    fn malformed_value_lists_are_rejected() {
        for (spec, expected) in [
            ("peers", "has no \"=\""),
            ("peers=", "a value is missing"),
            ("peers=1,,2", "a value is missing"),
            ("peers=9..1", "is empty"),
            ("peers=1..9:0", "is empty"),
            ("peers=a..b", "is not a number"),
            ("peers=1..inf", "is not a number"),
            ("peers=0..1000000", "more than 1000"),
        ] {
            let error = listed(spec).unwrap_err();
            assert!(error.contains(expected), "{spec}: {error}");
        }
    }
}
