//! `rumormill ring` without a subcommand: a prompt that runs its own nodes and accepts all of BitDrizzle's commands.

mod block_store;
mod command;
mod defaults;
mod nodes;
mod session;
mod test_file;

use std::io::IsTerminal as _;
use std::time::Instant;

use anyhow::Context as _;
use rustyline::completion::{Completer, FilenameCompleter, Pair};
use rustyline::error::ReadlineError;
use rustyline::highlight::Highlighter;
use rustyline::hint::Hinter;
use rustyline::history::MemHistory;
use rustyline::validate::Validator;
use rustyline::{CompletionType, Config, Editor, Helper};

use command::{Command, WORDS};
use defaults::Defaults;
use rumormill_cli::interrupt::Interrupt;
use rumormill_cli::{CommandResult, Exit, Failure, output};
use session::Session;

/// Executes commands from the terminal or standard input until EOF or an exit command.
pub(super) fn prompt() -> CommandResult {
    let mut session = Session::new(Defaults::load()).map_err(Failure::Run)?;
    let interrupt = Interrupt::listen();
    let interrupt_handler = session.nodes.interrupt_handler();
    interrupt.tell(move || {
        interrupt_handler();
        std::process::exit(130);
    });
    let is_interactive = std::io::stdin().is_terminal();
    if is_interactive {
        let nodes = output::plural(session.defaults.nodes as u64, "node");
        output::line(&format!("a distributed hash table: MM starts {nodes}, H lists the commands"));
    }
    let failed = run_loop(&mut session).map_err(Failure::Run)?;
    session.nodes.close().map_err(Failure::from)?;
    // Exit with a failure code only for scripts, because an interactive user has already seen the errors.
    Ok(if failed && !is_interactive { Exit::Failed } else { Exit::Success })
}

/// Runs the read-eval-print loop, and returns whether any command failed.
fn run_loop(session: &mut Session) -> anyhow::Result<bool> {
    let config = Config::builder().completion_type(CompletionType::List).completion_show_all_if_ambiguous(true);
    let mut editor = Editor::with_history(config.build(), MemHistory::new()).context("cannot open the prompt")?;
    editor.set_helper(Some(Completion(FilenameCompleter::new())));
    let (mut failed, mut was_dropped) = (false, false);
    loop {
        let line = match editor.readline("ring> ") {
            Ok(line) => line,
            // The first Ctrl-C only discards the line, so that the nodes are not stopped by accident.
            Err(ReadlineError::Interrupted) if !std::mem::replace(&mut was_dropped, true) => {
                output::line(&output::quiet("X or another Ctrl-C exits"));
                continue;
            }
            Err(ReadlineError::Eof | ReadlineError::Interrupted) => return Ok(failed),
            Err(error) => return Err(error).context("cannot read the input"),
        };
        was_dropped = false;
        if line.trim().is_empty() || line.trim_start().starts_with('#') {
            continue;
        }
        let _ = editor.add_history_entry(&line);
        let began = Instant::now();
        let result = match Command::of(&line, &session.defaults) {
            Ok(Command::Exit) => return Ok(failed),
            Ok(command) => session.execute(&command),
            Err(error) => Err(error),
        };
        let took = output::seconds(began.elapsed().as_secs_f64());
        match result {
            Ok(None) => output::line(&output::quiet(&took)),
            Ok(Some(words)) => output::line(&output::quiet(&format!("{words}, {took}"))),
            Err(error) => {
                failed = true;
                output::error(&error);
            }
        }
    }
}

fn why(failure: Failure) -> anyhow::Error {
    match failure {
        Failure::Input(error) | Failure::Run(error) => error,
    }
}

/// Tab completion for command names and their file name arguments.
struct Completion(FilenameCompleter);

impl Completer for Completion {
    type Candidate = Pair;

    fn complete(
        &self,
        line: &str,
        at: usize,
        context: &rustyline::Context<'_>,
    ) -> rustyline::Result<(usize, Vec<Pair>)> {
        let typed = &line[..at];
        if typed.contains(' ') {
            return self.0.complete(line, at, context);
        }
        let typed = typed.to_ascii_lowercase();
        let words = WORDS.iter().filter(|word| word.to_ascii_lowercase().starts_with(&typed));
        let pair = |word: &&str| Pair { display: (*word).into(), replacement: format!("{word} ") };
        Ok((0, words.map(pair).collect()))
    }
}

impl Hinter for Completion {
    type Hint = String;
}

impl Highlighter for Completion {}

impl Validator for Completion {}

impl Helper for Completion {}
