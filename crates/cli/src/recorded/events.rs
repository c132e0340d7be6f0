//! `rumormill replay --events`: one line for each event of a simulation.

use rumormill_core::explanation::Names;
use rumormill_core::trace::{COMPLETED, Event, Kind, LABEL};
use rumormill_core::view::{FAILED, INVOKED, RETURNED};
use rumormill_run::Workbench;
use rumormill_trace::{Logs, Run, RunFile};

use crate::interrupt::Interrupt;
use crate::{Failure, output};

/// Simulates a run again, and prints each of its events.
pub(super) fn print(run: &RunFile, workbench: &Workbench, interrupt: &Interrupt) -> Result<(), Failure> {
    let mut names = Names::default();
    let mut print = |event: &Event| {
        output::line(&line(event, &names));
        if event.kind == Kind::Note && event.name == LABEL {
            names.insert(event.peer.0, &event.text);
        }
    };
    workbench.events(run, &mut print, &|| interrupt.is_asked()).map_err(Failure::run)?;
    output::line("");
    Ok(())
}

/// Names the first event in which a replay differs from its recording. A report alone has no events.
pub(super) fn print_first_difference(run: &Run, workbench: &Workbench, interrupt: &Interrupt) -> Result<(), Failure> {
    let mut recorded = run.events().flatten().peekable();
    if recorded.peek().is_none() || run.file().trace_forgotten > 0 {
        output::line("To see where, replay the run's folder, which has its events.");
        return Ok(());
    }
    let difference = std::cell::OnceCell::new();
    let mut compare = |new: &Event| {
        if difference.get().is_none() && recorded.next_if(|old| is_same(old, new)).is_none() {
            _ = difference.set(new.clone());
        }
    };
    let compared = workbench.events(run.file(), &mut compare, &|| interrupt.is_asked() || difference.get().is_some());
    let old = recorded.next();
    let new = difference.into_inner();
    // The replay is stopped at the first difference, so its error counts only if there was none.
    if new.is_none() {
        compared.map_err(Failure::run)?;
    }
    if old.is_none() && new.is_none() {
        output::line("The events are the same, so a message or a write has other bytes.");
        return Ok(());
    }
    output::line("The first difference:");
    let names = Logs::host_names(run);
    for (side, event) in [("recorded", old), ("replayed", new)] {
        output::line(&format!("{side}  {}", event.map_or("the run has ended".into(), |event| line(&event, &names))));
    }
    Ok(())
}

/// Whether a replayed event is the recorded one. A recording cuts a long text short, and ends it with an ellipsis.
fn is_same(old: &Event, new: &Event) -> bool {
    let has_same_text = match old.text.strip_suffix('…') {
        Some(start) => new.text.starts_with(start),
        None => old.text == new.text,
    };
    // Only a recording names the protocol's default community.
    let has_same_name = old.name == new.name || new.kind == Kind::Joined && new.name.is_empty();
    has_same_text
        && old.time == new.time
        && old.peer == new.peer
        && old.kind == new.kind
        && old.other == new.other
        && has_same_name
}

/// Formats an event as one line: its time, its peer, and what happened.
fn line(event: &Event, names: &Names) -> String {
    let Event { time, peer, kind, name, value, goal, text, .. } = event;
    let other = names.of(event.other.map_or(0, |other| other.0));
    let text = if *kind == Kind::Fault { &names.in_fault(text) } else { text };
    let what = match kind {
        Kind::Sent => format!("sent to {other}"),
        Kind::Delivered => format!("received from {other}"),
        Kind::Dropped if event.cause.is_some_and(|sent| u64::from(sent.peerid()) != peer.0) => {
            format!("lost {name} from {other}")
        }
        Kind::Dropped => format!("lost {name} to {other}"),
        Kind::Progress => format!("progress {name}: {value} of {goal}"),
        Kind::Measured => format!("measured {name}: {value}"),
        Kind::Violated => format!("violated {}", name),
        Kind::Note if [INVOKED, COMPLETED, RETURNED, FAILED].contains(&&**name) => format!("{name} #{value}"),
        Kind::Timer | Kind::Indicated | Kind::Fault if !text.is_empty() => kind.name().into(),
        _ => format!("{} {name}", kind.name()),
    };
    let who = if peer.0 == 0 { String::new() } else { names.of(peer.0) };
    let colon = if text.is_empty() { "" } else { ": " };
    format!("{:>10.6} s  {who:7} {}{colon}{text}", time.as_secs_f64(), what.trim_end()).replace(char::is_control, " ")
}
