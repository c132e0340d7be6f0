//! The commands that reproduce a run, and the embedded `run.json` that makes a report replayable on its own.

use std::fmt::{self, Write};
use std::path::Path;

use rumormill_core::Outcome;
use serde_json::Value;

use crate::disk::read_bounded;
use crate::{Mode, OpenError, RunFile, State};

/// The start tag of the embedded `run.json`. Browsers serialize it exactly like this when they save the page.
const EMBEDDED: &str = r#"<pre id="run-json" hidden="">"#;

pub(super) struct Command {
    pub line: String,
    pub purpose: &'static str,
}

/// Returns the commands that reproduce this run, starting with the most faithful one.
pub(super) fn commands(file: &RunFile) -> Vec<Command> {
    let mut commands = Vec::new();
    if is_replayable(file) {
        let purpose = "repeats this run exactly, from this file and the protocol's code";
        commands.push(Command { line: "rumormill replay report.html".into(), purpose });
        // Offer only the replay: a failure often comes from a shrunk experiment that the reader does not have.
        if file.outcome != Some(Outcome::Completed) || file.by_hand > 0 {
            return commands;
        }
    }
    // A branch cannot be reproduced from its experiment alone.
    if matches!(file.mode, Mode::Sim | Mode::Processes) && file.parent.is_none() && !file.experiment.is_empty() {
        let purpose = match file.by_hand {
            0 => "runs the experiment again",
            _ => "runs the experiment again, without the manual faults",
        };
        commands.push(Command { line: run(file), purpose });
    }
    commands
}

fn is_replayable(file: &RunFile) -> bool {
    let has_finished = file.state == State::Ended && file.outcome != Some(Outcome::Stopped);
    file.mode == Mode::Sim && has_finished && file.digest.is_some()
}

/// Embeds the run file if the run can be replayed.
pub(super) fn embed(f: &mut fmt::Formatter<'_>, file: &RunFile) -> fmt::Result {
    if !is_replayable(file) {
        return Ok(());
    }
    writeln!(f, "{EMBEDDED}{}</pre>", as_html(file)?)
}

/// Returns JSON in which the characters that are special in HTML are escapes.
pub(super) fn as_html(value: &impl serde::Serialize) -> Result<String, fmt::Error> {
    let json = serde_json::to_string(value).map_err(|_| fmt::Error)?;
    Ok(json.replace('<', r"\u003c").replace('>', r"\u003e").replace('&', r"\u0026"))
}

/// Reads the `run.json` that is embedded in an HTML report.
pub(crate) fn read_embedded(path: &Path) -> Result<RunFile, OpenError> {
    let html =
        read_bounded(path, 2 * RunFile::BYTES_MAX).map_err(|source| OpenError::Read { path: path.into(), source })?;
    let file = match String::from_utf8_lossy(&html).split_once(EMBEDDED).and_then(|(_, rest)| rest.split_once('<')) {
        Some((json, _)) => RunFile::parse(json.as_bytes()),
        None => {
            Err("not a complete report of a finished simulation; download it again, or pass the run's folder".into())
        }
    };
    file.map_err(|why| OpenError::Malformed { path: path.into(), why })
}

fn run(file: &RunFile) -> String {
    let mut line = format!("rumormill run {} --seed {}", quoted(&file.experiment), file.seed);
    if file.mode != Mode::Sim {
        let _ = write!(line, " --as {}", file.mode);
    }
    for (name, value) in file.values.as_object().into_iter().flatten() {
        let value = match value {
            Value::Null => continue,
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        let _ = match name.as_str() {
            "peers" | "messages" => write!(line, " --{name} {}", quoted(&value)),
            _ => write!(line, " --set {}", quoted(&format!("{name}={value}"))),
        };
    }
    line
}

/// Quotes a word for the shell, if necessary.
fn quoted(word: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./=:,+@%".contains(c);
    if !word.is_empty() && word.chars().all(is_plain) {
        word.into()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Parent;
    use serde_json::json;

    #[test]
    fn rerun_commands_are_quoted_for_the_shell() {
        let file = RunFile {
            name: "a-flood-7".into(),
            experiment: "flood".into(),
            seed: 7,
            state: State::Ended,
            outcome: Some(Outcome::Completed),
            digest: Some("ab".into()),
            values: json!({ "peers": 10, "messages": "100 if peerid == 1 else 0", "loss": 0.3, "name": "it's", "none": null }),
            ..RunFile::default()
        };
        let lines = |file: &RunFile| commands(file).into_iter().map(|command| command.line).collect::<Vec<_>>();
        assert_eq!(
            lines(&file),
            [
                "rumormill replay report.html",
                r"rumormill run flood --seed 7 --set loss=0.3 --messages '100 if peerid == 1 else 0' --set 'name=it'\''s' --peers 10",
            ]
        );
        let real = RunFile { mode: Mode::Processes, values: json!({}), ..file.clone() };
        assert_eq!(lines(&real), ["rumormill run flood --seed 7 --as processes"]);
        let failed = RunFile { outcome: Some(Outcome::Violated), ..file.clone() };
        let manual = RunFile { by_hand: 1, ..file.clone() };
        let branch = RunFile { parent: Some(Parent { run: "a".into(), at_s: 1.0 }), ..file };
        for file in [failed, manual, branch] {
            assert_eq!(lines(&file), ["rumormill replay report.html"]);
        }
    }
}
