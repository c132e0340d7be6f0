//! Compose files as experiments, and as the hosts of one.
//!
//! An evaluation cannot read files. So each `compose("FILE")` is replaced with its hosts when the source is read, and a
//! recorded run or a cluster then needs neither the file nor its variables, apart from secrets.

use std::path::Path;

use starlark_syntax::codemap::CodeMap;
use starlark_syntax::dialect::Dialect;
use starlark_syntax::lexer::{Lexer, Token};

use crate::gallery::stem;
use crate::program::{literal, resolved};
use crate::write::quote;
use crate::{Experiment, Problem, Program};

const TEMPLATE: &str = include_str!("compose.star");

pub(crate) fn is_file_name(name: &str) -> bool {
    name.ends_with(".yaml") || name.ends_with(".yml")
}

/// Returns the hosts as Starlark on one line.
fn hosts_of(file: &Path, folder: &Path) -> Result<String, Problem> {
    let project = rumormill_compose::read_without_secrets(file, folder, &|name| std::env::var(name).ok());
    let project =
        project.map_err(|it| Problem { line: it.line, ..Problem::new(it.what).next(it.advice).in_file(it.file) })?;
    Ok(literal(&project.hosts.into()))
}

fn folder_of(file: &Path) -> std::path::PathBuf {
    resolved(&file.join(".."))
}

impl Program {
    /// Returns its arguments with the values of the secrets that the services of a Compose file name.
    ///
    /// # Errors
    /// When such a value cannot be found.
    pub fn arguments_with_secrets(&self) -> Result<serde_json::Value, String> {
        let mut arguments = self.arguments.clone().into();
        rumormill_compose::fill_secrets(&mut arguments, &self.folder, &|name| std::env::var(name).ok())?;
        Ok(arguments)
    }
}

impl Experiment {
    /// Whether this is the default experiment of a Compose file.
    #[must_use]
    pub fn is_compose_file(&self) -> bool {
        self.path.as_ref().is_some_and(|path| is_file_name(&path.to_string_lossy()))
    }
}

/// Generates the default experiment of a Compose file.
pub(crate) fn experiment(file: &Path) -> Result<Experiment, Problem> {
    let name = quote(&file.file_name().unwrap_or_default().to_string_lossy());
    let source = format!(
        "FILE = {name}\nSERVICES = {}\nOPTIONS = {{}}\nARGUMENTS = {{}}\n\n{TEMPLATE}",
        hosts_of(file, &folder_of(file))?
    );
    Experiment::read(&stem(file), source, Some(file.into()))
}

/// Replaces the calls in the source of an experiment file, and keeps the numbers of its lines.
pub(crate) fn expand(source: String, experiment: &Path) -> Result<String, Problem> {
    if !source.contains("compose") {
        return Ok(source);
    }
    let folder = folder_of(experiment);
    let expanded = expand_for(source.clone(), experiment, &folder)?;
    // The hosts' paths start at the `folder` of `servers(..)`, which only an evaluation can tell.
    match Program::named_by(&expanded).map(|program| resolved(&folder.join(program.folder))) {
        Some(other) if other != folder => expand_for(source, experiment, &other),
        _ => Ok(expanded),
    }
}

fn expand_for(mut source: String, experiment: &Path, folder: &Path) -> Result<String, Problem> {
    // The evaluation accepts these characters, and the lexer does not. Their stand-ins have as many bytes.
    let spaced = source.replace('\t', " ").replace('\u{a0}', "  ").replace('\u{feff}', "\n\n\n");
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
    for call in tokens.windows(4).rev() {
        if let [
            (start, function, _),
            (_, Token::OpeningRound, _),
            (_, Token::String(file), _),
            (_, Token::ClosingRound, end),
        ] = call
            && is_ours(function)
        {
            let hosts = hosts_of(&experiment.with_file_name(file), folder)?;
            let line_feeds: String = source[*start..*end].matches('\n').collect();
            source.replace_range(*start..*end, &format!("({hosts}{line_feeds})"));
        }
    }
    Ok(source)
}
