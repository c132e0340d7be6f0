//! `rumormill chart`: exports the statechart of a protocol or of a recorded run for other tools.

use std::path::PathBuf;

use anyhow::anyhow;
use clap::{Args, ValueEnum};
use comfy_table::Cell;
use rumormill_charts::export;
use rumormill_core::chart::{Chart, State, Transition};
use rumormill_run::Workbench;
use rumormill_trace::{OpenError, Run, SeenChart};

use rumormill_cli::Folders;
use rumormill_cli::write_text;
use rumormill_cli::{CommandResult, Exit, Failure, output};

/// `rumormill chart`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ChartArgs {
    /// A protocol, an experiment or a recorded run; omit it to list the protocols that publish a chart
    name: Option<String>,
    /// The output format
    #[arg(long, value_enum, default_value_t = Format::Mermaid)]
    format: Format,
    /// Write to this file instead of standard output
    #[arg(long, value_name = "FILE")]
    output: Option<PathBuf>,
}

/// The output format of a chart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Format {
    /// A state diagram for Markdown pages
    Mermaid,
    /// An image
    Svg,
    /// A graph for Graphviz
    Dot,
    /// State Chart XML, for editors and interpreters of statecharts
    Scxml,
    /// The states and transitions as data
    Json,
}

/// Exports a chart, or lists the protocols that publish one.
pub(crate) fn chart(args: &ChartArgs, workbench: &Workbench, folders: &Folders) -> CommandResult {
    let Some(name) = &args.name else { return list(workbench) };
    let chart = find(name, workbench, folders)?;
    let text = match args.format {
        Format::Mermaid => export::mermaid(&chart).to_string(),
        Format::Svg => export::svg(&chart).map_err(Failure::run)?.to_string(),
        Format::Dot => export::dot(&chart).to_string(),
        Format::Scxml => export::scxml(&chart).to_string(),
        Format::Json => serde_json::to_string_pretty(&chart).map_err(Failure::run)? + "\n",
    };
    match &args.output {
        None => output::raw(text.as_bytes()),
        Some(path) => write_text(path, &text)?,
    }
    Ok(Exit::Success)
}

/// Returns the protocols that publish a chart.
fn published(workbench: &Workbench) -> impl Iterator<Item = (&'static str, Chart)> {
    workbench.registry.names().filter_map(|name| Some((name, workbench.registry.get(name)?.chart()?)))
}

fn list(workbench: &Workbench) -> CommandResult {
    let mut table = output::table(&["protocol", "states"], &[]);
    for (name, chart) in published(workbench) {
        let states: Vec<&str> = chart.states.iter().map(|state| &*state.name).collect();
        table.add_row([output::strong_cell(name), Cell::new(states.join(", "))]);
    }
    output::print(&table);
    Ok(Exit::Success)
}

/// Returns the chart of a protocol, of an experiment's protocol, or of a recorded run.
fn find(name: &str, workbench: &Workbench, folders: &Folders) -> Result<Chart, Failure> {
    let is_protocol = workbench.registry.get(name).is_some();
    let experiment = || workbench.gallery.find(name).ok().map(|experiment| experiment.protocol);
    if let Some(protocol) = is_protocol.then(|| name.to_string()).or_else(experiment) {
        return published(workbench).find(|(name, _)| *name == protocol).map(|(_, chart)| chart).ok_or_else(|| {
            let others: Vec<&str> = published(workbench).map(|(name, _)| name).collect();
            Failure::input(anyhow!("{protocol} publishes no chart; these do: {}", others.join(", ")))
        });
    }
    match Run::open(name, &folders.runs) {
        Ok(run) => recorded(&run, workbench),
        Err(OpenError::NotFound { .. }) => {
            let problem = workbench.gallery.find(name).err().map(|problem| problem.to_string()).unwrap_or_default();
            Err(Failure::input(anyhow!(
                "{name} is neither a protocol nor a recorded run, and as an experiment: {problem}; `rumormill chart` lists \
                 the protocols that have a chart, and `rumormill show` the runs"
            )))
        }
        Err(error) => Err(Failure::input(error)),
    }
}

/// Returns the chart of a run's protocol, extended with any other states and transitions that its peers reported.
fn recorded(run: &Run, workbench: &Workbench) -> Result<Chart, Failure> {
    let (file, charts) = (run.file(), run.charts(None).charts);
    let own = charts.iter().find(|seen| seen.name == file.community);
    let seen = own.or(charts.first()).ok_or_else(|| {
        Failure::input(anyhow!("the peers of {} reported no states: {} never enters one", file.title, file.protocol))
    })?;
    let chart = own.and_then(|_| workbench.registry.get(&file.protocol)?.chart());
    let chart = chart.or_else(|| file.charts.iter().find(|chart| chart.name == seen.name).cloned());
    Ok(with_seen(chart.unwrap_or_else(|| empty_chart(seen)), seen))
}

/// Returns an empty chart, as the starting point for a protocol that does not publish its chart.
fn empty_chart(seen: &SeenChart) -> Chart {
    Chart::new(seen.name.clone(), seen.initial.clone().unwrap_or_default())
}

/// Adds the observed states and transitions that the chart lacks.
fn with_seen(mut chart: Chart, seen: &SeenChart) -> Chart {
    let known = chart.states.len();
    for state in &seen.states {
        if chart.states.iter().all(|other| other.name != state.name) {
            // Assume that the substate that was entered first is the initial one.
            let inner = seen.states.iter().find(|inner| inner.parent.as_ref() == Some(&state.name));
            let initial = inner.map(|inner| inner.name.clone().into()).into_iter().collect();
            let (name, parent) = (state.name.clone().into(), state.parent.clone().map(Into::into));
            chart.states.push(State { name, parent, initial, ..State::default() });
        }
    }
    if known > 0 && chart.states.len() > known {
        output::note("peers were in states that their protocol does not publish");
    }
    for edge in &seen.transitions {
        // A transition's trigger is not always known.
        let unknown = edge.triggers.is_empty().then_some("");
        for trigger in edge.triggers.iter().map(|(trigger, _)| trigger.as_str()).chain(unknown) {
            let is_known = |other: &Transition| {
                other.from == edge.from && other.to == edge.to && (trigger.is_empty() || other.trigger == trigger)
            };
            if !chart.transitions.iter().any(is_known) {
                chart = chart.transition(edge.from.clone(), edge.to.clone(), trigger.to_owned());
            }
        }
    }
    chart
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn observed_transitions_are_added_to_the_published_chart() {
        let did = Chart::new("it", "a").state("a").state("b").transition("a", "b", "GO").transition("b", "a", "BACK");
        let mut seen = SeenChart::default();
        seen.publish(&did);
        seen.transitions[1].triggers.clear();
        let chart = with_seen(Chart::new("it", "a").state("a"), &seen);
        let edges: Vec<_> = chart.transitions.iter().map(|edge| (&*edge.from, &*edge.to, &*edge.trigger)).collect();
        assert_eq!((chart.states.len(), edges), (2, vec![("a", "b", "GO"), ("b", "a", "")]));
    }
}
