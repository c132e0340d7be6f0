//! Metrics and run comparisons, checked against a naive recomputation from the events.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use rumormill_core::trace::{Event, EventId, Kind, Sink};
use rumormill_core::{Instant, Outcome, PeerId};
use rumormill_trace::{Aligned, Meter, Metrics, Mode, Recorder, Run, RunFile, compare};

const NAMES: [&str; 3] = ["push", "pull", "digest"];

/// The input for one generated event: nanoseconds since the previous event, peer, kind selector and a number.
type Seed = (u64, u32, usize, u64);

fn seeds(most: usize) -> impl Strategy<Value = Vec<Seed>> {
    prop::collection::vec((0..40_000_000_u64, 1..6_u32, 0..12_usize, 0..10_u64), 1..most)
}

/// Generates a plausible run, in which every delivery or drop follows its send.
fn events(seeds: &[Seed]) -> Vec<Event> {
    let (mut time, mut counts, mut sent, mut events) = (0, BTreeMap::<u32, u64>::new(), Vec::new(), Vec::new());
    for &(gap, peer, what, number) in seeds {
        time += gap;
        let count = counts.entry(peer).or_default();
        *count += 1;
        let kinds = [Kind::Started, Kind::Crashed, Kind::Restarted, Kind::Done, Kind::Progress, Kind::Indicated];
        let kind = kinds.get(what).copied().unwrap_or(if what < 9 { Kind::Sent } else { Kind::Delivered });
        let kind = if what == 11 { Kind::Dropped } else { kind };
        let mut event = Event::new(EventId::new(peer, *count), Instant::from_nanos(time), PeerId(peer.into()), kind);
        event.name = Cow::Borrowed(NAMES[number as usize % 3]);
        match kind {
            Kind::Progress => (event.value, event.goal) = (number, 7),
            Kind::Sent => {
                (event.bytes, event.other) = (number, Some(PeerId(1)));
                sent.push(event.clone());
            }
            Kind::Delivered | Kind::Dropped => {
                // A sent message may be delivered or dropped more than once.
                let Some(cause) = sent.get(sent.len().saturating_sub(1 + number as usize)) else { continue };
                (event.bytes, event.cause) = (cause.bytes, Some(cause.id));
                (event.name, event.other) = (cause.name.clone(), Some(cause.peer));
                event.text = if kind == Kind::Dropped { "loss".into() } else { String::new() };
            }
            _ => {}
        }
        events.push(event);
    }
    events
}

fn values(metrics: &Metrics, id: &str) -> Vec<Option<f64>> {
    metrics.series.iter().find(|series| series.id == id).map(|series| series.values.clone()).unwrap_or_default()
}

/// A reference model that keeps the run's whole state in memory.
#[derive(Default)]
struct Naive {
    up: BTreeSet<PeerId>,
    done: BTreeSet<PeerId>,
    in_flight: BTreeMap<EventId, Instant>,
    latencies: Vec<u64>,
    targets: BTreeMap<PeerId, u64>,
    unmet: BTreeSet<(PeerId, String)>,
}

impl Naive {
    fn done(&self) -> usize {
        self.done.iter().filter(|&peer| self.unmet.iter().all(|(other, _)| other != peer)).count()
    }

    fn take(&mut self, event: &Event) {
        if event.kind == Kind::Progress {
            let target = (event.peer, event.name.to_string());
            _ = if event.value < event.goal { self.unmet.insert(target) } else { self.unmet.remove(&target) };
        }
        match event.kind {
            Kind::Started | Kind::Restarted => {
                self.up.insert(event.peer);
                self.done.remove(&event.peer);
            }
            Kind::Crashed => {
                self.up.remove(&event.peer);
                self.done.remove(&event.peer);
            }
            Kind::Done => _ = self.done.insert(event.peer),
            Kind::Sent => _ = self.in_flight.insert(event.id, event.time),
            Kind::Delivered | Kind::Dropped => {
                let left = self.in_flight.remove(&event.cause.unwrap());
                self.latencies.extend(
                    left.filter(|_| event.kind == Kind::Delivered).map(|left| event.time.as_nanos() - left.as_nanos()),
                );
            }
            Kind::Progress if event.name == "push" => _ = self.targets.insert(event.peer, event.value),
            _ => {}
        }
    }

    fn target(&self, figure: &str) -> Option<f64> {
        let mut values: Vec<u64> = self.targets.values().copied().collect();
        values.sort_unstable();
        let value = match figure {
            "min" => *values.first()?,
            "median" => *values.get(values.len().checked_sub(1)? / 2)?,
            "max" => *values.last()?,
            "sum" => values.iter().sum(),
            _ => values.iter().filter(|&&value| value >= 7).count() as u64,
        };
        Some(value as f64)
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn metrics_match_the_reference_model(seeds in seeds(400), width in 1..800_usize) {
        let events = events(&seeds);
        let mut meter = Meter::default();
        events.iter().for_each(|event| meter.add(event));
        let metrics = meter.metrics(width, None);
        let step = (metrics.dt * 1e9).round() as u64;
        let columns = values(&metrics, "sent").len();
        prop_assert!(columns <= width && metrics.events == events.len() as u64);

        let count = |column: usize, kind: Kind, name: Option<&str>, of: fn(&Event) -> u64| -> u64 {
            let inside = |event: &&Event| (event.time.as_nanos() / step) as usize == column;
            events.iter().filter(inside).filter(|event| event.kind == kind && name.is_none_or(|name| event.name == name)).map(of).sum()
        };
        let (mut naive, mut left) = (Naive::default(), events.iter().peekable());
        for column in 0..columns {
            while let Some(event) = left.next_if(|event| (event.time.as_nanos() / step) as usize == column) {
                naive.take(event);
            }
            for (id, kind) in [("sent", Kind::Sent), ("delivered", Kind::Delivered), ("lost", Kind::Dropped)] {
                let rate = values(&metrics, id)[column].unwrap();
                prop_assert_eq!((rate * metrics.dt).round() as u64, count(column, kind, None, |_| 1), "{}", id);
                let bytes = values(&metrics, &format!("{id}_bytes"))[column].unwrap();
                prop_assert_eq!((bytes * metrics.dt).round() as u64, count(column, kind, None, |event| event.bytes));
                if let Some(Some(rate)) = values(&metrics, &format!("{id}:pull")).get(column) {
                    prop_assert_eq!((rate * metrics.dt).round() as u64, count(column, kind, Some("pull"), |_| 1));
                }
            }
            for (id, level) in [("up", naive.up.len()), ("done", naive.done()), ("in_flight", naive.in_flight.len())] {
                prop_assert_eq!(values(&metrics, id)[column], Some(level as f64), "{} in column {}", id, column);
            }
            for figure in ["min", "median", "max"] {
                let reported = values(&metrics, &format!("target:push:{figure}")).get(column).copied().flatten();
                prop_assert_eq!(reported, naive.target(figure), "{} in column {}", figure, column);
            }
            for figure in ["sum", "met"] {
                if let Some(reported) = values(&metrics, &format!("target:push:{figure}")).get(column) {
                    prop_assert_eq!(*reported, Some(naive.target(figure).unwrap_or(0.0)), "{} in column {}", figure, column);
                }
            }
        }
        let reported = metrics.histograms.first().map_or(0, |histogram| histogram.n);
        prop_assert_eq!(reported as usize, naive.latencies.len());
        if let Some(histogram) = metrics.histograms.first() {
            let longest = *naive.latencies.iter().max().unwrap() as f64 / 1e9;
            prop_assert_eq!((histogram.max, histogram.name.as_str()), (longest, "all messages"));
        }
    }

    #[test]
    fn the_csv_table_matches_the_series(seeds in seeds(200)) {
        let mut meter = Meter::default();
        events(&seeds).iter().for_each(|event| meter.add(event));
        let metrics = meter.metrics(50, None);
        let csv = metrics.to_csv();
        let mut table = csv::Reader::from_reader(csv.as_bytes());
        let head = table.headers().unwrap().clone();
        prop_assert_eq!(head.len(), metrics.series.len() + 1);
        prop_assert_eq!((&head[0], &head[1]), ("time (s)", "sent (messages/s)"));
        for (row, record) in table.records().enumerate() {
            let record = record.unwrap();
            prop_assert!((record[0].parse::<f64>().unwrap() - row as f64 * metrics.dt).abs() < 1e-9);
            for (index, series) in metrics.series.iter().enumerate() {
                match series.values[row] {
                    None => prop_assert_eq!(&record[index + 1], ""),
                    Some(value) => {
                        let reported: f64 = record[index + 1].parse().unwrap();
                        prop_assert!((reported - value).abs() <= value.abs() * 1e-9, "{}: {} for {}", series.id, reported, value);
                    }
                }
            }
        }
    }

    #[test]
    fn compare_locates_the_first_differing_event(seeds in seeds(200), index: prop::sample::Index, what in 0..4_u8) {
        let left = events(&seeds);
        prop_assume!(!left.is_empty());
        let index = index.index(left.len());
        let mut right = left.clone();
        match what {
            0 => right[index].text.push('!'),
            1 => right[index].bytes += 1,
            2 => right.truncate(index),
            _ => right[index].name = Cow::Borrowed("other"),
        }
        let folder = tempfile::tempdir().unwrap();
        let [one, other] = [&left, &right].map(|events| record(folder.path(), events, Mode::Sim));
        let comparison = compare(&one, &other);
        let difference = comparison.difference.unwrap();
        prop_assert_eq!((comparison.aligned, comparison.same, difference.n), (Aligned::Events, index as u64, index as u64));
        prop_assert_eq!(difference.left.as_ref(), left.get(index));
        prop_assert_eq!(difference.right.as_ref(), right.get(index));
        prop_assert_eq!(&difference.before, &left[index.saturating_sub(5)..index]);
        prop_assert_eq!(compare(&one, &one).difference, None);
    }

    #[test]
    fn process_runs_are_compared_peer_by_peer(seeds in seeds(200), index: prop::sample::Index, shift in 1..1000_u64) {
        // Different times, sizes and texts must not count as a difference.
        let left = events(&seeds);
        let mut right = left.clone();
        for event in &mut right {
            event.time = Instant::from_nanos(event.time.as_nanos() * 2 + shift);
            event.bytes += 1;
            event.text.push('~');
        }
        let steps: Vec<usize> = (0..left.len()).filter(|&step| !matches!(left[step].kind, Kind::Progress | Kind::Dropped)).collect();
        prop_assume!(!steps.is_empty());
        let folder = tempfile::tempdir().unwrap();
        let one = record(folder.path(), &left, Mode::Sim);
        let same = compare(&one, &record(folder.path(), &right, Mode::Processes));
        prop_assert_eq!((same.aligned, same.same, &same.difference), (Aligned::Peers, steps.len() as u64, &None));

        let index = *index.get(&steps);
        right[index].name = Cow::Borrowed("other");
        let other = record(folder.path(), &right, Mode::Processes);
        let comparison = compare(&one, &other);
        let difference = comparison.difference.unwrap();
        prop_assert_eq!(difference.left.map(|event| event.id), Some(left[index].id));
        prop_assert_eq!(difference.right.map(|event| event.id), Some(left[index].id));
        let before: Vec<EventId> =
            steps.iter().filter(|&&step| step < index && left[step].peer == left[index].peer).map(|&step| left[step].id).collect();
        prop_assert_eq!(difference.n as usize, before.len());
        let reported: Vec<EventId> = difference.before.iter().map(|event| event.id).collect();
        prop_assert_eq!(&reported, &before[before.len().saturating_sub(5)..]);
    }
}

fn record(runs: &std::path::Path, events: &[Event], mode: Mode) -> Run {
    let file = RunFile { experiment: "flood".into(), peers: 5, mode, ..RunFile::default() };
    let mut recorder = Recorder::create(runs, file).unwrap();
    events.iter().for_each(|event| recorder.event(event));
    let folder = recorder.folder().to_path_buf();
    let end = RunFile { outcome: Some(Outcome::Completed), ..recorder.file().clone() };
    recorder.finish(end).unwrap();
    Run::at(&folder).unwrap()
}

#[test]
fn gauges_are_summed_over_live_processes() {
    let mut meter = Meter::default();
    let mut read = |ms: u64, peer: u64, kind: Kind, value: u64| {
        let mut event = Event::new(EventId(ms), Instant::from_nanos(ms * 1_000_000), PeerId(0), kind);
        if kind == Kind::Measured {
            (event.name, event.other, event.value) = (Cow::Borrowed("cpu"), Some(PeerId(peer)), value);
        } else {
            event.peer = PeerId(peer);
        }
        meter.add(&event);
    };
    read(0, 1, Kind::Measured, 500);
    read(1, 2, Kind::Measured, 250);
    read(2, 1, Kind::Crashed, 0);
    read(3, 0, Kind::Fault, 0);
    let metrics = meter.metrics(4, None);
    let at_end = |id| values(&metrics, id).last().copied().flatten();
    assert_eq!((values(&metrics, "cpu:sum")[0], values(&metrics, "cpu:max")[0]), (Some(0.5), Some(0.5)));
    assert_eq!((at_end("cpu:sum"), at_end("cpu:max")), (Some(0.25), Some(0.25)));
    let cpu = metrics.series.iter().find(|series| series.id == "cpu:sum").unwrap();
    assert_eq!((cpu.unit, cpu.group, cpu.peak), ("processors", "processes", Some(0.75)));
}

#[test]
fn meter_caps_the_number_of_series() {
    let mut meter = Meter::default();
    for count in 0..10_000_u64 {
        for kind in [Kind::Sent, Kind::Indicated, Kind::Progress, Kind::Measured] {
            let mut event = Event::new(EventId(count), Instant::from_nanos(count), PeerId(1), kind);
            event.name = Cow::Owned(format!("name {count}"));
            meter.add(&event);
        }
    }
    let metrics = meter.metrics(10, None);
    assert!(metrics.series.len() < 1_000, "{}", metrics.series.len());
    let sum = |id: &str| values(&metrics, id).into_iter().flatten().sum::<f64>() * metrics.dt;
    assert_eq!((sum("sent").round() as u64, sum("sent:others").round() as u64), (10_000, 10_000 - 32));
    assert_eq!(sum("indicated:others").round() as u64, 10_000 - 64);
    assert_eq!(metrics.notes.len(), 1, "{:?}", metrics.notes);
}
