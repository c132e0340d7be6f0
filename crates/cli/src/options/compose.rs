//! The options for Compose files, and the defaults for other options that such a file has under `x-rumormill`.

use std::error::Error as _;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command};
use rumormill_experiment::{ComposeOptions, ComposeSetting, Gallery, Problem};
use serde_json::Value as Json;

use super::WITH_PARAMETERS;
use crate::args::{Choice, ComposeArgs};
use crate::command::parsed;
use crate::output;

/// The names of the options in [`ComposeArgs`]. Without a Compose file, they are parameters of the experiment.
pub(crate) const NAMES: [&str; 7] = ["env-file", "file", "har", "profile", "test", "test-command", "without"];

/// The defaults under `x-rumormill` that also apply to `run` and `verify`. The others are only for `explore`.
const ALSO_FOR_RUN: [&str; 4] = ["check", "seed", "skip_check", "time_limit"];

/// Collects the command line's options for reading a Compose file, with paths relative to that file's folder.
pub(crate) fn options_of(choice: &Choice) -> ComposeOptions {
    let ComposeArgs { file, env_file, profile, without, test, test_command, har } = choice.compose.clone();
    let folder = Path::new(choice.experiment()).parent().unwrap_or(Path::new(""));
    let mut options = ComposeOptions::default();
    if !file.is_empty() {
        let later_files = file.iter().skip_while(|name| *name == choice.experiment());
        options.overrides = Some(later_files.map(|path| seen_from(folder, path)).collect());
    }
    options.env_files = env_file.iter().map(|path| seen_from(folder, path)).collect();
    options.profiles = profile;
    options.without = without;
    options.tests = test;
    options.test_commands = test_command;
    options.har = har.map(|path| seen_from(folder, &path));
    options
}

/// Returns `path` relative to `folder` if it is inside that, and absolute otherwise.
fn seen_from(folder: &Path, path: &str) -> PathBuf {
    match Path::new(path).strip_prefix(folder) {
        Ok(inside) => inside.to_path_buf(),
        Err(_) => std::path::absolute(path).unwrap_or_else(|_| PathBuf::from(path)),
    }
}

/// If the command names a Compose file, gives its options to the gallery, and adds the file's defaults to the matches.
pub(crate) fn apply(
    parser: &Command,
    mut arguments: Vec<OsString>,
    matches: ArgMatches,
    gallery: Gallery,
) -> Result<(ArgMatches, Gallery), Problem> {
    let Some((name, given)) = matches.subcommand().filter(|(name, _)| WITH_PARAMETERS.contains(name)) else {
        return Ok((matches, gallery));
    };
    let choice: Choice = parsed(given);
    let gallery = gallery.with_compose_options(options_of(&choice));
    if !Gallery::is_compose_file_name(choice.experiment()) {
        if gallery.compose_options().is_empty() {
            return Ok((matches, gallery));
        }
        let what = format!("{} has options that are only for a Compose file", choice.experiment());
        return Err(Problem::new(what).next("the name of such a file ends in .yaml or .yml"));
    }
    let mut completed = matches.clone();
    for setting in gallery.command_line_defaults(choice.experiment().as_ref())? {
        let mut options = parser.find_subcommand(name).into_iter().flat_map(Command::get_arguments);
        let Some(option) = options.find(|option| option.get_id() == setting.name.as_str()) else { continue };
        let applies = name == "explore" || ALSO_FOR_RUN.contains(&&*setting.name);
        if !applies || given.value_source(&setting.name) == Some(ValueSource::CommandLine) {
            continue;
        }
        let extended = [arguments.clone(), words_for(option, &setting)?].concat();
        match parser.clone().try_get_matches_from(&extended) {
            Ok(matches) => {
                arguments = extended;
                completed = matches;
            }
            // A default that conflicts with the command line is dropped, as `seeds` is for `--seed`.
            Err(error) if error.kind() == ErrorKind::ArgumentConflict => {}
            Err(error) => {
                let why = match error.source() {
                    Some(cause) => cause.to_string(),
                    None => error.kind().to_string(),
                };
                return Err(invalid(&setting, &why));
            }
        }
    }
    Ok((completed, gallery))
}

/// Returns the arguments that set `option` to the value of `setting`.
fn words_for(option: &Arg, setting: &ComposeSetting) -> Result<Vec<OsString>, Problem> {
    let long = option.get_long().unwrap_or_default();
    if !option.get_action().takes_values() {
        return match output::unquoted(&setting.value).to_lowercase().as_str() {
            "true" | "yes" | "on" => Ok(vec![format!("--{long}").into()]),
            "false" | "no" | "off" => Ok(Vec::new()),
            _ => Err(invalid(setting, "write true or false")),
        };
    }
    let values = match (option.get_action(), &setting.value) {
        (clap::ArgAction::Append, Json::Array(values)) => values.as_slice(),
        (_, value) => std::slice::from_ref(value),
    };
    Ok(values.iter().map(|value| format!("--{long}={}", output::unquoted(value)).into()).collect())
}

fn invalid(setting: &ComposeSetting, advice: &str) -> Problem {
    let problem = Problem::new(format!("{} cannot be {}", setting.name, setting.value));
    Problem { line: Some(setting.line), ..problem.next(advice).in_file(&setting.file) }
}
