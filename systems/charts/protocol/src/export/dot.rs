//! Graphviz export. A compound state is a cluster containing a point for its initial pseudostate. Its edges attach to
//! that point, because clusters cannot have edges.

use std::fmt::{self, Display};

use rumormill_core::chart::{Chart, State};
use rumormill_core::escape;

use super::outline::{Outline, Part};

pub(super) struct Dot<'a>(pub(super) &'a Chart);

impl Display for Dot<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let outline = Outline::new(self.0);
        writeln!(f, "digraph \"{}\" {{\n  compound=true;", escape::dot(&self.0.name))?;
        writeln!(f, "  fontname=\"Helvetica\";\n  node [shape=box, style=rounded, fontname=\"Helvetica\"];")?;
        writeln!(f, "  edge [fontname=\"Helvetica\", fontsize=10];")?;
        let mut depth = 1;
        for part in outline.parts() {
            write_part(f, &outline, part, &mut depth)?;
        }
        if let Some(first) = outline.find(&self.0.initial) {
            writeln!(f, "  begin [shape=point];\n  {}", edge(&outline, None, first, ""))?;
        }
        for (from, to, label) in outline.edges() {
            writeln!(f, "  {}", edge(&outline, Some(from), to, &label))?;
        }
        writeln!(f, "}}")
    }
}

fn write_part(f: &mut fmt::Formatter<'_>, outline: &Outline<'_>, part: Part<'_>, depth: &mut usize) -> fmt::Result {
    let indent = |depth: usize| "  ".repeat(depth);
    match part {
        Part::State(number) if outline.has_inner(number) => {
            writeln!(f, "{}subgraph cluster_{number} {{", indent(*depth))?;
            *depth += 1;
            writeln!(f, "{}label=\"{}\"; style=rounded;", indent(*depth), label(outline.state(number)))?;
            let style = if outline.initial_state(number, None).is_some() { "" } else { ", style=invis" };
            writeln!(f, "{}s{number} [shape=point{style}];", indent(*depth))
        }
        Part::State(number) => {
            let ends = if outline.state(number).is_final { ", peripheries=2" } else { "" };
            writeln!(f, "{}s{number} [label=\"{}\"{ends}];", indent(*depth), label(outline.state(number)))
        }
        Part::Region(number, region) => {
            let mut point = format!("s{number}");
            if let Some(region) = region {
                let nth = outline.regions(number).iter().position(|other| *other == Some(region)).unwrap_or(0);
                writeln!(f, "{}subgraph cluster_{number}_{nth} {{", indent(*depth))?;
                *depth += 1;
                writeln!(f, "{}label=\"{}\"; style=dashed;", indent(*depth), escape::dot(region))?;
                point = format!("s{number}_{nth}");
                writeln!(f, "{}{point} [shape=point];", indent(*depth))?;
            }
            let Some(first) = outline.initial_state(number, region) else { return Ok(()) };
            let head = if outline.has_inner(first) { format!(" [lhead=cluster_{first}]") } else { String::new() };
            writeln!(f, "{}{point} -> s{first}{head};", indent(*depth))
        }
        Part::RegionEnd(_, None) => Ok(()),
        Part::StateEnd(number) if !outline.has_inner(number) => Ok(()),
        Part::RegionEnd(..) | Part::StateEnd(_) => {
            *depth -= 1;
            writeln!(f, "{}}}", indent(*depth))
        }
    }
}

/// Formats an edge. It is clipped at a cluster's border unless its other end is inside the cluster.
fn edge(outline: &Outline<'_>, from: Option<usize>, to: usize, label: &str) -> String {
    let source = from.map_or_else(|| "begin".into(), |from| format!("s{from}"));
    let mut about = Vec::new();
    if !label.is_empty() {
        about.push(format!("label=\"{}\"", escape::dot(label)));
    }
    if outline.has_inner(to) && from.is_none_or(|from| !outline.is_in(from, to)) {
        about.push(format!("lhead=cluster_{to}"));
    }
    if let Some(from) = from.filter(|&from| outline.has_inner(from) && !outline.is_in(to, from)) {
        about.push(format!("ltail=cluster_{from}"));
    }
    let about = if about.is_empty() { String::new() } else { format!(" [{}]", about.join(", ")) };
    format!("{source} -> s{to}{about};")
}

/// Returns a state's label: its name and internal transitions.
fn label(state: &State) -> String {
    let hooks = state.hooks.iter().map(|hook| format!("\\n{} /", escape::dot(hook)));
    std::iter::once(escape::dot(&state.name).to_string()).chain(hooks).collect()
}
