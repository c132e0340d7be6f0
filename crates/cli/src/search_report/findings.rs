//! The findings of a search: one for each cause, compared with the last report, and perhaps accepted.

use rumormill_core::explanation::WIDTH;
use rumormill_run::{Cause, Failure, Found};
use rumormill_trace::{Finding, Suite, Trend};

use super::{former, next, program, shell_word};
use crate::cluster::args::FindingArgs;
use crate::output;

/// The maximum number of findings that are listed on the terminal. The page has all.
const LISTED_MAX: usize = 6;

/// Returns the findings of the last report. A search reads them before it begins, so that a bad file costs no time.
pub(crate) fn previous(args: &FindingArgs) -> Result<Vec<Finding>, crate::Failure> {
    let Some(file) = &args.previous else {
        // The file that `--report` is about to replace may be anything.
        if let Some(file) = &args.report
            && file.exists()
            && let Ok(Some(findings)) = Finding::read_all(file)
        {
            return Ok(findings);
        }
        return Ok(Vec::new());
    };
    // A missing file is no error, because a nightly job names its last report in the first night too.
    if !file.exists() {
        output::warning(&format!("{} does not exist, so all findings are new", file.display()));
        return Ok(Vec::new());
    }
    let why = match Finding::read_all(file) {
        Ok(Some(findings)) => return Ok(findings),
        Ok(None) => "it is not the report of a search; pass a file that --report has written".to_string(),
        Err(why) => why.to_string(),
    };
    Err(crate::Failure::input(anyhow::anyhow!("{}: {why}", file.display())))
}

/// Returns the shrunk failures. A cause has at most one.
pub(super) fn failures(found: &Found) -> impl Iterator<Item = &Failure> {
    found.failure.iter().chain(&found.further)
}

/// Returns the shrunk failure of the finding with this name.
pub(super) fn failure_named<'a>(found: &'a Found, name: &str) -> Option<&'a Failure> {
    failures(found).find(|failure| failure.name == name)
}

/// Returns a finding for each cause, in the order of the causes, and then those of `previous` that are gone.
pub(super) fn all(found: &Found, previous: &[Finding], accepted: &[String]) -> Vec<Finding> {
    let mut findings: Vec<Finding> = found.causes.iter().map(|cause| new_finding(found, cause)).collect();
    let mut gone = Vec::new();
    for old in previous {
        let successors = former::successors(old, &found.causes, &findings);
        // If an old name now stands for several findings, nobody can tell which of them the user has accepted.
        if let [only] = successors[..] {
            former::inherit_names(old, &mut findings[only]);
        }
        if old.trend == Trend::Gone {
            continue;
        }
        if successors.is_empty() {
            gone.push(Finding { trend: Trend::Gone, count: 0, is_accepted: false, ..old.clone() });
        }
        for index in successors {
            findings[index].trend = Trend::Ongoing;
        }
    }
    for finding in &mut findings {
        finding.is_accepted = accepted.iter().any(|name| *name == finding.name || former::has_had_name(finding, name));
    }
    findings.extend(gone);
    findings
}

/// Describes a cause as a finding that is new and not accepted.
fn new_finding(found: &Found, cause: &Cause) -> Finding {
    let mut finding = Finding {
        name: cause.name(),
        headline: String::new(),
        count: cause.count,
        trend: Trend::New,
        is_accepted: false,
        former_names: Some(Vec::new()),
        details: Vec::new(),
        commands: Vec::new(),
    };
    if let Some(failure) = failure_named(found, &finding.name) {
        finding.headline = failure.headline.clone();
        finding.details = failure.screen.clone();
        finding.commands = next::of(failure);
    } else {
        let text = describe_unshrunk(found, cause);
        finding.headline = text.lines().next().unwrap_or_default().into();
        finding.details = vec![text];
    }
    finding
}

/// Describes a cause that has no shrunk failure.
fn describe_unshrunk(found: &Found, cause: &Cause) -> String {
    if cause.cause == "nondeterminism"
        && let Some(nondeterminism) = &found.nondeterminism
    {
        return nondeterminism.text.clone();
    }
    let seeds: Vec<String> = cause.seeds.iter().map(u64::to_string).collect();
    format!("no verdict or no shrunk run for the seeds {}", seeds.join(", "))
}

/// Whether a finding fails the search.
pub(super) fn is_open(finding: &Finding) -> bool {
    finding.trend != Trend::Gone && !finding.is_accepted
}

/// Counts the findings in a sentence, such as `FAILED: 2 findings in 90 runs (1 new, 1 ongoing)`.
pub(super) fn headline(found: &Found, findings: &[Finding]) -> String {
    let gone = count_with_trend(findings, Trend::Gone);
    let counts = [
        (count_with_trend(findings, Trend::New), "new"),
        (count_with_trend(findings, Trend::Ongoing), "ongoing"),
        (findings.iter().filter(|finding| finding.is_accepted).count(), "accepted"),
        (gone, "gone"),
    ];
    let mut kinds = Vec::new();
    for (count, kind) in counts {
        if count > 0 {
            kinds.push(format!("{count} {kind}"));
        }
    }
    let verdict = if findings.iter().any(is_open) { "FAILED:" } else { "Only accepted failures:" };
    let present = output::plural((findings.len() - gone) as u64, "finding");
    format!("{verdict} {present} in {} ({})", output::plural(found.runs(), "run"), kinds.join(", "))
}

fn count_with_trend(findings: &[Finding], trend: Trend) -> usize {
    findings.iter().filter(|finding| finding.trend == trend).count()
}

/// Lists the findings, open and new ones first, and prints the commands for the first.
pub(super) fn print(found: &Found, findings: &[Finding]) {
    let mut sorted = Vec::from_iter(findings);
    sorted.sort_by_key(|finding| (!is_open(finding), finding.trend != Trend::New));
    output::line("");
    for finding in sorted.iter().take(LISTED_MAX) {
        print_one(found, finding);
    }
    if sorted.len() > LISTED_MAX {
        output::line(&format!("{:9}and {} more, which --report lists", "", sorted.len() - LISTED_MAX));
    }
    if let Some(first) = sorted.first()
        && is_open(first)
    {
        next::print(&first.commands);
        print_how_to_accept(first);
    }
}

pub(super) fn print_how_to_accept(finding: &Finding) {
    let name = shell_word(&finding.name);
    output::line(&format!("To let `{} explore` pass despite a known finding, add: --accept {name}", program()));
}

/// Returns the failure of a finding, if a pulled image is to blame for it.
pub(super) fn third_party_failure<'a>(found: &'a Found, finding: &Finding) -> Option<&'a Failure> {
    failure_named(found, &finding.name).filter(|failure| failure.is_third_party)
}

/// Lists the findings of pulled images, each with the line that accepts it.
pub(super) fn print_apart(found: &Found, findings: &[Finding]) {
    if !findings.is_empty() {
        output::line("The search went on past these failures of pulled images, which fail it until you accept them:");
    }
    for finding in findings {
        print_one(found, finding);
        if let Some(advice) = third_party_failure(found, finding).and_then(|failure| failure.advice.first()) {
            output::line(&format!("{:9}{advice}", ""));
        }
    }
}

/// Prints a finding's headline, and below it the name, the number of runs and the saved file.
fn print_one(found: &Found, finding: &Finding) {
    let headline = format!("{:>7}  {}", finding.trend.to_string(), finding.headline);
    output::line(&console::truncate_str(&headline, WIDTH, "…"));

    let runs = match finding.count {
        0 => "not seen this time".into(),
        count => format!("in {}", output::plural(count, "run")),
    };
    let mut details = format!("{:9}{}, {runs}", "", finding.name);
    if finding.is_accepted {
        details += ", accepted";
    }
    if let Some(failure) = failure_named(found, &finding.name) {
        details += &format!("; {}", failure.file.display());
    }
    output::line(&output::quiet(&details));
}

/// Formats the result as JUnit XML, with a test case for each finding and for each property that has none.
pub(super) fn junit(title: &str, found: &Found, findings: &[Finding], doubt: Option<&str>) -> String {
    let held = labels_of_unviolated(found, found.checked.iter().map(String::as_str));
    let vacuous = labels_of_unviolated(found, found.unchecked());
    rumormill_trace::junit(&Suite { title, findings, held, vacuous, doubt: doubt.map(String::from) })
}

/// Returns the labels of those `properties` that no run violated.
fn labels_of_unviolated<'a>(found: &Found, properties: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    let mut labels = Vec::new();
    for property in properties {
        if found.causes.iter().all(|cause| cause.cause != property) {
            labels.push(property.into());
        }
    }
    labels
}
