//! Experiment parameters as flags: `--loss 0.3` is rewritten to `--set loss=0.3` before the arguments are parsed.

pub(crate) mod compose;

use std::ffi::OsString;

use clap::{Command, CommandFactory};
use rumormill_experiment::{Experiment, Gallery, Problem, Problems, did_you_mean};

use crate::{Failure, explore::ExploreArgs, run::RunArgs};

/// The subcommands that accept experiment parameters.
pub(crate) const WITH_PARAMETERS: [&str; 3] = ["run", "explore", "verify"];

/// Options added after the first release. Without `--on`, an experiment parameter of the same name shadows them.
const NEWER: [&str; 25] = [
    "accept",
    "account",
    "budgets",
    "corpus",
    "detach",
    "exhaustive",
    "hosts",
    "job-time",
    "junit",
    "keep-going",
    "memory-limit",
    "mutant",
    "mutate",
    "on",
    "partition",
    "previous",
    "remote-binary",
    "remote-python",
    "report",
    "shard",
    "shards",
    "slurm-option",
    "steps",
    "symmetry",
    "verbose",
];

/// Returns `name` for a word of the form `--name` or `--name=value`.
pub(crate) fn long_option_name(word: &str) -> Option<&str> {
    word.strip_prefix("--")?.split('=').next()
}

/// Returns the value of `--experiments` among the unparsed `words`, or its default.
fn experiments_folder<'a>(words: &[&'a str]) -> &'a str {
    for (index, word) in words.iter().enumerate() {
        if let Some(folder) = word.strip_prefix("--experiments=") {
            return folder;
        }
        if *word == "--experiments"
            && let Some(folder) = words.get(index + 1)
        {
            return folder;
        }
    }
    "experiments"
}

/// Returns the built-in options in `words` that are to be read as parameters of the experiment instead.
fn shadowed(command: &str, words: &[&str], gallery: &Gallery) -> Vec<&'static str> {
    let mut given = [&NEWER[..], &compose::NAMES].concat();
    // `--seed` is a newer option only for `explore`; `run` has had it since the first release.
    if command == "explore" {
        given.push("seed");
    }
    given.retain(|&name| words.iter().any(|word| long_option_name(word) == Some(name)));
    if given.is_empty() {
        return given;
    }

    let gallery = gallery.clone().with_folder(experiments_folder(words));
    let (compose_files, others): (Vec<&str>, Vec<&str>) =
        words.iter().partition(|word| Gallery::is_compose_file_name(word));
    let experiment = others.iter().find_map(|word| gallery.find(word).ok());
    let is_on_cluster = given.contains(&"on") && !is_parameter(experiment.as_ref(), "on");
    let mut shadowed = Vec::new();
    for name in given {
        let is_parameter = is_parameter(experiment.as_ref(), name);
        let is_shadowed = if compose::NAMES.contains(&name) {
            is_parameter || compose_files.is_empty()
        } else {
            is_parameter && (!is_on_cluster || name == "seed")
        };
        if is_shadowed {
            shadowed.push(name);
        }
    }
    shadowed
}

/// Whether `experiment` has a parameter with the name of this option.
fn is_parameter(experiment: Option<&Experiment>, option: &str) -> bool {
    experiment.is_some_and(|experiment| experiment.parameter(&option.replace('-', "_")).is_some())
}

/// Rewrites unknown options to `--set`, if the subcommand accepts experiment parameters.
pub(crate) fn rewrite(arguments: Vec<OsString>, parser: &Command, gallery: &Gallery) -> Vec<OsString> {
    let Some(place) = (1..arguments.len()).find(|&at| WITH_PARAMETERS.iter().any(|&name| arguments[at] == name)) else {
        return arguments;
    };
    let Some(command) = parser.find_subcommand(&arguments[place]) else { return arguments };
    let shadowed = shadowed(command.get_name(), &as_text(&arguments[1..]), gallery);
    let mut known = built_in_options(parser, command);
    known.retain(|name| !shadowed.contains(name));
    let has_compose_file = as_text(&arguments[place..]).into_iter().any(Gallery::is_compose_file_name);

    let mut rewritten = arguments[..=place].to_vec();
    let mut rest = arguments[place + 1..].iter().peekable();
    while let Some(word) = rest.next() {
        let option = word.to_str().and_then(|word| word.strip_prefix("--")).unwrap_or_default();
        let (name, mut value) = match option.split_once('=') {
            Some((name, value)) => (name, Some(value)),
            None => (option, None),
        };
        if option.is_empty() || known.contains(&name) {
            rewritten.push(word.clone());
            // Skip the value of a known option, which could otherwise be mistaken for an option.
            if takes_value(command, option) {
                rewritten.extend(rest.next().cloned());
            }
            continue;
        }
        if value.is_none()
            && let Some(next) = rest.next_if(|next| is_value(next, has_compose_file))
        {
            value = next.to_str();
        }
        // An option without a value sets a boolean parameter to true.
        rewritten.push(format!("--set={}={}", name.replace('-', "_"), value.unwrap_or("true")).into());
    }
    rewritten
}

/// Returns the arguments that are valid UTF-8.
fn as_text(arguments: &[OsString]) -> Vec<&str> {
    arguments.iter().filter_map(|argument| argument.to_str()).collect()
}

/// Returns the long options that the subcommand `command` of `parser` accepts.
fn built_in_options<'a>(parser: &'a Command, command: &'a Command) -> Vec<&'a str> {
    let global = parser.get_arguments().filter(|argument| argument.is_global_set());
    command.get_arguments().chain(global).filter_map(clap::Arg::get_long).chain(["help", "version"]).collect()
}

fn takes_value(command: &Command, option: &str) -> bool {
    command.get_arguments().any(|argument| argument.get_long() == Some(option) && argument.get_action().takes_values())
}

/// Whether the word after a parameter's name is its value. A value may begin with a dash, as a negative number does.
fn is_value(word: &OsString, has_compose_file: bool) -> bool {
    match word.to_str() {
        None | Some("-h") => false,
        Some("-f") => !has_compose_file,
        Some(word) => !word.starts_with("--"),
    }
}

/// Adds a "did you mean" hint to each unknown-parameter error whose name resembles an option of `command`.
pub(crate) fn with_suggestions(mut failure: Failure, command: &str) -> Failure {
    if WITH_PARAMETERS.contains(&command)
        && let Failure::Input(error) = &mut failure
        && let Some(Problems(problems)) = error.downcast_mut()
    {
        for problem in problems {
            if problem.is_unknown_parameter()
                && let Some(hint) = suggest_option(problem, command)
            {
                problem.next = Some(hint);
            }
        }
    }
    failure
}

/// Returns a command's long options, except `--peers` and `--messages`, which set experiment parameters.
pub(crate) fn own(command: &Command) -> impl Iterator<Item = &str> {
    command.get_arguments().filter_map(clap::Arg::get_long).filter(|name| !["peers", "messages"].contains(name))
}

/// Suggests a command-line option for an unknown parameter name, if an option is the closest match.
fn suggest_option(problem: &Problem, command: &str) -> Option<String> {
    let typed = problem.field.as_ref()?.replace('_', "-");
    let run = RunArgs::command().name("run");
    let explore = ExploreArgs::command().name("explore");
    let (this, other) = if command == "run" { (run, explore) } else { (explore, run) };
    if compose::NAMES.contains(&&*typed) {
        return Some(format!("--{typed} is an option for a Compose file; compose(..) follows the file's x-rumormill"));
    }
    if own(&this).any(|option| option == typed) {
        return Some(format!("--{typed} is an option of `{command}`, not a parameter"));
    }
    if own(&other).any(|option| option == typed) {
        return Some(format!("--{typed} is an option of `{}`, not of `{command}`", other.get_name()));
    }
    let parameter = problem.meant_parameter();
    let meant = did_you_mean(&typed, own(&this).chain(parameter))?;
    // The problem already suggests a parameter if that is the closest match.
    if Some(meant) == parameter {
        return None;
    }
    Some(format!("did you mean --{meant}?"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Args;

    fn rewritten(line: &str) -> String {
        let words = line.split(' ').map(OsString::from).collect();
        let commands = [RunArgs::command().name("run"), ExploreArgs::command().name("explore")];
        let table = crate::Folders::augment_args(Command::new("rumormill")).subcommands(commands);
        const SPLIT: &str =
            r#"experiment(title = "t", protocol = "p", parameters = [count("peers", 2), count("partition", 1)])"#;
        let gallery = Gallery::empty().with_embedded(&[("split", SPLIT)]);
        let words: Vec<String> =
            rewrite(words, &table, &gallery).into_iter().map(|word| word.into_string().unwrap()).collect();
        words.join(" ")
    }

    #[test]
    fn unknown_options_become_parameter_assignments() {
        let set = "rumormill run flood --set=loss=0.3 --set=anti_entropy=true --seed 3";
        assert_eq!(rewritten("rumormill run flood --loss 0.3 --anti-entropy --seed 3"), set);
        assert_eq!(rewritten("rumormill run flood --loss=0.3"), "rumormill run flood --set=loss=0.3");
        assert_eq!(rewritten("rumormill run flood --offset -5"), "rumormill run flood --set=offset=-5");
    }

    #[test]
    fn experiment_parameter_shadows_option_with_same_name() {
        assert_eq!(rewritten("rumormill run split --partition 2"), "rumormill run split --set=partition=2");
        for line in ["rumormill explore split --on slurm --partition big", "rumormill explore split --keep-going"] {
            assert_eq!(rewritten(line), line);
        }
    }

    #[test]
    fn known_options_are_not_rewritten() {
        for line in [
            "rumormill run flood --messages --odd --json --no-record",
            "rumormill run flood --set loss=1 --runs there --as processes",
            "rumormill list --json --nothing",
            "rumormill --help",
            "rumormill run --help",
        ] {
            assert_eq!(rewritten(line), line);
        }
    }
}

#[test]
fn the_folder_of_experiments_is_found_in_each_form_and_place() {
    assert_eq!(experiments_folder(&["mine", "--experiments=lab"]), "lab");
    assert_eq!(experiments_folder(&["--experiments", "lab", "mine"]), "lab");
    assert_eq!(experiments_folder(&["mine", "--experiments"]), "experiments");
}
