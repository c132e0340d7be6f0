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

/// The names of [`ComposeArgs`]. With any other experiment they are parameters, as in earlier releases.
pub(crate) const NAMES: [&str; 6] = ["env-file", "file", "profile", "test", "test-command", "without"];

/// The file's defaults that mean to `run` what they mean to `explore`.
const ALSO_FOR_RUN: [&str; 4] = ["check", "seed", "skip_check", "time_limit"];

pub(crate) fn options_of(choice: &Choice) -> ComposeOptions {
    let ComposeArgs { file, env_file, profile, without, test, test_command } = choice.compose.clone();
    let folder = Path::new(choice.experiment()).parent().unwrap_or(Path::new(""));
    let from_folder = |path: &String| match Path::new(path).strip_prefix(folder) {
        Ok(inside) => inside.to_path_buf(),
        Err(_) => std::path::absolute(path).unwrap_or_else(|_| PathBuf::from(path)),
    };
    let later_files = file.iter().skip_while(|name| *name == choice.experiment());
    let mut options = ComposeOptions::default();
    options.overrides = (!file.is_empty()).then(|| later_files.map(from_folder).collect());
    options.env_files = env_file.iter().map(from_folder).collect();
    options.profiles = profile;
    options.without = without;
    options.tests = test;
    options.test_commands = test_command;
    options
}

/// If the command names a Compose file, gives its options to the gallery, and adds the file's defaults to the matches.
pub(crate) fn apply(
    table: &Command,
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
        let mut options = table.find_subcommand(name).into_iter().flat_map(Command::get_arguments);
        let Some(option) = options.find(|option| option.get_id() == setting.name.as_str()) else { continue };
        let applies = name == "explore" || ALSO_FOR_RUN.contains(&&*setting.name);
        if !applies || given.value_source(&setting.name) == Some(ValueSource::CommandLine) {
            continue;
        }
        let extended = [arguments.clone(), words_for(option, &setting)?].concat();
        match table.clone().try_get_matches_from(&extended) {
            Ok(matches) => (arguments, completed) = (extended, matches),
            // The command line wins also with another option, as `--seed` does over `seeds`.
            Err(error) if error.kind() == ErrorKind::ArgumentConflict => {}
            Err(error) => {
                let why = error.source().map_or_else(|| error.kind().to_string(), ToString::to_string);
                return Err(invalid(&setting, &why));
            }
        }
    }
    Ok((completed, gallery))
}

/// Returns a setting as it would be typed.
fn words_for(option: &Arg, setting: &ComposeSetting) -> Result<Vec<OsString>, Problem> {
    let long = option.get_long().unwrap_or_default();
    let text = |value: &Json| value.as_str().map_or_else(|| value.to_string(), String::from);
    let word = |value: &Json| OsString::from(format!("--{long}={}", text(value)));
    match (option.get_action(), &setting.value) {
        (clap::ArgAction::Append, Json::Array(values)) => Ok(values.iter().map(word).collect()),
        (action, value) if action.takes_values() => Ok(vec![word(value)]),
        (_, value) => match &*text(value).to_lowercase() {
            "true" | "yes" | "on" => Ok(vec![format!("--{long}").into()]),
            "false" | "no" | "off" => Ok(Vec::new()),
            _ => Err(invalid(setting, "write true or false")),
        },
    }
}

fn invalid(setting: &ComposeSetting, advice: &str) -> Problem {
    let problem = Problem::new(format!("{} cannot be {}", setting.name, setting.value));
    Problem { line: Some(setting.line), ..problem.next(advice).in_file(&setting.file) }
}
