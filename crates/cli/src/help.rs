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

/// Groups the subcommands of `table` in its help text. `group` maps a subcommand's name to its heading.
pub(crate) fn with_groups(table: Command, group: impl Fn(&str) -> &'static str) -> Command {
    let visible: Vec<_> = table.get_subcommands().filter(|command| !command.is_hide_set()).collect();
    let width = visible.iter().map(|command| command.get_name().len()).max().unwrap_or(0);
    let row = |it: &&Command| (format!("{:width$}", it.get_name()), it.get_about().unwrap_or_default().to_string());
    let groups = visible.chunk_by(|one, other| group(one.get_name()) == group(other.get_name()));
    let ways = WAYS_IN.map(|way| (way.subject.into(), way.command.replace("rumormill", table.get_name())));
    let mut sections = vec![section("Test what you have", ways.into_iter())];
    sections.extend(groups.map(|it| section(group(it[0].get_name()), it.iter().map(row))));
    let options = heading("Options of the lab, which starts if there is no command");
    table.before_help(sections.join("\n\n")).help_template(format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{{before-help}}{options}\n{{options}}{{after-help}}"
    ))
}

/// Leaves [`Folders`](crate::Folders) out of the help. Every command still accepts them.
pub(crate) fn without_folders(table: Command) -> Command {
    table.mut_arg("experiments", |option| option.hide(true)).mut_arg("runs", |option| option.hide(true))
}

/// Prints the parameter help of the experiment named on the command line, if any.
pub(crate) fn print_parameters(table: &Command, arguments: &[OsString], gallery: Gallery) {
    let arguments = arguments.iter().filter(|argument| !is_request(argument));
    let matches = table.clone().ignore_errors(true).try_get_matches_from(arguments).unwrap_or_default();
    if let Some((name, matches)) = matches.subcommand().filter(|(name, _)| options::WITH_PARAMETERS.contains(name))
        && let Some(command) = table.find_subcommand(name)
        && let Ok(choice) = Choice::from_arg_matches(matches)
        && !choice.experiment().is_empty()
    {
        let gallery = matches.get_one::<PathBuf>("experiments").into_iter().fold(gallery, Gallery::with_folder);
        match gallery.with_compose_options(options::compose::options_of(&choice)).find(choice.experiment()) {
            Ok(experiment) => output::line(&format!("\n{}", parameters(&experiment, command))),
            Err(problem) => output::warning(&format!("cannot list the parameters: {problem}")),
        }
    }
}

fn parameters(experiment: &Experiment, command: &Command) -> String {
    let variants = experiment.variants(&Values::new());
    let rows = experiment.parameters.iter().map(|it| (usage(it, command), description(it, &variants)));
    section(
        &format!("Parameters of {} ({})", experiment.name, rumormill_core::escape::terminal(&experiment.title)),
        rows,
    )
}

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

fn description(parameter: &Parameter, variants: &[Values]) -> String {
    let mut explored = Vec::new();
    for value in variants.iter().filter_map(|variant| variant.get(&parameter.name)).map(typed) {
        if !explored.contains(&value) {
            explored.push(value);
        }
    }
    let default = vec![typed(&parameter.default)];
    let lists = [("default", &default), ("explore", &explored), ("possible values", &parameter.choices)];
    let lists = lists.iter().filter(|(_, values)| !values.is_empty());
    let text = lists.fold(parameter.help.clone(), |text, (name, it)| format!("{text} [{name}: {}]", it.join(", ")));
    text.trim_start().into()
}

/// Formats a value as it would be typed on a command line.
fn typed(value: &Json) -> String {
    match value {
        Json::Bool(flag) => if *flag { "yes" } else { "no" }.into(),
        Json::String(text) if !text.is_empty() && !text.contains(' ') => text.clone(),
        other => other.to_string(),
    }
}

fn heading(text: &str) -> String {
    console::style(format!("{text}:")).bold().underlined().to_string()
}

/// Formats a help section of (name, description) rows. Passing them to clap as subcommands aligns and wraps them.
fn section(title: &str, rows: impl Iterator<Item = (String, String)>) -> String {
    let list = Command::new("").subcommands(rows.map(|(name, about)| Command::new(name).about(about)));
    let list = list.disable_help_subcommand(true).max_term_width(WIDTH).help_template("{subcommands}").render_help();
    let list = if console::colors_enabled() { list.ansi().to_string() } else { list.to_string() };
    format!("{}\n{}", heading(title), list.trim_end())
}
