//! Puts a failed scenario into words: what its requests have done, and the fields that differ.

use std::collections::BTreeSet;

use rumormill_core::facts::Complaint;

use super::judge::{Difference, Message, status_of};
use super::player::{Answer, Player};
use super::tap::Slot;
use super::view::{COLUMN, LETTERS, View, ending};

/// The most differences that are shown, and the most characters of the values of one.
const DIFFERENCES_MAX: usize = 3;
const VALUES_MAX: usize = 60;

pub(super) struct Story<'a> {
    player: &'a Player,
    view: View<'a>,
    lines: Vec<String>,
}

impl<'a> Story<'a> {
    pub fn new(player: &'a Player) -> Self {
        Self { player, view: View(&player.oracle.deployment), lines: Vec::new() }
    }

    pub fn of_race(mut self, differences: &[Difference]) -> Complaint {
        let headline = format!("{} at once give a result that no order of them gives", self.both_routes());
        self.add_interleaving();
        self.finish("race", &headline, differences)
    }

    /// Describes an error 500 that only a race causes.
    pub fn of_error(mut self, slot: Slot) -> Complaint {
        let headline = format!("{} at once cause an error 500", self.both_routes());
        self.add_interleaving();
        self.lines.extend([String::new(), format!("  No order of them gives {} that error.", LETTERS[slot])]);
        self.finish("error", &headline, &[])
    }

    pub fn of_crash(mut self, victim: u32, first_answer: &Answer, differences: &[Difference]) -> Complaint {
        let victim = self.player.oracle.host_name(victim);
        self.lines.push(format!("  {}", self.view.request(&self.player.requests[0], 2 * COLUMN)));
        for (_, text) in self.view.steps(&self.player.outcome.steps, 2 * COLUMN) {
            self.lines.push(format!("     {text}"));
        }
        self.lines
            .push(format!("  {victim} is killed and starts again. The request {}.", ending(status_of(first_answer))));
        let headline = if status_of(first_answer).is_some_and(|status| status < 400) {
            format!("{} is acknowledged, but not done, if {victim} crashes during it", self.route(0))
        } else {
            self.lines
                .push(format!("  It is sent again, and {}.", ending(status_of(&self.player.outcome.answers[&0]))));
            format!(
                "{} is left half done if {victim} crashes during it, and a retry does not repair that",
                self.route(0)
            )
        };
        self.finish("crash", &headline, differences)
    }

    pub fn of_retry(mut self, differences: &[Difference]) -> Complaint {
        let headline = format!("{} takes effect again when it is retried", self.route(0));
        self.lines.push(format!("  {}", self.view.request(&self.player.requests[0], 2 * COLUMN)));
        let second = ending(status_of(&self.player.outcome.answers[&1]));
        self.lines.push(format!("  Its reply is lost. It is sent again, and {second}."));
        self.finish("retry", &headline, differences)
    }

    fn route(&self, slot: Slot) -> &'a str {
        &self.player.oracle.recording().calls[self.player.scene.calls[slot]].route
    }

    fn both_routes(&self) -> String {
        let [first, second] = [0, 1].map(|slot| self.route(slot));
        if first == second { format!("two requests {first}") } else { format!("{first} and {second}") }
    }

    fn add_interleaving(&mut self) {
        if let Some(repeats @ 1..) = self.player.scene.repeats {
            self.lines.push(format!("  After {repeats} such requests, there is room for only one more."));
        }
        let columns = [0, 1].map(|slot| (&self.player.requests[slot], status_of(&self.player.outcome.answers[&slot])));
        self.lines.extend(self.view.side_by_side(columns, &self.player.outcome.steps));
    }

    /// Adds the differences, and names the finding by its kind, its routes and its fields.
    fn finish(mut self, kind: &str, headline: &str, differences: &[Difference]) -> Complaint {
        if !differences.is_empty() {
            self.lines.push(String::new());
        }
        let lines_max = self.lines.len() + DIFFERENCES_MAX;
        for difference in differences {
            // Two reads of one page, such as those of two users, give the same sentence.
            let line = format!("  {}", self.sentence(difference));
            if self.lines.len() < lines_max && !self.lines.contains(&line) {
                self.lines.push(line);
            }
        }
        let routes = BTreeSet::from(self.player.scene.calls.map(|call| self.player.oracle.recording().kind_of(call)));
        let mut name = format!("{kind}:{}", Vec::from_iter(routes).join("+"));
        // Replies can show the same fault as the reads in several ways, so they name a finding only by themselves.
        let has_read = differences.iter().any(|difference| matches!(difference.message, Message::Read(_)));
        let naming =
            differences.iter().filter(|difference| !has_read || matches!(difference.message, Message::Read(_)));
        let fields = BTreeSet::from_iter(naming.map(|difference| name_of_field(&difference.path)));
        if !fields.is_empty() {
            name += &format!(":{}", Vec::from_iter(fields).join("+"));
        }
        let name = self.view.shown(&name, usize::MAX).replace([' ', ','], "_");
        Complaint::anomaly(&name, [], format!("{headline}\n\n{}", self.lines.join("\n")))
    }

    fn sentence(&self, difference: &Difference) -> String {
        let subject = match difference.message {
            Message::Read(name) => {
                format!("Then {} gives", self.view.shown(&self.player.outcome.reads[&name].line, COLUMN))
            }
            Message::Reply(slot) => format!("{} gets", LETTERS[slot]),
        };
        let mut sentence = format!("{subject} {}.", self.value(difference, &difference.actual));
        // Orders that give the same values share a sentence.
        let mut groups: Vec<(Vec<&str>, &Vec<String>)> = Vec::new();
        for (name, values) in difference.expected.iter().filter(|(_, values)| *values != difference.actual) {
            match groups.iter_mut().find(|(_, known)| *known == values) {
                Some((names, _)) if names.contains(name) => {}
                Some((names, _)) => names.push(name),
                None => groups.push((vec![name], values)),
            }
        }
        for (names, values) in groups {
            sentence += &format!(" After {}: {}.", names.join(", or "), self.value(difference, values));
        }
        sentence
    }

    fn value(&self, difference: &Difference, values: &[String]) -> String {
        let values = if values.is_empty() { "nothing".into() } else { self.view.shown(&values.join(", "), VALUES_MAX) };
        match field_of(&difference.path) {
            Some(field) if !field.contains([' ', '#']) => format!("{} = {values}", self.view.shown(field, VALUES_MAX)),
            // The field of a page is the form of a line. Its values are such lines, or their number.
            Some(field) if !difference.path.ends_with("[]") => {
                format!("{values} like \"{}\"", self.view.shown(field, VALUES_MAX))
            }
            _ => values,
        }
    }
}

/// Returns a path without its beginning, unless it is the whole body.
fn field_of(path: &str) -> Option<&str> {
    let field = path.strip_prefix(".body").unwrap_or(path).trim_start_matches(['.', '[', ']']).trim_end_matches("[]");
    if field.is_empty() { None } else { Some(field) }
}

/// Returns a field as a finding's name has it, without the signs that a shell would expand.
fn name_of_field(path: &str) -> String {
    let is_sign = |letter: char| !letter.is_alphanumeric() && !['.', '_'].contains(&letter);
    let field = field_of(path).unwrap_or("body").replace("[]", "").replace(is_sign, " ");
    let words = field.split_whitespace().map(|word| word.trim_matches('.')).filter(|word| !word.is_empty());
    let name = Vec::from_iter(words).join("_");
    if name.is_empty() { "body".into() } else { name }
}

#[test]
fn a_field_is_named_by_its_words() {
    let names =
        [".body.items[].unit_price", ".body.Votes: # of #[]", ".body", ".body.£#.#[]", ".status"].map(name_of_field);
    assert_eq!(names, ["items.unit_price", "Votes_of", "body", "body", "status"]);
}
