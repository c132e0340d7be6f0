//! The findings of a search: one for each cause, compared with the last report, and perhaps accepted.

use rumormill_core::explanation::WIDTH;
use rumormill_core::property::label;
use rumormill_run::{Cause, Failure, Found};
use rumormill_trace::{Finding, Suite, Trend};

use super::{former, next, program, shell_word};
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

pub(super) fn all(found: &Found, previous: &[Finding], accepted: &[String]) -> Vec<Finding> {
    let of_cause = |cause: &Cause| {
        let name = cause.name();
        let failure = failures(found).find(|failure| failure.name == name);
        let nondeterminism = found.nondeterminism.as_ref().filter(|_| cause.cause == "nondeterminism");
        let seeds = Vec::from_iter(cause.seeds.iter().map(u64::to_string)).join(", ");
        let text =
            nondeterminism.map_or(format!("no verdict or no shrunk run for the seeds {seeds}"), |it| it.text.clone());
        Finding {
            headline: failure.map_or(text.lines().next().unwrap_or_default().into(), |it| it.headline.clone()),
            count: cause.count,
            trend: Trend::New,
            is_accepted: false,
            former_names: Some(Vec::new()),
            details: failure.map_or(vec![text], |failure| failure.screen.clone()),
            commands: failure.map(next::of).unwrap_or_default(),
            name,
        }
    };
    let mut findings = Vec::from_iter(found.causes.iter().map(of_cause));
    let mut gone = Vec::new();
    for old in previous {
        let heirs = former::heirs(old, &found.causes, &findings);
        // If an old name now stands for several findings, nobody can tell which of them the user has accepted.
        if let [only] = heirs[..] {
            former::inherit(old, &mut findings[only]);
        }
        if old.trend == Trend::Gone {
            continue;
        }
        heirs.iter().for_each(|heir| findings[*heir].trend = Trend::Ongoing);
        if heirs.is_empty() {
            gone.push(Finding { trend: Trend::Gone, count: 0, is_accepted: false, ..old.clone() });
        }
    }
    for finding in &mut findings {
        finding.is_accepted = accepted.iter().any(|name| *name == finding.name || former::has_had_name(finding, name));
    }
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
