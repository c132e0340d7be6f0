//! Compose files as experiments, and as the hosts of one.
//!
//! An evaluation cannot read files. So each `compose("FILE")` is replaced with its hosts when the source is read, and a
//! recorded run or a cluster then needs neither the file nor its variables, apart from secrets.

mod settings;

use std::path::Path;

use rumormill_compose::{Options, Setting, Stack};
use starlark_syntax::codemap::CodeMap;
use starlark_syntax::dialect::Dialect;
use starlark_syntax::lexer::{Lexer, Token};

use self::settings::Settings;
use crate::gallery::stem;
use crate::program::{literal, resolved};
use crate::write::quote;
use crate::{Experiment, Problem, Program};

const TEMPLATE: &str = include_str!("compose.star");

/// What the template of each release has, and no user's experiment.
const OWN_ARGUMENT: &str = "compose_options = list(OPTIONS)";

/// The line of the generated source that calls `http_client`.
const CLIENTS_LINE: u32 = 2;

/// See [`Experiment::variables`].
pub(crate) type IsSet = std::collections::BTreeMap<String, bool>;

pub(crate) fn is_file_name(name: &str) -> bool {
    name.ends_with(".yaml") || name.ends_with(".yml")
}

fn read(file: &Path, folder: &Path, options: &Options) -> Result<Stack, Problem> {
    let stack = rumormill_compose::read(file, folder, &|name| std::env::var(name).ok(), options);
    stack.map_err(|it| Problem { line: it.line, ..Problem::new(it.what).next(it.advice).in_file(it.file) })
}

fn folder_of(file: &Path) -> std::path::PathBuf {
    resolved(&file.join(".."))
}

impl Experiment {
    /// Whether this is the default experiment of a Compose file, or the copy of one that a cluster or a recorded run has.
    #[must_use]
    pub fn is_compose_file(&self) -> bool {
        self.source.contains(OWN_ARGUMENT)
    }
}

/// Generates the default experiment of a Compose file.
pub(crate) fn experiment(file: &Path, options: &Options) -> Result<Experiment, Problem> {
    let stack = read(file, &folder_of(file), options)?;
    let hosts = literal(&stack.hosts.into());
    let mut experiment = generate(file, &hosts, &Settings::default())?;
    if !stack.settings.is_empty() {
        experiment = generate(file, &hosts, &Settings::sort(&stack.settings, &experiment)?)?;
    }
    Ok(Experiment { variables: stack.is_set, ..experiment })
}

fn generate(file: &Path, hosts: &str, settings: &Settings) -> Result<Experiment, Problem> {
    let name = quote(&file.file_name().unwrap_or_default().to_string_lossy());
    let clients = settings.clients().map(|arguments| format!(" + [http_client(**{})]", literal(&arguments)));
    let clients = clients.unwrap_or_default();
    let options = literal(&settings.parameters.clone().into());
    let arguments = literal(&settings.arguments.clone().into());
    let source = format!(
        "FILE = {name}\nSERVICES = {hosts}{clients}\nOPTIONS = {options}\nARGUMENTS = {arguments}\n\n{TEMPLATE}"
    );
    // The lines of the generated source mean nothing to the file's author.
    Experiment::read(&stem(file), source, Some(file.into())).map_err(|problem| match problem.line {
        Some(CLIENTS_LINE) => settings.at_request(problem),
        _ => Problem { line: None, column: None, ..problem },
    })
}

pub(crate) fn command_line_defaults(file: &Path, options: &Options) -> Result<Vec<Setting>, Problem> {
    let mut settings = read(file, &folder_of(file), options)?.settings;
    settings.retain(|setting| settings::COMMAND_LINE.contains(&&*setting.name));
    Ok(settings)
}

pub(crate) fn variables(file: &Path, options: &Options) -> Vec<String> {
    read(file, &folder_of(file), options).map(|stack| stack.variables).unwrap_or_default()
}

/// Replaces the calls in the source of an experiment file, and keeps the numbers of its lines. Adds to `is_set`.
pub(crate) fn expand(source: String, experiment: &Path, is_set: &mut IsSet) -> Result<String, Problem> {
    if !source.contains("compose") {
        return Ok(source);
    }
    let folder = folder_of(experiment);
    let expanded = expand_for(source.clone(), experiment, &folder, is_set)?;
    // The hosts' paths start at the `folder` of `servers(..)`, which only an evaluation can tell.
    match Program::named_by(&expanded).map(|program| resolved(&folder.join(program.folder))) {
        Some(other) if other != folder => expand_for(source, experiment, &other, is_set),
        _ => Ok(expanded),
    }
}

fn expand_for(mut source: String, experiment: &Path, folder: &Path, is_set: &mut IsSet) -> Result<String, Problem> {
    // The evaluation accepts these characters, and the lexer does not. Their stand-ins have as many bytes.
    let spaced = source.replace('\t', " ").replace('\u{a0}', "  ");
    let lexer = Lexer::new(&spaced, &Dialect::AllOptionsInternal, CodeMap::new(String::new(), spaced.clone()));
    let tokens: Vec<(usize, Token, usize)> = lexer.map_while(Result::ok).collect();
    let is_ours = |token: &Token| matches!(token, Token::Identifier(name) if name == "compose");
    // A file of an earlier release may have a function of its own with this name.
    let defines = |pair: &[(usize, Token, usize)]| {
        pair[0].1 == Token::Def && is_ours(&pair[1].1) || is_ours(&pair[0].1) && pair[1].1 == Token::Equal
    };
    if tokens.windows(2).any(defines) {
        return Ok(source);
    }
    for (index, (start, ..)) in tokens.iter().enumerate().rev().filter(|(_, (_, token, _))| is_ours(token)) {
        let Some((files, are_listed, end)) = arguments(&tokens[index + 1..]) else { continue };
        let beside = |file: &&str| experiment.with_file_name(file);
        let mut options = Options::default();
        if are_listed {
            options.overrides = Some(files[1..].iter().map(|file| resolved(&beside(file))).collect());
        }
        let stack = read(&beside(&files[0]), folder, &options)?;
        is_set.extend(stack.is_set);
        let hosts = literal(&stack.hosts.into());
        let line_feeds: String = source[*start..end].matches('\n').collect();
        source.replace_range(*start..end, &format!("({hosts}{line_feeds})"));
    }
    Ok(source)
}

/// Reads `("FILE")` or `(["FILE", ..])`. Returns the files, whether they are in a list, and where the call ends.
fn arguments(tokens: &[(usize, Token, usize)]) -> Option<(Vec<&str>, bool, usize)> {
    let close = tokens.iter().position(|(_, token, _)| *token == Token::ClosingRound)?;
    let (inside, are_listed) = match &tokens[..close] {
        [(_, Token::OpeningRound, _), (_, Token::OpeningSquare, _), inside @ .., (_, Token::ClosingSquare, _)] => {
            (inside, true)
        }
        [(_, Token::OpeningRound, _), inside @ ..] if inside.len() == 1 => (inside, false),
        _ => return None,
    };
    let mut files = Vec::new();
    for (_, token, _) in inside {
        match token {
            Token::String(file) => files.push(file.as_str()),
            Token::Comma => {}
            _ => return None,
        }
    }
    if files.is_empty() {
        return None;
    }
    Some((files, are_listed, tokens[close].2))
}
