//! Prints snoop messages in the format of Python's nodes.

use std::fmt;
use std::io::{Write as _, stdout};
use std::sync::Arc;

use tokio::task::JoinSet;

use crate::{Network, Settings, Snoop, SnoopEvent};

/// Receives a chart's own trace or spy lines.
#[derive(Clone)]
pub(crate) struct LiveCallback(pub(crate) Arc<dyn Fn(&str) + Send + Sync>);

impl fmt::Debug for LiveCallback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LiveCallback")
    }
}

/// Prints a line of the live trace or spy. A closed output is not an error.
pub(crate) fn print_live(line: &str) {
    let _ = writeln!(stdout(), "{}", rumormill_core::escape::terminal(line));
}

/// Prints the snoop networks selected in `settings` until the returned tasks are dropped.
pub(crate) fn print(settings: &Settings) -> JoinSet<()> {
    let mut printing = JoinSet::new();
    for (&network, &colors) in &settings.prints {
        let keys = if network == Network::Spy { &settings.spy } else { &settings.trace };
        let Some(keys) = keys else { continue };
        let (mut snoop, own) = (Snoop::start(settings.transport.clone(), &[network], keys), settings.name.clone());
        printing.spawn(async move {
            while let Some(event) = snoop.next().await {
                match event {
                    // Stop once the output is closed.
                    SnoopEvent::Line(line, _) if writeln!(stdout(), "{}", line.show(Some(&own), colors)).is_err() => {
                        return;
                    }
                    SnoopEvent::Refused(why) => tracing::warn!(name = own, ?network, why, "refused a line"),
                    _ => {}
                }
            }
        });
    }
    printing
}
