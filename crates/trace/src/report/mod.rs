//! `report.html`: a self-contained, shareable report on a run.

mod charts;
mod coverage;
mod failure;
mod findings;
mod graph;
mod plots;
mod rerun;
mod search;

use std::fmt::{self, Display};

use rumormill_core::Outcome;
use rumormill_core::explanation::Names;
use rumormill_core::property::listed;
use rumormill_core::trace::{Kind, LABEL};

use crate::batch::{Batch, EventRef};
use crate::export::xml;
use crate::formatting::{bytes, count, seconds};
use crate::scan::Scan;
use crate::summary::{Summary, Tally};
use crate::{Link, Meter, Metrics, Run, RunFile, State};
pub use coverage::{CoverageCurve, UnreachedFunctions};
pub use failure::Explanation;
pub use findings::{Finding, Suite, Trend, junit};
pub(crate) use rerun::read_embedded;
pub use search::{SearchPage, SearchRow};

/// A value longer than this many bytes gets its own row in the report.
const LONG: usize = 40;

/// Number of time buckets in the plots.
const COLUMNS: usize = 120;

/// The number of events whose table entries are prefetched together.
const PREFETCHED: usize = 128;

/// Renders a self-contained HTML report. The recorder writes one when a run ends, so this is for interrupted runs.
#[must_use]
pub fn report(run: &Run) -> String {
    let (mut scan, mut aggregates) = (Scan::new(run), Aggregates::default());
    while let Some(event) = scan.next() {
        aggregates.add(&event);
    }
    let mut summary = aggregates.tally.summary();
    summary.notes.splice(0..0, scan.notes);
    page(run.file(), &mut aggregates, summary, Some(run))
}

/// The streaming aggregates from which a report is rendered.
#[derive(Default)]
pub(crate) struct Aggregates {
    pub(crate) tally: Tally,
    meter: Meter,
    names: Names,
}

impl Aggregates {
    pub(crate) fn add(&mut self, event: &EventRef<'_>) {
        self.tally.add(event);
        self.meter.take(event);
        if event.kind == Kind::Note && event.name == LABEL {
            self.names.insert(event.peer.0, event.text);
        }
    }

    /// Like calling [`Aggregates::add`] for each event, but faster when the per-peer state exceeds the CPU cache.
    pub(crate) fn add_all(&mut self, batch: &Batch) {
        let mut rest = batch.iter();
        let mut events = Vec::new();
        for _ in 0..batch.len().div_ceil(PREFETCHED) {
            events.clear();
            events.extend(rest.by_ref().take(PREFETCHED));
            for event in &events {
                self.tally.touch(event);
                self.meter.touch(event);
            }
            for event in &events {
                self.add(event);
            }
        }
    }
}

/// Renders the report. `run` provides the events for the violation diagrams.
pub(crate) fn page(file: &RunFile, aggregates: &mut Aggregates, summary: Summary, run: Option<&Run>) -> String {
    let metrics = aggregates.meter.metrics(COLUMNS, None);
    let violations = failure::sections(file, run, &aggregates.names);
    Page { file, summary, metrics, links: aggregates.tally.links(), violations, names: &aggregates.names }.to_string()
}

struct Page<'a> {
    file: &'a RunFile,
    summary: Summary,
    metrics: Metrics,
    links: &'a [Link],
    violations: String,
    names: &'a Names,
}

impl Display for Page<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let title = if self.file.title.is_empty() { &self.file.experiment } else { &self.file.title };
        head(f, &self.file.name)?;
        writeln!(f, "<h1>{}</h1>\n<p class=\"quiet\">{}</p>", xml(title), xml(&self.file.name))?;
        self.verdict(f)?;
        self.repeat(f)?;
        f.write_str(&self.violations)?;
        self.facts(f)?;
        self.targets(f)?;
        f.write_str(&plots::draw(self.file, &self.summary, &self.metrics))?;
        self.links(f)?;
        self.faults(f)?;
        self.messages(f)?;
        self.counts(f)?;
        self.origin(f)
    }
}

impl Page<'_> {
    /// Returns a peer's name as HTML.
    fn who(&self, peer: u64) -> String {
        if peer == 0 { "network".into() } else { xml(&self.names.of(peer)).to_string() }
    }

    fn verdict(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (class, words) = match (self.file.outcome, self.file.state) {
            (Some(outcome), _) => (outcome.name(), sentence(outcome)),
            (None, State::Interrupted) => {
                ("interrupted", "Interrupted: the recording process exited before the run ended.")
            }
            (None, _) => ("running", "Still running."),
        };
        let (done, peers) = (self.summary.done, u64::from(self.file.peers));
        let after = seconds(self.file.virtual_seconds.max(self.summary.last_s));
        writeln!(f, "<p><span class=\"verdict {class}\">{words}</span> ")?;
        writeln!(f, "{} of {} peers are done after {after}.</p>", count(done), count(peers))?;
        if let Some(error) = &self.file.error {
            writeln!(f, "<p class=\"failed\">{}</p>", xml(error))?;
        }
        self.summary.notes.iter().try_for_each(|note| writeln!(f, "<p class=\"quiet\">{}</p>", xml(note)))
    }

    /// Writes the run's parent, if it is a branch, and the commands that reproduce it.
    fn repeat(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(parent) = &self.file.parent {
            let at = seconds(parent.at_s);
            writeln!(f, "<p>Branched from {} at {at}; the two runs are identical until then.</p>", xml(&parent.run))?;
        }
        let commands = rerun::commands(self.file);
        if commands.is_empty() {
            return Ok(());
        }
        write!(f, "<pre class=\"commands\">")?;
        for rerun::Command { line, purpose } in commands {
            writeln!(f, "{}  <span class=\"quiet\"># {purpose}</span>", xml(&line))?;
        }
        writeln!(f, "</pre>")
    }

    /// Formats a message statistic, or "unknown" if the run's external programs do not report it.
    fn measured(&self, value: u64, format: fn(u64) -> String) -> String {
        if value == 0 && self.file.reports_only_sends() { "unknown".into() } else { format(value) }
    }

    fn facts(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let file = self.file;
        let messages = file.messages;
        let mut facts = vec![
            ("Mode", file.mode.to_string()),
            ("Peers", count(file.peers.into())),
            ("Seed", file.seed.to_string()),
            ("Run time", seconds(file.virtual_seconds)),
            ("Wall time", seconds(file.wall_seconds)),
            ("Events handled", count(file.events)),
            ("Messages sent", count(messages.sent)),
            ("Messages delivered", self.measured(messages.delivered, count)),
            ("Messages lost", self.measured(messages.dropped, count)),
            ("Bytes sent", self.measured(messages.bytes, bytes)),
            ("Events recorded", count(self.summary.events)),
            ("Started", file.started.clone()),
            ("Version", format!("{} ({})", file.build.version, file.build.profile)),
            ("Machine", format!("{} {}, {} processors", file.host.os, file.host.arch, file.host.cpus)),
        ];
        let optional = [
            ("Events not recorded", (file.trace_dropped > 0).then(|| count(file.trace_dropped))),
            ("Oldest events removed", (file.trace_forgotten > 0).then(|| count(file.trace_forgotten))),
            ("Peak memory", file.peak_memory_bytes.map(bytes)),
            ("Commit", file.build.commit.clone()),
            ("Digest", file.digest.clone()),
            ("Properties checked", (!file.checks.is_empty()).then(|| listed(&file.checks))),
        ];
        facts.extend(optional.into_iter().filter_map(|(name, value)| Some((name, value?))));
        writeln!(f, "<dl>")?;
        for (name, value) in facts {
            let class = if value.len() > LONG { " class=\"long\"" } else { "" };
            writeln!(f, "<div{class}><dt>{name}</dt><dd>{}</dd></div>", xml(&value))?;
        }
        writeln!(f, "</dl>")
    }

    fn targets(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let heads = ["Target", "", "Peers that met it", "Total", "First met", "Last met"];
        let rows = self.summary.targets.iter().map(|(name, target)| {
            let share = if target.goal == 0 { 1.0 } else { target.value as f64 / target.goal as f64 };
            [
                xml(name).to_string(),
                bar(share.min(1.0)),
                format!("{} of {}", count(target.met), count(target.peers)),
                format!("{} of {}", count(target.value), count(target.goal)),
                target.first_met_s.map_or_else(String::new, seconds),
                target.last_met_s.map_or_else(String::new, seconds),
            ]
        });
        table(f, "Targets", "", heads, rows)
    }

    fn messages(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rows = self.summary.messages.iter().map(|(name, message)| {
            [
                xml(name).to_string(),
                count(message.sent),
                self.measured(message.delivered, count),
                self.measured(message.dropped, count),
                self.measured(message.bytes, bytes),
            ]
        });
        table(f, "Messages", "", ["Message", "Sent", "Delivered", "Lost", "Bytes"], rows)
    }

    fn links(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "<div class=\"columns\">")?;
        f.write_str(&graph::draw(self.links, u64::from(self.file.peers), self.names))?;
        let rows = self.summary.top_links.iter().map(|link| {
            [
                format!("{} to {}", self.who(link.from), self.who(link.to)),
                count(link.sent),
                self.measured(link.delivered, count),
                self.measured(link.dropped, count),
                self.measured(link.bytes, bytes),
            ]
        });
        table(f, "Busiest links", "", ["Link", "Sent", "Delivered", "Lost", "Bytes"], rows)?;
        writeln!(f, "</div>")
    }

    fn faults(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (title, are_requests) in [("Faults", false), ("Requests", true)] {
            let faults = self.summary.faults.iter().filter(|fault| (fault.name == "request") == are_requests);
            let rows = faults.map(|fault| {
                let name = if fault.name.is_empty() { fault.kind.name() } else { &fault.name };
                let text =
                    if fault.kind == Kind::Fault { self.names.in_fault(&fault.text) } else { fault.text.clone() };
                [seconds(fault.at_s), self.who(fault.peer), xml(name).to_string(), xml(&text).to_string()]
            });
            table(f, title, "words", ["At", "Where", "What", ""], rows)?;
        }
        Ok(())
    }

    fn counts(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "<div class=\"columns narrow\">")?;
        let rows = self.summary.slowest.iter().map(|slow| {
            let done =
                slow.done_s.map_or_else(|| "not done".into(), |done_s| format!("done after {}", seconds(done_s)));
            [self.who(slow.peer), done]
        });
        table(f, "Slowest peers", "", ["Peer", ""], rows)?;
        let rows = self.summary.lost.iter().map(|(why, lost)| [xml(why).to_string(), count(*lost)]);
        table(f, "Lost messages", "", ["Reason", "Messages"], rows)?;
        let rows = self.summary.kinds.iter().map(|(kind, events)| [kind.name().into(), count(*events)]);
        table(f, "Events", "", ["Kind", "Events"], rows)?;
        writeln!(f, "</div>")
    }

    fn origin(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "<h2>Settings</h2>")?;
        let values = serde_json::to_string_pretty(&self.file.values).map_err(|_| fmt::Error)?;
        writeln!(f, "<details><summary>Values</summary><pre>{}</pre></details>", pre(&values))?;
        if !self.file.source.is_empty() {
            let source = pre(&self.file.source);
            writeln!(
                f,
                "<details><summary>Experiment {}</summary><pre>{source}</pre></details>",
                xml(&self.file.experiment)
            )?;
        }
        rerun::embed(f, self.file)?;
        writeln!(f, "</html>")
    }
}

fn head(f: &mut fmt::Formatter<'_>, title: &str) -> fmt::Result {
    write!(f, "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n")?;
    writeln!(f, "<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">")?;
    // The Content Security Policy blocks scripts, because the page includes untrusted message text.
    let policy = "default-src 'none'; style-src 'unsafe-inline'";
    writeln!(f, "<meta http-equiv=\"Content-Security-Policy\" content=\"{policy}\">")?;
    let style = concat!(
        include_str!("style.css"),
        include_str!("failure.css"),
        include_str!("witness.css"),
        include_str!("effects.css")
    );
    writeln!(f, "<title>{}</title>\n<style>\n{style}</style>", xml(title))
}

fn sentence(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Completed => "Completed.",
        Outcome::TimeLimit => "Reached its time limit before completing.",
        Outcome::Stopped => "Stopped before completing.",
        Outcome::Violated => "A property was violated.",
        _ => "Failed.",
    }
}

/// Escapes text and preserves its line breaks.
fn pre(text: &str) -> impl Display {
    fmt::from_fn(move |f| text.split('\n').try_for_each(|line| writeln!(f, "{}", xml(line.trim_end_matches('\r')))))
}

/// Renders a progress bar for a fraction from 0 to 1, shaded from red through amber to green.
fn bar(share: f64) -> String {
    let percent = share * 100.0;
    let color = if share < 0.5 {
        format!("color-mix(in oklab, var(--middle) {:.0}%, var(--low))", percent * 2.0)
    } else {
        format!("color-mix(in oklab, var(--high) {:.0}%, var(--middle))", percent * 2.0 - 100.0)
    };
    format!("<span class=\"bar\"><i style=\"width:{percent:.1}%;background:{color}\"></i></span>")
}

/// Writes a table, or nothing if there are no rows. The cells must already be escaped HTML.
fn table<const N: usize>(
    f: &mut fmt::Formatter<'_>,
    title: &str,
    class: &str,
    heads: [&str; N],
    rows: impl Iterator<Item = [String; N]>,
) -> fmt::Result {
    let mut rows = rows.peekable();
    if rows.peek().is_none() {
        return Ok(());
    }
    write!(f, "<section><h2>{title}</h2>\n<div class=\"wide\"><table class=\"{class}\">\n<thead><tr>")?;
    heads.iter().try_for_each(|head| write!(f, "<th>{head}</th>"))?;
    writeln!(f, "</tr></thead>\n<tbody>")?;
    for row in rows {
        write!(f, "<tr>")?;
        row.iter().try_for_each(|cell| write!(f, "<td>{cell}</td>"))?;
        writeln!(f, "</tr>")?;
    }
    writeln!(f, "</tbody></table></div></section>")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Mode;

    #[test]
    fn lost_message_count_is_unknown_if_only_sends_are_reported() {
        for (mode, lost) in [(Mode::Sim, "0"), (Mode::Processes, "unknown")] {
            let mut file = RunFile { mode, ..RunFile::default() };
            file.messages.sent = 3;
            let html = page(&file, &mut Aggregates::default(), Tally::default().summary(), None);
            assert!(html.contains(&format!("<dt>Messages lost</dt><dd>{lost}</dd>")), "{html}");
        }
    }
}
