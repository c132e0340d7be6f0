//! The findings of a search: in its report, in the memory that one report leaves to the next, and as JUnit XML.

use std::fmt;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::{failure, pre};
use crate::disk::read_bounded;
use crate::export::xml;
use crate::{Logs, Run};

/// The start tag of the embedded list of findings.
const EMBEDDED: &str = r#"<pre id="findings-json" hidden="">"#;

/// A report shows the last lines of a run's logs, and so many bytes of each.
const LOG_LINES_MAX: usize = 2_000;
const LINE_BYTES_MAX: usize = 1_000;

const REPORT_BYTES_MAX: u64 = 256 << 20;

/// How a finding relates to the last report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Trend {
    /// The last report lacks it, or there is none.
    New,
    /// Both have it.
    Ongoing,
    /// Only the last report has it. That is no proof of a fix.
    Gone,
}

impl fmt::Display for Trend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::New => "new",
            Self::Ongoing => "ongoing",
            Self::Gone => "gone",
        })
    }
}

/// The failures of a search that have one cause.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Finding {
    /// Its name, which is the same in each search.
    pub name: String,
    /// One of its failures, in a sentence.
    pub headline: String,
    /// The number of failing runs.
    pub count: u64,
    /// How it relates to the last report.
    pub trend: Trend,
    /// Whether the user knows it, so that it does not fail the search.
    pub is_accepted: bool,
    /// The names under which older reports have had it. `None` in such a report, whose names have no roles.
    #[serde(default)]
    pub former_names: Option<Vec<String>>,
    /// The screen of its shrunk failure.
    #[serde(skip)]
    pub details: Vec<String>,
    /// What to type next, each with its purpose.
    #[serde(skip)]
    pub commands: Vec<(&'static str, String)>,
}

impl Finding {
    /// Reads the findings of a search's report. Returns `None` for another page.
    ///
    /// # Errors
    /// When the file cannot be read, or its list is damaged.
    pub fn read_all(report: &Path) -> Result<Option<Vec<Self>>, String> {
        let html = read_bounded(report, REPORT_BYTES_MAX).map_err(|error| error.to_string())?;
        let html = String::from_utf8_lossy(&html);
        let json = html.split_once(EMBEDDED).map(|(_, rest)| rest.split('<').next().unwrap_or(rest));
        json.map(serde_json::from_str).transpose().map_err(|error| format!("its list of findings is damaged: {error}"))
    }

    /// Returns `new`, `ongoing` or `gone`, and whether it is accepted.
    #[must_use]
    pub fn status(&self) -> String {
        format!("{}{}", self.trend, if self.is_accepted { ", accepted" } else { "" })
    }
}

/// Lists the findings with links to their sections, and embeds them for the next search.
pub(super) fn table(f: &mut fmt::Formatter<'_>, findings: &[(Finding, Option<Run>)], runs: u64) -> fmt::Result {
    let list = Vec::from_iter(findings.iter().map(|(finding, _)| finding));
    writeln!(f, "{EMBEDDED}{}</pre>", super::rerun::as_html(&list)?)?;
    if list.is_empty() {
        return Ok(());
    }
    write!(
        f,
        r#"<h2>Findings</h2><table class="findings"><tr><th>Status</th><th>Finding</th><th>Failing runs</th></tr>"#
    )?;
    for (number, finding @ Finding { name, headline, count, trend, .. }) in (1..).zip(list) {
        write!(f, r#"<tr data-trend="{trend}"><td>{}</td><td>"#, finding.status())?;
        match trend {
            Trend::Gone => write!(f, "{}", xml(headline))?,
            _ => write!(f, r##"<a href="#finding-{number}">{}</a>"##, xml(headline))?,
        }
        write!(f, "<br><code>{}</code></td><td>{count} of {runs}</td></tr>", xml(name))?;
    }
    writeln!(f, "</table>")
}

/// Renders a finding's commands, the Failure view of its shrunk run, and that run's logs.
pub(super) fn section(f: &mut fmt::Formatter<'_>, number: usize, finding: &Finding, run: Option<&Run>) -> fmt::Result {
    write!(f, r#"<article id="finding-{number}"><h2>Finding {number}: <code>{}</code></h2>"#, xml(&finding.name))?;
    f.write_str(r#"<pre class="commands">"#)?;
    for (purpose, line) in &finding.commands {
        writeln!(f, r#"{}  <span class="quiet"># {purpose}</span>"#, xml(line))?;
    }
    writeln!(f, "</pre>")?;
    let Some(run) = run else { return writeln!(f, "<pre>{}</pre></article>", pre(&finding.details.join("\n"))) };
    let logs = Logs::of(run, None);
    // Each finding has its own step 1. All other quotation marks are escaped.
    let view = failure::sections(run.file(), Some(run), &logs.names);
    f.write_str(
        &view.replace("\"step-", &format!("\"step-{number}-")).replace("\"#step-", &format!("\"#step-{number}-")),
    )?;
    let skipped = logs.lines.len().saturating_sub(LOG_LINES_MAX);
    let part = if skipped > 0 { format!(": the last {LOG_LINES_MAX} lines") } else { String::new() };
    write!(f, r#"<details class="logs"><summary>Logs{part}</summary><pre>"#)?;
    for line in &logs.lines[skipped..] {
        let who = if line.peer == 0 { String::new() } else { logs.names.of(line.peer) };
        let text = &line.text[..line.text.floor_char_boundary(LINE_BYTES_MAX)];
        writeln!(f, "{:>9.3} s  {}", line.time.as_secs_f64(), xml(&format!("{who:8} {text}")))?;
    }
    writeln!(f, "</pre></details></article>")
}

/// What a search has checked, for [`junit`].
pub struct Suite<'a> {
    /// What was searched.
    pub title: &'a str,
    /// Its findings.
    pub findings: &'a [Finding],
    /// The properties that have held, and those that had nothing to check.
    pub held: Vec<String>,
    /// See `held`.
    pub vacuous: Vec<String>,
    /// Why it has no verdict.
    pub doubt: Option<String>,
}

/// Formats a search as JUnit XML: a test case for each finding and each property. An accepted finding is skipped.
#[must_use]
pub fn junit(Suite { title, findings, held, vacuous, doubt }: &Suite<'_>) -> String {
    let element =
        |tag: &str, message: &str, body: &str| format!(r#"<{tag} message="{}">{}</{tag}>"#, xml(message), pre(body));
    let mut cases = Vec::new();
    for finding in findings.iter().filter(|finding| finding.trend != Trend::Gone) {
        let commands = finding.commands.iter().map(|(purpose, line)| format!("{purpose}: {line}"));
        let body = Vec::from_iter(finding.details.iter().cloned().chain(commands)).join("\n");
        let tag = if finding.is_accepted { "skipped" } else { "failure" };
        cases.push((&*finding.name, element(tag, &format!("{}: {}", finding.status(), finding.headline), &body)));
    }
    cases.extend(doubt.iter().map(|why| ("the search", element("error", why.lines().next().unwrap_or_default(), why))));
    cases.extend(held.iter().map(|name| (&**name, String::new())));
    cases.extend(vacuous.iter().map(|name| (&**name, element("skipped", "no run has exercised it", ""))));
    let count = |tag: &str| cases.iter().filter(|(_, inner)| inner.starts_with(&format!("<{tag}"))).count();
    let [failures, errors, skipped] = ["failure", "error", "skipped"].map(count);
    let (title, tests) = (xml(title), cases.len());
    let case = |(name, inner): &(&str, String)| {
        format!("<testcase classname=\"{title}\" name=\"{}\">{inner}</testcase>\n", xml(name))
    };
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n\
         <testsuite name=\"{title}\" tests=\"{tests}\" failures=\"{failures}\" errors=\"{errors}\" skipped=\"{skipped}\">\n\
         {}</testsuite>\n</testsuites>\n",
        String::from_iter(cases.iter().map(case))
    )
}
