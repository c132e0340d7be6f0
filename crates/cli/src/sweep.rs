//! `rumormill run --sweep`: parses the list of values and prints the report.

use std::path::Path;

use rumormill_experiment::Problem;
use rumormill_run::{Point, RunOfSweep, Sweep, Swept};

use super::interrupt::Interrupt;
use super::{CommandResult, Exit, JsonArgs, output, write_text};

/// The maximum number of values in a range.
const VALUES_MAX: usize = 1_000;

/// The maximum number of failing seeds that are listed for one value.
const SEEDS_LISTED_MAX: usize = 20;

/// Prints the result of a sweep, writes its CSV file if one is wanted, and returns the exit status.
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
    Ok(if interrupt.is_asked() {
        Exit::Interrupted
    } else if swept.points.iter().all(|point| point.failing.is_empty()) {
        Exit::Success
    } else {
        Exit::Failed
    })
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
        let completed = point.outcomes.get("completed").copied().unwrap_or(0);
        table.add_row([
            output::unquoted(&point.value),
            format!("{completed} of {}", point.done),
            mean_and_deviation(point, "virtual_seconds", output::seconds),
            mean_and_deviation(point, "messages_per_peer", format_number),
            mean_and_deviation(point, "bytes_per_peer", |bytes| output::bytes(bytes as u64)),
            mean_and_deviation(point, "messages_dropped", format_number),
            mean_and_deviation(point, "events", format_number),
            mean_and_deviation(point, "wall_seconds", output::seconds),
        ]);
    }
    output::print(&table);
    show_gauges(swept);
    for point in &swept.points {
        if !point.failing.is_empty() {
            output::line(&format!("{parameter} = {}: {}", output::unquoted(&point.value), describe_failures(point)));
        }
        if let Some(error) = &point.error {
            output::line(&format!("  seed {}: {}", error.seed, error.text));
        }
    }
}

/// Counts the outcomes of the runs that failed with one value, and lists their seeds.
fn describe_failures(point: &Point) -> String {
    let mut outcomes = Vec::new();
    for (outcome, count) in &point.outcomes {
        if *outcome != "completed" {
            outcomes.push(format!("{count} {outcome}"));
        }
    }
    let seeds: Vec<String> = point.failing.iter().take(SEEDS_LISTED_MAX).map(u64::to_string).collect();
    let more = if point.failing.len() > SEEDS_LISTED_MAX { ", …" } else { "" };
    format!("{} (seed {}{more})", outcomes.join(", "), seeds.join(", "))
}

/// Prints the peers' gauges in a table of their own, because the set of gauges depends on the protocol.
fn show_gauges(swept: &Swept) {
    let gauges: Vec<&str> = swept.measures.iter().map(String::as_str).filter(|name| is_gauge(swept, name)).collect();
    if gauges.is_empty() {
        return;
    }
    output::line(&format!("\n{}", output::quiet("final metrics, mean over peers")));
    let mut head = vec![swept.parameter.as_str()];
    head.extend(&gauges);
    let mut table = output::table(&head, &Vec::from_iter(0..head.len()));
    for point in &swept.points {
        let mut row = vec![output::unquoted(&point.value)];
        row.extend(gauges.iter().map(|name| mean_and_deviation(point, name, format_number)));
        table.add_row(row);
    }
    output::print(&table);
}

/// Whether a measure is one of the protocol's gauges, which have no unit.
fn is_gauge(swept: &Swept, name: &str) -> bool {
    swept.points.iter().filter_map(|point| point.measures.get(name)).any(|measure| measure.unit.is_empty())
}

/// Formats the mean of the measure `name`, with its standard deviation if there were several runs.
fn mean_and_deviation(point: &Point, name: &str, format: fn(f64) -> String) -> String {
    match point.measures.get(name) {
        None => "-".into(),
        Some(measure) if measure.values.len() < 2 => format(measure.mean),
        Some(measure) => format!("{} ± {}", format(measure.mean), format(measure.sd)),
    }
}

/// Formats a number as an integer, or with one decimal if it is fractional and below 100.
fn format_number(number: f64) -> String {
    if number < 100.0 && number.fract() != 0.0 { format!("{number:.1}") } else { output::count(number.round() as u64) }
}

/// Parses a parameter's name and values, as in `peers=10,100,1000` or `loss=0..0.5:0.1`.
pub(crate) fn points(spec: &str) -> Result<(String, Vec<serde_json::Value>), Problem> {
    let Some((name, list)) = spec.split_once('=') else {
        return Err(invalid(format!("\"{spec}\" has no \"=\"")));
    };
    let mut points = Vec::new();
    for part in parts(list) {
        match range(part)? {
            Some(range) => points.extend(range),
            None if part.is_empty() => return Err(invalid("a value is missing".into())),
            None => points.push(part.into()),
        }
    }
    Ok((name.trim().replace('-', "_"), points))
}

/// Returns the error for a malformed value of `--sweep`.
fn invalid(message: String) -> Problem {
    Problem::field("sweep", message).next("for example: peers=10,100,1000 or loss=0..0.5:0.1")
}

/// Splits at commas outside parentheses and brackets, because expressions may contain commas.
fn parts(list: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    let mut depth = 0_u32;
    let mut start = 0;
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

/// A number in a range, with the precision in which it was written.
struct Decimal {
    value: f64,
    /// The number of digits after the point.
    places: usize,
}

impl Decimal {
    /// Parses `text`, which is one of the numbers in `range`.
    fn parse(text: &str, range: &str) -> Result<Self, Problem> {
        let text = text.trim();
        let places = text.split_once('.').map_or(0, |(_, fraction)| fraction.len());
        match text.parse::<f64>() {
            Ok(value) if value.is_finite() => Ok(Self { value, places }),
            _ => Err(invalid(format!("\"{text}\" in the range \"{range}\" is not a number"))),
        }
    }
}

/// Expands the inclusive range `first..last:step`. Returns `None` if `part` is not a range.
fn range(part: &str) -> Result<Option<Vec<serde_json::Value>>, Problem> {
    let Some((first, rest)) = part.split_once("..") else { return Ok(None) };
    let (last, step) = rest.split_once(':').unwrap_or((rest, "1"));
    let first = Decimal::parse(first, part)?;
    let last = Decimal::parse(last, part)?;
    let step = Decimal::parse(step, part)?;
    if step.value <= 0.0 || last.value < first.value {
        return Err(invalid(format!("the range \"{part}\" is empty: it must ascend, with a step above 0")));
    }
    // The epsilon keeps the last value when a step such as 0.1 has no exact binary representation.
    let count = ((last.value - first.value) / step.value + 1e-9).floor() + 1.0;
    if count > VALUES_MAX as f64 {
        return Err(invalid(format!("the range \"{part}\" has more than {VALUES_MAX} values")));
    }
    let places = first.places.max(last.places).max(step.places);
    let mut values = Vec::new();
    for index in 0..count as u32 {
        let value = first.value + f64::from(index) * step.value;
        values.push(format!("{value:.places$}").into());
    }
    Ok(Some(values))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn listed(spec: &str) -> Result<String, String> {
        let (name, points) = points(spec).map_err(|problem| problem.message)?;
        Ok(format!("{name}: {}", points.iter().map(output::unquoted).collect::<Vec<_>>().join(" | ")))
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
