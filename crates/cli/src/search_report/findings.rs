//! The findings of a search: one for each cause, compared with the last report, and perhaps accepted.

use rumormill_core::explanation::WIDTH;
use rumormill_core::property::label;
use rumormill_run::{Cause, Failure, Found};
use rumormill_trace::{Finding, Suite, Trend};

use super::{next, program, shell_word};
use crate::cluster::args::FindingArgs;
use crate::output;

/// A screen has room for so many findings. The report has all.
const LISTED_MAX: usize = 6;

/// Returns the findings of the last report. A search reads them before it begins, so that a bad file costs no time.
pub(crate) fn previous(args: &FindingArgs) -> Result<Vec<Finding>, crate::Failure> {
    // A nightly job names the last report also in its first night.
    let Some(file) = args.previous.as_ref().or(args.report.as_ref()).filter(|file| file.exists()) else {
        args.previous
            .iter()
            .for_each(|file| output::warning(&format!("{} does not exist, so all findings are new", file.display())));
        return Ok(Vec::new());
    };
    let wrong = |why: &str| crate::Failure::input(anyhow::anyhow!("{}: {why}", file.display()));
    match Finding::read_all(file) {
        Ok(Some(findings)) => Ok(findings),
        _ if args.previous.is_none() => Ok(Vec::new()),
        Ok(None) => Err(wrong("it is not the report of a search; pass a file that --report has written")),
        Err(why) => Err(wrong(&why)),
    }
}

pub(super) fn failures(found: &Found) -> impl Iterator<Item = &Failure> {
    found.failure.iter().chain(&found.further)
}

/// Returns `no_panic/db.py` for `no_panic/db.py:17`.
fn without_line(name: &str) -> &str {
    let file = name.trim_end_matches(|it: char| it.is_ascii_digit() || it == ':');
    if name[file.len()..].starts_with(':') { file } else { name }
}

/// An edit above a failing line changes its number, but not what the failure says.
fn is_same(old: &Finding, new: &Finding) -> bool {
    let words = |finding: &Finding| finding.headline.replace(|it: char| it.is_ascii_digit(), "");
    old.name == new.name || without_line(&old.name) == without_line(&new.name) && words(old) == words(new)
}

pub(super) fn all(found: &Found, previous: &[Finding], accepted: &[String]) -> Vec<Finding> {
    let known = Vec::from_iter(previous.iter().filter(|finding| finding.trend != Trend::Gone));
    let of_cause = |cause: &Cause| {
        let name = cause.name();
        let failure = failures(found).find(|failure| failure.name == name);
        let nondeterminism = found.nondeterminism.as_ref().filter(|_| cause.cause == "nondeterminism");
        let seeds = Vec::from_iter(cause.seeds.iter().map(u64::to_string)).join(", ");
        let text =
            nondeterminism.map_or(format!("no verdict or no shrunk run for the seeds {seeds}"), |it| it.text.clone());
        let mut finding = Finding {
            headline: failure.map_or(text.lines().next().unwrap_or_default().into(), |it| it.headline.clone()),
            count: cause.count,
            trend: Trend::New,
            is_accepted: accepted.iter().any(|it| *it == name || it == without_line(&name)),
            details: failure.map_or(vec![text], |failure| failure.screen.clone()),
            commands: failure.map(next::of).unwrap_or_default(),
            name,
        };
        if known.iter().any(|old| is_same(old, &finding)) {
            finding.trend = Trend::Ongoing;
        }
        finding
    };
    let mut findings = Vec::from_iter(found.causes.iter().map(of_cause));
    let gone = known.into_iter().filter(|old| !findings.iter().any(|finding| is_same(old, finding)));
    let gone =
        Vec::from_iter(gone.map(|old| Finding { trend: Trend::Gone, count: 0, is_accepted: false, ..old.clone() }));
    findings.extend(gone);
    findings
}

/// Whether a finding fails the search.
pub(super) fn is_open(finding: &Finding) -> bool {
    finding.trend != Trend::Gone && !finding.is_accepted
}

/// Counts the runs that have ended with a verdict.
pub(super) fn runs(found: &Found) -> u64 {
    let rows = found.table.iter().flat_map(|table| &table.rows).filter(|row| row.failure.is_none()).count();
    found.held + found.summary.branches + rows as u64 + found.causes.iter().map(|cause| cause.count).sum::<u64>()
}

/// Counts the findings in a sentence.
pub(super) fn headline(found: &Found, findings: &[Finding]) -> String {
    let count = |is_one: fn(&Finding) -> bool| findings.iter().filter(|finding| is_one(finding)).count() as u64;
    let kinds = [
        ("new", count(|it| it.trend == Trend::New)),
        ("ongoing", count(|it| it.trend == Trend::Ongoing)),
        ("accepted", count(|it| it.is_accepted)),
        ("gone", count(|it| it.trend == Trend::Gone)),
    ];
    let kinds =
        Vec::from_iter(kinds.iter().filter(|(_, count)| *count > 0).map(|(kind, count)| format!("{count} {kind}")));
    let verdict = if findings.iter().any(is_open) { "FAILED:" } else { "Only accepted failures:" };
    let present = output::plural(count(|it| it.trend != Trend::Gone), "finding");
    format!("{verdict} {present} in {} ({})", output::plural(runs(found), "run"), kinds.join(", "))
}

pub(super) fn print(found: &Found, findings: &[Finding]) {
    let mut listed = Vec::from_iter(findings);
    listed.sort_by_key(|finding| (!is_open(finding), finding.trend != Trend::New));
    output::line("");
    for finding @ Finding { name, headline, count, .. } in listed.iter().take(LISTED_MAX) {
        let runs =
            if *count == 0 { "not seen this time".into() } else { format!("in {}", output::plural(*count, "run")) };
        let file = failures(found).find(|failure| failure.name == *name).map(|it| format!("; {}", it.file.display()));
        output::line(&console::truncate_str(&format!("{:>7}  {headline}", finding.trend.to_string()), WIDTH, "…"));
        let accepted = if finding.is_accepted { ", accepted" } else { "" };
        output::line(&output::quiet(&format!("{:9}{name}, {runs}{accepted}{}", "", file.unwrap_or_default())));
    }
    if listed.len() > LISTED_MAX {
        output::line(&format!("{:9}and {} more, which --report lists", "", listed.len() - LISTED_MAX));
    }
    if let Some(first) = listed.first().filter(|finding| is_open(finding)) {
        next::print(&first.commands);
        let (program, name) = (program(), shell_word(&first.name));
        output::line(&format!("To let `{program} explore` pass despite a known finding, add: --accept {name}"));
    }
}

pub(super) fn junit(title: &str, found: &Found, findings: &[Finding], doubt: Option<String>) -> String {
    let has_held = |name: &&String| found.causes.iter().all(|cause| cause.cause != **name);
    let held = found.checked.iter().filter(has_held).map(|name| label(name).into()).collect();
    let vacuous = super::pass::unchecked(found).into_iter().map(String::from).filter(|name| has_held(&name));
    let vacuous = vacuous.map(|name| label(&name).into()).collect();
    rumormill_trace::junit(&Suite { title, findings, held, vacuous, doubt })
}

#[test]
fn a_finding_that_moves_within_its_file_stays_the_same() {
    let finding = |name: &str, headline: &str| -> Finding {
        let json =
            serde_json::json!({"name": name, "headline": headline, "count": 1, "trend": "new", "is_accepted": false});
        serde_json::from_value(json).unwrap()
    };
    let old = finding("no_panic/db.py:17", "peer 2 raised KeyError: 7");
    assert!(is_same(&old, &finding("no_panic/db.py:18", "peer 3 raised KeyError: 12")));
    assert!(!is_same(&old, &finding("no_panic/db.py:40", "peer 2 raised IndexError")));
    assert!(!is_same(&finding("no_error/exit code 1", "a exited"), &finding("no_error/exit code 2", "a exited")));
}
