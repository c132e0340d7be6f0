//! Tells which hosts are replicas of one program, so that one bug of theirs is one finding.

use std::collections::BTreeSet;

use super::declared::{Declared, File};
use super::{Deployment, HostSpec};
use crate::code_coverage::is_interpreter;

/// What a host is compared by.
struct Traits<'a> {
    stem: &'a str,
    program: Vec<&'a str>,
    /// Its whole command and its variables, without digits.
    settings: String,
}

impl Deployment {
    /// Returns the role of the host with this number, and the names of all that have it.
    ///
    /// Replicas run one program, and are either named or started alike. The first of them gives the role its name.
    pub(crate) fn role_of(&self, hosts: &[HostSpec], number: u32) -> (String, Vec<String>) {
        let traits = Vec::from_iter(hosts.iter().map(|host| Traits::of(&host.name, self.declared(host.number))));
        // All hosts of hosted code have one command, whatever they run.
        let is_declared = self.code.is_none();
        let mut firsts: Vec<usize> = Vec::new();
        for (index, host) in traits.iter().enumerate() {
            let is_replica = |other: &Traits<'_>| {
                other.program == host.program
                    && (other.stem == host.stem || is_declared && other.settings == host.settings)
            };
            firsts.push(traits[..index].iter().position(is_replica).map_or(index, |replica| firsts[replica]));
        }
        let first = firsts[number as usize - 1];
        let stem = traits[first].stem;
        let namesakes = BTreeSet::from_iter(firsts.iter().filter(|other| traits[**other].stem == stem));
        let role = if stem.is_empty() || namesakes.len() > 1 { &hosts[first].name } else { stem };
        let replicas = hosts.iter().zip(&firsts).filter(|(_, its_first)| **its_first == first);
        (role.into(), replicas.map(|(host, _)| host.name.clone()).collect())
    }
}

impl<'a> Traits<'a> {
    fn of(name: &'a str, host: &'a Declared) -> Self {
        let command = Vec::from_iter(host.entrypoint.iter().flatten().chain(&host.command).map(String::as_str));
        let mut program = program_of(&command);
        // Two hosts can have different scripts under one name.
        for word in program.clone() {
            if let Some(File::Text(text) | File::Copy { copy_of: text }) = host.files.get(word.trim_start_matches("./"))
            {
                program.push(text);
            }
        }
        // Compose names an image that it builds after its service.
        program.extend(host.image.as_deref().filter(|_| !host.is_built));
        let built = host.image.as_ref().filter(|_| host.is_built);
        let settings = format!("{built:?} {command:?} {:?} {:?}", host.environment, host.working_dir);
        Self { stem: stem(name), program, settings: settings.replace(|it: char| it.is_ascii_digit(), "") }
    }
}

/// Returns `db` for `db`, `db2`, `db-2` and `db-b`, and nothing for `b`.
fn stem(name: &str) -> &str {
    let stem = match name.rsplit_once(['-', '_']).unwrap_or(("", name)) {
        (start, letter) if letter.len() == 1 => start,
        _ => name.trim_end_matches(|it: char| it.is_ascii_digit()),
    };
    stem.trim_end_matches(['-', '_', '.'])
}

/// Returns the executable, and its script or its subcommand.
fn program_of<'a>(command: &[&'a str]) -> Vec<&'a str> {
    let Some((&executable, arguments)) = command.split_first() else { return Vec::new() };
    let runs_scripts =
        is_interpreter(executable) || matches!(executable.rsplit('/').next(), Some("sh" | "node" | "env"));
    let operand = if runs_scripts {
        // A line of shell counts up to its first long option.
        arguments.iter().find(|word| !word.starts_with('-')).and_then(|script| script.split(" --").next())
    } else {
        arguments.first().copied().filter(|word| word.len() > 1 && word.chars().all(char::is_alphabetic))
    };
    [executable].into_iter().chain(operand).collect()
}

#[test]
fn numbers_and_options_do_not_make_another_program() {
    assert_eq!(["db", "db12", "db-2", "db-b", "b", "my-db"].map(stem), ["db", "db", "db", "db", "", "my-db"]);
    assert_eq!(program_of(&["./db", "--id", "1"]), program_of(&["./db", "2"]));
    assert_ne!(program_of(&["./app", "api"]), program_of(&["./app", "worker"]));
    assert_ne!(program_of(&["python3", "-u", "a.py"]), program_of(&["python3", "-u", "b.py"]));
}
