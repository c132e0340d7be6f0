//! Exports a run in the formats of other tools.

mod csv;
mod dot;
mod escape;
mod graph;
mod graphml;
mod mermaid;
mod perfetto;
mod shiviz;

use std::fmt;
use std::io::{self, BufWriter, Write};
use std::str::FromStr;

use crate::Run;
use crate::scan::Scan;

pub(crate) use escape::{csv, xml};

/// An export format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Format {
    /// Chrome trace events (JSON) for <https://ui.perfetto.dev>, with a track per peer and an arrow per message.
    Perfetto,
    /// A log with vector clocks for ShiViz. The first line is the regular expression that parses it.
    Shiviz,
    /// The communication graph with message counts, for Gephi, yEd or networkx.
    Graphml,
    /// The communication graph for Graphviz.
    Dot,
    /// The events as a table.
    Csv,
    /// A sequence diagram of the first messages, for embedding in Markdown.
    Mermaid,
}

impl Format {
    /// All formats.
    pub const ALL: [Self; 6] = [Self::Perfetto, Self::Shiviz, Self::Graphml, Self::Dot, Self::Csv, Self::Mermaid];

    /// Returns the format's name on the command line.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Perfetto => "perfetto",
            Self::Shiviz => "shiviz",
            Self::Graphml => "graphml",
            Self::Dot => "dot",
            Self::Csv => "csv",
            Self::Mermaid => "mermaid",
        }
    }

    /// Returns the file extension, without the dot.
    #[must_use]
    pub const fn extension(self) -> &'static str {
        match self {
            Self::Perfetto => "json",
            Self::Shiviz => "log",
            Self::Graphml => "graphml",
            Self::Dot => "dot",
            Self::Csv => "csv",
            Self::Mermaid => "mmd",
        }
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// The error for an unknown format name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{name}: unknown format; choose perfetto, shiviz, graphml, dot, csv or mermaid")]
pub struct UnknownFormat {
    /// The name that was given.
    pub name: String,
}

impl FromStr for Format {
    type Err = UnknownFormat;

    fn from_str(name: &str) -> Result<Self, UnknownFormat> {
        Self::ALL.into_iter().find(|format| format.name() == name).ok_or_else(|| UnknownFormat { name: name.into() })
    }
}

/// The statistics of an export.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Exported {
    /// The number of events read.
    pub events: u64,
    /// Notes on what was left out, and why.
    pub notes: Vec<String>,
}

/// Streams the run to `out` in the given format. Memory use is independent of the number of events, but grows with the
/// number of links for graph formats, and with the number of messages for ShiViz.
///
/// # Errors
/// When `out` cannot be written. Unreadable parts of the run are skipped and noted.
pub fn export(run: &Run, format: Format, out: &mut dyn Write) -> io::Result<Exported> {
    let mut scan = Scan::new(run);
    let mut out = BufWriter::with_capacity(1 << 16, out);
    match format {
        Format::Perfetto => perfetto::write(run.file(), &mut scan, &mut out),
        Format::Shiviz => shiviz::write(&mut scan, &mut out),
        Format::Graphml => graphml::write(run.file(), &mut scan, &mut out),
        Format::Dot => dot::write(run.file(), &mut scan, &mut out),
        Format::Csv => csv::write(&mut scan, &mut out),
        Format::Mermaid => mermaid::write(run.file(), &mut scan, &mut out),
    }?;
    out.flush()?;
    Ok(Exported { events: scan.count, notes: scan.notes })
}
