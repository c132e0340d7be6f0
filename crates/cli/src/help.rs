//! The parts of `--help` that clap cannot derive: the ways in, commands in groups, and an experiment's parameters.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::{Command, FromArgMatches};
use rumormill_experiment::{Experiment, Gallery, Kind, Parameter, Values};
use serde_json::Value as Json;

use crate::args::Choice;
use crate::ways_in::WAYS_IN;
use crate::{options, output};

/// The maximum width of a help text, in columns.
pub(crate) const WIDTH: usize = 100;

/// Whether the argument is `--help`, `-h` or `help`.
pub(crate) fn is_request(argument: &OsString) -> bool {
    argument == "--help" || argument == "-h" || argument == "help"
}

/// Groups the subcommands of `parser` in its help text. `group` maps a subcommand's name to its heading.
pub(crate) fn with_groups(parser: Command, group: fn(&str) -> &'static str) -> Command {
    let ways =
        WAYS_IN.map(|way| Row { name: way.subject.into(), text: way.command.replace("rumormill", parser.get_name()) });
    let mut sections = vec![section("Test what you have", ways)];

    let visible: Vec<_> = parser.get_subcommands().filter(|command| !command.is_hide_set()).collect();
    // The names are padded, so that the descriptions of all groups are aligned.
    let width = visible.iter().map(|command| command.get_name().len()).max().unwrap_or(0);
    for commands in visible.chunk_by(|one, other| group(one.get_name()) == group(other.get_name())) {
        let rows = commands.iter().map(|command| Row {
            name: format!("{:width$}", command.get_name()),
            text: command.get_about().unwrap_or_default().to_string(),
        });
        sections.push(section(group(commands[0].get_name()), rows));
    }

    let options = heading("Options of the lab, which starts if there is no command");
    parser.before_help(sections.join("\n\n")).help_template(format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{{before-help}}{options}\n{{options}}{{after-help}}"
    ))
}

/// Leaves [`Folders`](crate::Folders) out of the help. Every command still accepts them.
pub(crate) fn without_folders(parser: Command) -> Command {
    parser.mut_arg("experiments", |option| option.hide(true)).mut_arg("runs", |option| option.hide(true))
}

/// Prints the parameter help of the experiment named on the command line, if any.
pub(crate) fn print_parameters(parser: &Command, arguments: &[OsString], mut gallery: Gallery) {
    let arguments = arguments.iter().filter(|argument| !is_request(argument));
    let matches = parser.clone().ignore_errors(true).try_get_matches_from(arguments).unwrap_or_default();
    if let Some((name, matches)) = matches.subcommand()
        && options::WITH_PARAMETERS.contains(&name)
        && let Some(command) = parser.find_subcommand(name)
        && let Ok(choice) = Choice::from_arg_matches(matches)
        && !choice.experiment().is_empty()
    {
        if let Some(folder) = matches.get_one::<PathBuf>("experiments") {
            gallery = gallery.with_folder(folder);
        }
        match gallery.with_compose_options(options::compose::options_of(&choice)).find(choice.experiment()) {
            Ok(experiment) => output::line(&format!("\n{}", parameters(&experiment, command))),
            Err(problem) => output::warning(&format!("cannot list the parameters: {problem}")),
        }
    }
}

/// Formats the help section on an experiment's parameters.
fn parameters(experiment: &Experiment, command: &Command) -> String {
    let title = format!("Parameters of {} ({})", experiment.name, rumormill_core::escape::terminal(&experiment.title));
    let variants = experiment.variants(&Values::new());
    let mut rows = Vec::new();
    for parameter in &experiment.parameters {
        rows.push(Row { name: usage(parameter, command), text: description(parameter, &variants) });
    }
    section(&title, rows)
}

/// Shows how a parameter is set: as an option of its own, or with `--set` if `command` has an option of that name.
fn usage(Parameter { name, kind, .. }: &Parameter, command: &Command) -> String {
    let value = match kind {
        Kind::Count => "N",
        Kind::Number => "NUMBER",
        Kind::Flag => "yes|no",
        Kind::Choice => "CHOICE",
        Kind::Span => "DURATION",
        Kind::Expression => "EXPR",
        _ => "TEXT",
    };
    let option = name.replace('_', "-");
    if options::own(command).any(|own| own == option) && !options::compose::NAMES.contains(&&*option) {
        format!("--set {name}=<{value}>")
    } else {
        format!("--{option} <{value}>")
    }
}

/// Returns a parameter's help, with its default, the values that a search tries in `variants`, and its choices.
fn description(parameter: &Parameter, variants: &[Values]) -> String {
    let mut explored = Vec::new();
    for value in variants.iter().filter_map(|variant| variant.get(&parameter.name)).map(typed) {
        if !explored.contains(&value) {
            explored.push(value);
        }
    }
    let default = vec![typed(&parameter.default)];
    let mut text = parameter.help.clone();
    for (label, values) in [("default", &default), ("explore", &explored), ("possible values", &parameter.choices)] {
        if !values.is_empty() {
            text += &format!(" [{label}: {}]", values.join(", "));
        }
    }
    text.trim_start().into()
}

/// Formats a value as it would be typed on a command line.
fn typed(value: &Json) -> String {
    match value {
        Json::Bool(true) => "yes".into(),
        Json::Bool(false) => "no".into(),
        Json::String(text) if !text.is_empty() && !text.contains(' ') => text.clone(),
        other => other.to_string(),
    }
}

fn heading(text: &str) -> String {
    console::style(format!("{text}:")).bold().underlined().to_string()
}

/// An entry of a help section.
struct Row {
    name: String,
    text: String,
}

/// Formats a help section. The rows are passed to clap as subcommands, so that it aligns and wraps them.
fn section(title: &str, rows: impl IntoIterator<Item = Row>) -> String {
    let list = Command::new("").subcommands(rows.into_iter().map(|row| Command::new(row.name).about(row.text)));
    let list = list.disable_help_subcommand(true).max_term_width(WIDTH).help_template("{subcommands}").render_help();
    let list = if console::colors_enabled() { list.ansi().to_string() } else { list.to_string() };
    format!("{}\n{}", heading(title), list.trim_end())
}
