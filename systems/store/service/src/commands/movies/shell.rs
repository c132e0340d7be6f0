//! The interactive shell of `rumormill movies`: prompts for a user, an action and a movie.

use std::cell::RefCell;
use std::mem;
use std::rc::Rc;

use rumormill_store_protocol::apps::ratings::{Answer, Movie, Query, Score, UserId};
use rustyline::completion::Completer;
use rustyline::error::ReadlineError;
use rustyline::highlight::Highlighter;
use rustyline::hint::Hinter;
use rustyline::history::MemHistory;
use rustyline::validate::Validator;
use rustyline::{CompletionType, Config, Context, Editor, Helper};

use super::action::{self, Action, ActionError};
use crate::movies::{Servers, ServersError};
use rumormill_cli::output;

const MENU: &str = "find      year and genres of a movie
view      your rating of a movie
average   the average of all ratings of a movie
rate      rate a movie
delete    delete your rating of a movie
change    show the servers, or switch one on or off
quit      exit";

/// The actions, for completion.
const WORDS: [&str; 7] = ["find", "view", "average", "rate", "delete", "change", "quit"];

/// Maximum number of titles offered for completion.
const TITLES: u32 = 20;

type Shared = Rc<RefCell<Box<dyn Servers>>>;

/// The type of prompt, which selects the completion and the history.
#[derive(Clone, Copy)]
enum PromptKind {
    Word,
    Movie,
    Number,
}

/// Why a prompt returned no input.
enum PromptError {
    /// Ctrl-C cancels the current action.
    Cancelled,
    /// Ctrl-D ends the input.
    EndOfInput,
}

pub(super) struct Shell {
    servers: Shared,
    editor: Editor<Completion, MemHistory>,
    /// The input history of the action prompt. Numeric prompts use the editor's built-in history, which stays empty.
    words: MemHistory,
    movies: MemHistory,
}

impl Shell {
    pub fn new(servers: Box<dyn Servers>) -> anyhow::Result<Self> {
        let servers: Shared = Rc::new(RefCell::new(servers));
        let config = Config::builder().completion_type(CompletionType::List).completion_show_all_if_ambiguous(true);
        let mut editor = Editor::with_history(config.build(), MemHistory::new())?;
        editor.set_helper(Some(Completion { servers: Rc::clone(&servers), kind: PromptKind::Number }));
        Ok(Self { servers, editor, words: MemHistory::new(), movies: MemHistory::new() })
    }

    /// Prompts for actions until the user quits.
    pub fn run(mut self, user: Option<u64>) {
        let Ok(user) = user.map_or_else(|| self.user(), |id| Ok(UserId(id))) else { return };
        output::line(MENU);
        // Ctrl-C exits at this prompt; at the others it only cancels the action.
        while let Ok(word) = self.ask("action: ", PromptKind::Word) {
            if let Err(PromptError::EndOfInput) = self.run_action(&word, user) {
                return;
            }
        }
    }

    fn run_action(&mut self, word: &str, user: UserId) -> Result<(), PromptError> {
        match word.to_ascii_lowercase().as_str() {
            "find" => self.perform(Action::Find, user),
            "view" => self.perform(Action::View, user),
            "average" => self.perform(Action::Average, user),
            "rate" => self.rate(user),
            "delete" => self.perform(Action::Delete, user),
            "change" => self.change(),
            "quit" | "exit" => Err(PromptError::EndOfInput),
            "help" | "h" | "?" => {
                output::line(MENU);
                Ok(())
            }
            _ => {
                output::line(&format!("INVALID: {word:?} is not an action; choose one of these:"));
                output::line(MENU);
                Ok(())
            }
        }
    }

    /// Reads a non-blank line, using the completion and history for `kind`.
    fn ask(&mut self, prompt: &str, kind: PromptKind) -> Result<String, PromptError> {
        if let Some(completion) = self.editor.helper_mut() {
            completion.kind = kind;
        }
        self.swap_history(kind);
        let line = self.read(prompt);
        if let (Ok(line), PromptKind::Word | PromptKind::Movie) = (&line, kind) {
            // The line is usable even if it cannot be added to the history.
            let _ = self.editor.add_history_entry(line);
        }
        self.swap_history(kind);
        line
    }

    /// Swaps the editor's input history with the one kept for prompts of this `kind`.
    fn swap_history(&mut self, kind: PromptKind) {
        match kind {
            PromptKind::Word => mem::swap(self.editor.history_mut(), &mut self.words),
            PromptKind::Movie => mem::swap(self.editor.history_mut(), &mut self.movies),
            PromptKind::Number => {}
        }
    }

    fn read(&mut self, prompt: &str) -> Result<String, PromptError> {
        loop {
            match self.editor.readline(prompt) {
                Ok(line) if line.trim().is_empty() => {}
                Ok(line) => return Ok(line.trim().to_string()),
                Err(ReadlineError::Interrupted) => return Err(PromptError::Cancelled),
                Err(ReadlineError::Eof) => return Err(PromptError::EndOfInput),
                Err(error) => {
                    output::note(&format!("cannot read the input: {error}"));
                    return Err(PromptError::EndOfInput);
                }
            }
        }
    }

    fn user(&mut self) -> Result<UserId, PromptError> {
        loop {
            let text = self.ask("your user id: ", PromptKind::Number)?;
            match text.parse() {
                Ok(id) => return Ok(UserId(id)),
                Err(_) => output::line("INVALID: a user id is a whole number, for example 7"),
            }
        }
    }

    /// Prompts for a movie. Returns `None` if the servers are busy or no movie matches.
    fn movie(&mut self) -> Result<Option<Movie>, PromptError> {
        let text = self.ask("movie: ", PromptKind::Movie)?;
        let result = action::movie(&mut **self.servers.borrow_mut(), &text);
        let (mut found, total) = match result {
            Ok((movie, _)) => return Ok(Some(movie)),
            Err(ActionError::Several { found, total, .. }) => (found, total),
            Err(error) => {
                output::line(&error.to_string());
                return Ok(None);
            }
        };
        output::line(&action::which(&text, &found, total, true));
        loop {
            let choice = self.ask("number: ", PromptKind::Number)?;
            let by_number =
                choice.parse::<usize>().ok().and_then(|nth| nth.checked_sub(1)).filter(|nth| *nth < found.len());
            let by_id = || found.iter().position(|(movie, _)| choice.trim_start_matches('#').parse() == Ok(movie.id.0));
            match by_number.or_else(by_id) {
                Some(nth) => return Ok(Some(found.swap_remove(nth).0)),
                None => output::line(&format!("INVALID: expected a number from 1 to {}", found.len())),
            }
        }
    }

    fn perform(&mut self, action: Action, user: UserId) -> Result<(), PromptError> {
        let Some(movie) = self.movie()? else { return Ok(()) };
        let outcome = action.execute(&mut **self.servers.borrow_mut(), &movie, user);
        output::line(&outcome.map_or_else(|error| error.to_string(), |outcome| outcome.text));
        Ok(())
    }

    fn rate(&mut self, user: UserId) -> Result<(), PromptError> {
        let Some(movie) = self.movie()? else { return Ok(()) };
        let score = loop {
            match self.ask("rating, 0 to 5: ", PromptKind::Number)?.parse::<Score>() {
                Ok(score) => break score,
                Err(error) => output::line(&format!("INVALID: {error}")),
            }
        };
        let outcome = Action::Rate(score).execute(&mut **self.servers.borrow_mut(), &movie, user);
        output::line(&outcome.map_or_else(|error| error.to_string(), |outcome| outcome.text));
        Ok(())
    }

    fn change(&mut self) -> Result<(), PromptError> {
        let shown = action::change(&mut **self.servers.borrow_mut(), None, None);
        output::line(&shown.map_or_else(|error| error.to_string(), |outcome| outcome.text));
        let outcome = loop {
            let Ok(server) = self.ask("server: ", PromptKind::Number)?.parse() else {
                output::line("INVALID: expected a server's number, for example 1");
                continue;
            };
            match action::change(&mut **self.servers.borrow_mut(), Some(server), None) {
                Err(error @ ServersError::NoSuchServer { .. }) => output::line(&format!("INVALID: {error}")),
                outcome => break outcome,
            }
        };
        output::line(&outcome.map_or_else(|error| error.to_string(), |outcome| outcome.text));
        Ok(())
    }
}

/// Completes actions and titles.
struct Completion {
    servers: Shared,
    kind: PromptKind,
}

impl Completer for Completion {
    type Candidate = String;

    fn complete(&self, line: &str, place: usize, _: &Context<'_>) -> rustyline::Result<(usize, Vec<String>)> {
        let typed = &line[..place];
        let all = match self.kind {
            PromptKind::Word => {
                let typed = typed.to_ascii_lowercase();
                WORDS.iter().filter(|word| word.starts_with(&typed)).map(ToString::to_string).collect()
            }
            PromptKind::Movie => {
                let query = Query::Titles { prefix: typed.to_string(), most: TITLES };
                match self.servers.borrow_mut().query(query) {
                    Ok(Answer::Titles(titles)) => {
                        titles.iter().map(|it| rumormill_core::escape::terminal(it).to_string()).collect()
                    }
                    // There are no completions while the servers are busy.
                    _ => Vec::new(),
                }
            }
            PromptKind::Number => Vec::new(),
        };
        Ok((0, all))
    }
}

impl Hinter for Completion {
    type Hint = String;
}

impl Highlighter for Completion {}

impl Validator for Completion {}

impl Helper for Completion {}
