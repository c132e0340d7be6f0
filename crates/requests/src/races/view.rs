//! Shows two requests side by side, with their statements in the order in which the stores have answered them.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use regex::Regex;
use rumormill_supervisor::Deployment;

use super::footprint::{FILES, Footprint};
use super::message::Request;
use super::statement::{NO_ROW, Statement};
use super::tap::{Slot, Step};
use crate::reply::pattern;

/// The width of one request's column, with its gap.
pub(super) const COLUMN: usize = 58;

pub(super) const LETTERS: [&str; 2] = ["A", "B"];

/// The most characters of a statement's result.
const RESULT_MAX: usize = 22;

/// Two requests with more steps than this are shown in part.
const ALL_STEPS_MAX: usize = 20;

/// The most steps that are shown of a *turn*, in which one request runs alone.
const TURN_MAX: usize = 8;

/// A query up to its table, and the most bytes of that which are shown.
static BEFORE_TABLE: LazyLock<Regex> = LazyLock::new(|| pattern(r"(?is)^\s*SELECT\s.*?\sFROM\s"));
const BEFORE_TABLE_MAX: usize = 32;

/// A name as an ORM writes it, such as `"wallets"."balance"`, with its last part, or a comment. A string literal
/// matches too, so that it stays as it is.
static NAME_OR_COMMENT: LazyLock<Regex> =
    LazyLock::new(|| pattern(r#"('[^']*')|(?:["`]\w+["`]\.)?["`](\w+)["`]|/\*[^*]*\*/"#));

/// An id that would take up much of a line, with the part of it that is kept.
static LONG_ID: LazyLock<Regex> = LazyLock::new(|| pattern(r"(?-u)\b([0-9a-f]{6})[0-9a-f-]{14,}\b"));

pub(super) struct View<'a>(pub &'a Deployment);

impl View<'_> {
    /// Each column is a request, with the status of its reply.
    pub fn side_by_side(&self, columns: [(&Request, Option<u16>); 2], steps: &[Step]) -> Vec<String> {
        let [first, second] =
            [0, 1].map(|slot| format!("{}  {}", LETTERS[slot], self.request(columns[slot].0, COLUMN - 5)));
        let mut lines = vec![format!("  {first:COLUMN$}{second}")];
        let essential = essential(steps);
        for (slot, text) in self.steps(&essential, COLUMN - 5) {
            lines.push(format!("{:1$}{text}", "", 5 + slot * COLUMN));
        }
        let [first, second] = columns.map(|(_, status)| format!("   {}", ending(status)));
        lines.push(format!("  {first:COLUMN$}{second}"));
        if essential.len() < steps.len() {
            lines.push(
                "  Statements are left out if they repeat an access, or if their data is not both read and written."
                    .into(),
            );
        }
        lines
    }

    pub fn request(&self, request: &Request, width: usize) -> String {
        self.shown(&format!("{} {} {}", request.method, request.target, String::from_utf8_lossy(&request.body)), width)
    }

    /// Masks a text, and fits it into one line. Masking comes first, since it would not know a part of a secret.
    pub fn shown(&self, text: &str, width: usize) -> String {
        let masked = self.0.masks().mask(text).replace(char::is_control, " ");
        let line = Vec::from_iter(masked.split_whitespace()).join(" ");
        if line.chars().count() <= width {
            return line;
        }
        let line = LONG_ID.replace_all(&line, "$1…");
        if line.chars().count() <= width { line.into() } else { line.chars().take(width - 1).chain(['…']).collect() }
    }

    /// Returns the steps that touch data, each with the request that it belongs to.
    pub fn steps(&self, all: &[Step], width: usize) -> Vec<(Slot, String)> {
        let mut steps = Vec::new();
        for step in all {
            // Of the many locks of a file, only those say something at which another request takes its turn.
            let goes_on = steps.last().is_some_and(|(slot, _)| *slot == step.slot);
            let is_lock = matches!(step.statements[..], [Statement::FileAccess]);
            if Footprint::of(&step.statements).touches_data() && !(is_lock && goes_on) {
                steps.push((step.slot, self.step(step, width)));
            }
        }
        steps.dedup();
        let mut shown = Vec::new();
        for turn in steps.chunk_by(|(one, _), (next, _)| one == next) {
            let mut turn = turn.to_vec();
            if turn.len() > TURN_MAX {
                let gap = (turn[0].0, format!("… {} more steps", turn.len() - TURN_MAX + 1));
                turn.splice(TURN_MAX / 2..=turn.len() - TURN_MAX / 2, [gap]);
            }
            shown.append(&mut turn);
        }
        shown
    }

    fn step(&self, step: &Step, width: usize) -> String {
        let server = self.0.name_of(step.server);
        let mut texts = Vec::new();
        for statement in step.statements.iter().filter(|it| Footprint::of(std::slice::from_ref(it)).touches_data()) {
            texts.push(match statement {
                Statement::Sql { text, .. } => shortened(&self.0.masks().mask(text)),
                Statement::FileChange(_) | Statement::Redis(_) => statement.text(),
                Statement::Http(line) => format!("{line} to {server}"),
                Statement::FileAccess => "uses a file".into(),
                Statement::Opaque => format!("a message to {server}"),
            });
        }
        if step.result.is_empty() {
            return self.shown(&texts.join("; "), width);
        }
        // A whole row says less than the table and the condition that it would push out.
        let length = texts.iter().map(|text| text.chars().count()).sum::<usize>();
        if length + RESULT_MAX > width && step.result.chars().count() > RESULT_MAX {
            return self.shown(&texts.join("; "), width);
        }
        let result = self.shown(&step.result, RESULT_MAX);
        format!("{} → {result}", self.shown(&texts.join("; "), width - result.chars().count() - 3))
    }
}

/// Returns all steps if they are few. Of more, it returns each request's first read and first write of the data that
/// is both read and written, and the commits.
fn essential(steps: &[Step]) -> Vec<Step> {
    let footprints = Vec::from_iter(steps.iter().map(|step| Footprint::of(&step.statements)));
    if footprints.iter().filter(|footprint| footprint.touches_data()).count() <= ALL_STEPS_MAX {
        return steps.into();
    }
    let mut wholes = [Footprint::default(), Footprint::default()];
    for (step, footprint) in steps.iter().zip(&footprints) {
        wholes[step.slot].add(footprint);
    }
    let is_read_and_written = |name: &String| {
        let is_written = wholes.iter().any(|whole| whole.writes.contains(name));
        is_written && wholes.iter().any(|whole| whole.reads.contains(name))
    };
    let mut seen = BTreeSet::new();
    let mut essential = Vec::new();
    for (step, footprint) in steps.iter().zip(&footprints) {
        let mut is_new = false;
        for name in footprint.reads.union(&footprint.writes).filter(|name| is_read_and_written(name)) {
            // A read that no longer finds its row says something new.
            is_new |= seen.insert((step.slot, name, footprint.may_write(), step.result == NO_ROW));
        }
        if is_new || footprint.commits || footprint.is_unknown || footprint.writes.contains(FILES) {
            essential.push(step.clone());
        }
    }
    essential
}

/// Shortens a statement, so that its table and its condition are seen. A query's columns are the part that says least.
/// Its secrets must be masked already, since a mask would not match one that has been changed.
fn shortened(sql: &str) -> String {
    let sql = NAME_OR_COMMENT.replace_all(sql, "$1$2");
    match BEFORE_TABLE.find(&sql) {
        Some(beginning) if beginning.len() > BEFORE_TABLE_MAX => format!("SELECT … FROM {}", &sql[beginning.end()..]),
        _ => sql.into(),
    }
}

pub(super) fn ending(status: Option<u16>) -> String {
    match status {
        Some(status) => format!("is answered with {status}"),
        None => "gets no reply".into(),
    }
}

#[test]
fn only_a_long_list_of_columns_is_left_out() {
    let short = "SELECT balance FROM wallets WHERE id IN (SELECT wallet FROM owners)";
    assert_eq!(shortened(short), short);
    let long = r#"SELECT "t"."id", "t"."owner", "t"."balance", "t"."created" FROM "t" WHERE "t"."id" = 7"#;
    assert_eq!(shortened(long), "SELECT … FROM t WHERE id = 7");
    let document = r#"'{"title": "a /* b */"}'"#;
    assert_eq!(shortened(&format!(r#"UPDATE "t" SET "data" = {document}"#)), format!("UPDATE t SET data = {document}"));
}
