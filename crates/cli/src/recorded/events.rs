//! `rumormill replay --events`: one line for each event of a simulation.

use rumormill_core::property::label;
use rumormill_core::trace::{COMPLETED, Event, Kind};
use rumormill_core::view::{FAILED, INVOKED, RETURNED};
use rumormill_run::Workbench;
use rumormill_trace::RunFile;

use crate::interrupt::Interrupt;
use crate::{Failure, output};

pub(super) fn print(run: &RunFile, workbench: &Workbench, interrupt: &Interrupt) -> Result<(), Failure> {
    workbench.events(run, &mut |event| output::line(&line(event)), &|| interrupt.is_asked()).map_err(Failure::run)?;
    output::line("");
    Ok(())
}

fn line(event: &Event) -> String {
    let Event { time, peer, kind, name, value, goal, text, .. } = event;
    let other = event.other.map_or(0, |other| other.0);
    let what = match kind {
        Kind::Sent => format!("sent to peer {other}"),
        Kind::Delivered => format!("received from peer {other}"),
        Kind::Dropped if event.cause.is_some_and(|sent| u64::from(sent.peerid()) != peer.0) => {
            format!("lost {name} from peer {other}")
        }
        Kind::Dropped => format!("lost {name} to peer {other}"),
        Kind::Progress => format!("progress {name}: {value} of {goal}"),
        Kind::Measured => format!("measured {name}: {value}"),
        Kind::Violated => format!("violated {}", label(name)),
        Kind::Note if [INVOKED, COMPLETED, RETURNED, FAILED].contains(&&**name) => format!("{name} #{value}"),
        Kind::Timer | Kind::Indicated | Kind::Fault if !text.is_empty() => kind.name().into(),
        _ => format!("{} {name}", kind.name()),
    };
    let who = if peer.0 == 0 { String::new() } else { format!("peer {}", peer.0) };
    let colon = if text.is_empty() { "" } else { ": " };
    format!("{:>10.6} s  {who:7} {}{colon}{text}", time.as_secs_f64(), what.trim_end()).replace(char::is_control, " ")
}
