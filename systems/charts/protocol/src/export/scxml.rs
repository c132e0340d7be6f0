//! SCXML export (W3C, "State Chart XML: state machine notation for control abstraction", 2015).

use std::fmt::{self, Display, Write};

use rumormill_core::chart::{Chart, Entry, Transition};

use super::outline::{Outline, Part};

pub(super) struct Scxml<'a>(pub(super) &'a Chart);

impl Display for Scxml<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let outline = Outline::new(self.0);
        writeln!(f, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>")?;
        write!(f, "<scxml xmlns=\"http://www.w3.org/2005/07/scxml\" version=\"1.0\" datamodel=\"null\"")?;
        write!(f, " name=\"{}\"", id(&self.0.name))?;
        if outline.find(&self.0.initial).is_some() {
            write!(f, " initial=\"{}\"", id(&self.0.initial))?;
        }
        writeln!(f, ">")?;
        let mut writer = Writer { outline: &outline, depth: 1, is_open: false };
        outline.parts().into_iter().try_for_each(|part| writer.part(f, part))?;
        writeln!(f, "</scxml>")
    }
}

/// Writes XML with one element per line.
struct Writer<'a, 'b> {
    outline: &'b Outline<'a>,
    depth: usize,
    /// Whether the last start tag still lacks its `>`, because the element may turn out to be empty.
    is_open: bool,
}

impl Writer<'_, '_> {
    fn line(&mut self, f: &mut fmt::Formatter<'_>, line: impl Display) -> fmt::Result {
        f.write_str(if std::mem::take(&mut self.is_open) { ">\n" } else { "" })?;
        writeln!(f, "{}{line}", "  ".repeat(self.depth))
    }

    fn begin(&mut self, f: &mut fmt::Formatter<'_>, tag: impl Display) -> fmt::Result {
        f.write_str(if self.is_open { ">\n" } else { "" })?;
        write!(f, "{}<{tag}", "  ".repeat(self.depth))?;
        (self.depth, self.is_open) = (self.depth + 1, true);
        Ok(())
    }

    fn end(&mut self, f: &mut fmt::Formatter<'_>, name: &str) -> fmt::Result {
        self.depth -= 1;
        if std::mem::take(&mut self.is_open) {
            return writeln!(f, "/>");
        }
        writeln!(f, "{}</{name}>", "  ".repeat(self.depth))
    }

    fn part(&mut self, f: &mut fmt::Formatter<'_>, part: Part<'_>) -> fmt::Result {
        let outline = self.outline;
        match part {
            Part::State(number) => {
                let name = id(&outline.state(number).name);
                let initial = if self.kind(number) == "state" { self.initial(number, None) } else { String::new() };
                self.begin(f, format_args!("{} id=\"{name}\"{initial}", self.kind(number)))?;
                self.transitions(f, number)
            }
            Part::Region(number, region) => {
                if self.kind(number) == "parallel" {
                    let initial = self.initial(number, region);
                    self.begin(f, format_args!("state id=\"{}\"{initial}", self.region(number, region)))?;
                }
                if region.is_none() && outline.initial_state(number, None).is_none() {
                    return self.line(f, format_args!("<state id=\"{}.itself\"/>", id(&outline.state(number).name)));
                }
                Ok(())
            }
            Part::RegionEnd(number, _) if self.kind(number) == "parallel" => self.end(f, "state"),
            Part::RegionEnd(..) => Ok(()),
            Part::StateEnd(number) => self.end(f, self.kind(number)),
        }
    }

    fn kind(&self, number: usize) -> &'static str {
        let state = self.outline.state(number);
        let leads_on = || self.outline.chart.transitions.iter().any(|transition| transition.from == state.name);
        if self.outline.regions(number).iter().any(Option::is_some) {
            "parallel"
        } else if state.is_final && !self.outline.has_inner(number) && state.hooks.is_empty() && !leads_on() {
            "final"
        } else {
            "state"
        }
    }

    /// Returns the ID of a region's element.
    fn region(&self, number: usize, region: Option<&str>) -> String {
        region.map_or_else(|| format!("{}.states", id(&self.outline.state(number).name)), id)
    }

    /// Returns the ID of a region's initial state, or a placeholder if it has none, since SCXML requires one.
    fn initial_state(&self, number: usize, region: Option<&str>) -> String {
        let initial_state = self.outline.initial_state(number, region);
        let itself = || format!("{}.itself", id(&self.outline.state(number).name));
        initial_state.map_or_else(itself, |initial_state| id(&self.outline.state(initial_state).name))
    }

    fn initial(&self, number: usize, region: Option<&str>) -> String {
        let is_there = self.outline.has_inner(number)
            && (region.is_none() || self.outline.initial_state(number, region).is_some());
        if is_there { format!(" initial=\"{}\"", self.initial_state(number, region)) } else { String::new() }
    }

    fn transitions(&mut self, f: &mut fmt::Formatter<'_>, number: usize) -> fmt::Result {
        let state = self.outline.state(number);
        self.histories(f, number)?;
        for transition in self.outline.chart.transitions.iter().filter(|transition| transition.from == state.name) {
            let Some(to) = self.outline.find(&transition.to) else { continue };
            if transition.trigger.is_empty() {
                self.line(f, "<!-- a transition to another state, on an unknown event -->")?;
                continue;
            }
            if transition.is_guarded {
                self.line(f, "<!-- only when a guard holds: -->")?;
            }
            let kind = if to != number && self.outline.is_in(to, number) { " type=\"internal\"" } else { "" };
            let (event, target) = (event(&transition.trigger), self.target(to, transition));
            self.line(f, format_args!("<transition event=\"{event}\" target=\"{target}\"{kind}/>"))?;
        }
        // SCXML takes the first enabled transition. Internal transitions go last, because their guards are unknown.
        state.hooks.iter().try_for_each(|hook| self.line(f, format_args!("<transition event=\"{}\"/>", event(hook))))
    }

    fn target(&self, to: usize, transition: &Transition) -> String {
        match transition.entry {
            Entry::ShallowHistory if self.outline.has_inner(to) => format!("{}.back", id(&transition.to)),
            Entry::DeepHistory if self.outline.has_inner(to) => format!("{}.back.deep", id(&transition.to)),
            _ => id(&transition.to),
        }
    }

    /// Writes a state's history pseudostates.
    fn histories(&mut self, f: &mut fmt::Formatter<'_>, number: usize) -> fmt::Result {
        let state = self.outline.state(number);
        for (entry, kind) in [(Entry::ShallowHistory, "shallow"), (Entry::DeepHistory, "deep")] {
            let mut transitions = self.outline.chart.transitions.iter();
            let transition = transitions.find(|transition| transition.to == state.name && transition.entry == entry);
            let Some(transition) = transition.filter(|_| self.outline.has_inner(number)) else { continue };
            let first = match self.kind(number) {
                "parallel" => {
                    let regions = self.outline.regions(number);
                    let all: Vec<String> = regions.into_iter().map(|region| self.region(number, region)).collect();
                    all.join(" ")
                }
                _ => self.initial_state(number, None),
            };
            let name = self.target(number, transition);
            self.line(
                f,
                format_args!("<history id=\"{name}\" type=\"{kind}\"><transition target=\"{first}\"/></history>"),
            )?;
        }
        Ok(())
    }
}

/// Converts a name to an XML name, escaping invalid characters as SQL/XML does (ISO 9075-14).
fn id(name: &str) -> String {
    let mut id = String::new();
    for (at, c) in name.char_indices() {
        let is_name = c.is_ascii_alphabetic() || (at > 0 && (c == '-' || c.is_ascii_digit()));
        // An underscore that looks like the start of an escape is escaped too.
        let is_name = is_name || (c == '_' && !name[at..].starts_with("_x"));
        let _ = if is_name { id.write_char(c) } else { write!(id, "_x{:04X}_", u32::from(c)) };
    }
    if id.is_empty() { "_".into() } else { id }
}

/// Converts a signal to an event name, keeping the dots between its words.
fn event(signal: &str) -> String {
    match signal.strip_prefix("done.state.") {
        Some(state) => format!("done.state.{}", id(state)),
        None => signal.split('.').map(id).collect::<Vec<_>>().join("."),
    }
}
