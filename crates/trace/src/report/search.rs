//! The report on a search: its verdict and its table of faults, above the report on its failing run.

use std::fmt;

use rumormill_core::Outcome;

use super::{head, pre, report_with};
use crate::Run;
use crate::export::xml;

/// What a search has found, as plain text.
#[derive(Default)]
#[non_exhaustive]
pub struct SearchPage {
    /// What was searched.
    pub title: String,
    /// The result in one line.
    pub verdict: String,
    /// `None` if the search has neither passed nor failed.
    pub outcome: Option<Outcome>,
    /// The sentences under the verdict.
    pub remarks: Vec<String>,
    /// The columns of the table.
    pub services: Vec<String>,
    /// Its rows, if there is one.
    pub rows: Vec<SearchRow>,
    /// The sentences that explain it.
    pub legend: Vec<&'static str>,
    /// The command that repeats the failure.
    pub command: Option<String>,
    /// What the page shows in place of a failing run.
    pub details: String,
}

/// A row of a [`SearchPage`].
pub struct SearchRow {
    /// Its fault.
    pub fault: String,
    /// For each service, the effect's name in `effects.css`, and the text.
    pub cells: Vec<(&'static str, String)>,
    /// Why it fails, if no cell says so.
    pub failure: Option<String>,
    /// The command that replays it.
    pub command: String,
}

impl SearchPage {
    /// Renders the page. `failure` is a recording of the shrunk run.
    #[must_use]
    pub fn html(&self, failure: Option<&Run>) -> String {
        if let Some(run) = failure {
            return report_with(run, Some(self));
        }
        let top = fmt::from_fn(|f| self.top(f));
        let open = if self.outcome == Some(Outcome::Completed) { "" } else { " open" };
        format!("{top}<details{open}><summary>Details</summary><pre>{}</pre></details>\n</html>\n", pre(&self.details))
    }

    pub(super) fn top(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        head(f, &self.title)?;
        writeln!(f, "<h1>{}</h1>", xml(&self.title))?;
        let class = self.outcome.map_or("quiet", Outcome::name);
        writeln!(f, "<p class=\"verdict {class}\">{}</p>", pre(&self.verdict))?;
        self.remarks.iter().try_for_each(|remark| writeln!(f, "<p>{}</p>", pre(remark)))?;
        if !self.rows.is_empty() {
            self.table(f)?;
        }
        if let Some(command) = &self.command {
            writeln!(f, "<h2>The shrunk failure</h2>\n<pre class=\"commands\">{}</pre>", xml(command))?;
        }
        Ok(())
    }

    fn table(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "<h2>What each fault does to each service</h2>")?;
        write!(f, "<ul class=\"effects-legend\"><li>Click a fault for the command that replays it.</li>")?;
        self.legend.iter().try_for_each(|sentence| write!(f, "<li>{}</li>", xml(sentence)))?;
        write!(f, "</ul>\n<table class=\"effects\">\n<thead><tr><th>fault</th>")?;
        self.services.iter().try_for_each(|name| write!(f, "<th scope=\"col\">{}</th>", xml(name)))?;
        writeln!(f, "</tr></thead>")?;
        let columns = self.services.len();
        for SearchRow { fault, cells, failure, command } in &self.rows {
            write!(f, "<tbody><tr><th scope=\"row\"><details><summary>{}</summary></details></th>", xml(fault))?;
            for (effect, text) in cells {
                write!(f, "<td data-effect=\"{effect}\"><span>{}</span></td>", xml(text))?;
            }
            write!(f, "</tr>")?;
            if let Some(why) = failure {
                write!(
                    f,
                    "<tr class=\"row-failure\"><td></td><td colspan=\"{columns}\">fails: {}</td></tr>",
                    xml(why)
                )?;
            }
            write!(f, "<tr class=\"row-command\"><td colspan=\"{}\">", columns + 1)?;
            writeln!(f, "<code>{}</code></td></tr></tbody>", xml(command))?;
        }
        writeln!(f, "</table>")
    }
}
