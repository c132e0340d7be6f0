//! Finds the commands of Antithesis's test templates in the hosts' images and mounts.

use rumormill_core::plan::templates::{Command, Role};
use rumormill_kernel::fs::LowerFile;

use super::declared::Declared;
use super::root::{Root, join};

const FOLDER: &str = "/opt/antithesis/test/v1";

/// Files and folders with this prefix are no commands or templates.
const HELPER: &str = "helper_";

pub(crate) fn path_of(command: &Command) -> String {
    format!("{FOLDER}/{}/{}", command.template, command.name)
}

/// Returns the name of the assertion that a command succeeds.
pub(crate) fn assertion_of(command: &Command) -> String {
    format!("the command {}/{}", command.template, command.name)
}

/// Returns the names in a folder, each with what it leads to.
fn entries(root: &Root, folder: &str) -> Result<Vec<(String, Option<LowerFile>)>, String> {
    let folder = root.resolve(folder.as_bytes())?;
    let names =
        root.list(&folder).into_iter().map(|(name, _)| name).filter(|name| !name.starts_with(HELPER.as_bytes()));
    let entry = |name: Vec<u8>| {
        let target = root.get(&root.resolve(&join(&folder, &name))?);
        Ok((String::from_utf8_lossy(&name).into(), target.map(|item| item.file)))
    };
    names.map(entry).collect()
}

fn is_executable(file: Option<&LowerFile>) -> bool {
    matches!(file, Some(LowerFile::Regular { mode, .. }) if mode & 0o111 != 0)
}

/// Returns all commands. An executable that will not run gets a warning.
pub(crate) fn find(hosts: &[Declared], warnings: &mut Vec<String>) -> Result<Vec<Command>, String> {
    let mut commands = Vec::new();
    for (peer, host) in (1..).zip(hosts) {
        let Some(root) = host.container.as_ref().map(|container| &container.root) else { continue };
        for (template, file) in entries(root, FOLDER)? {
            let folder = format!("{FOLDER}/{template}");
            if Role::of(&template).is_some() && matches!(file, Some(LowerFile::Regular { .. })) {
                return Err(format!(
                    "{folder} of {} is in no template; move it to a folder such as {FOLDER}/main",
                    host.name
                ));
            }
            for (name, file) in entries(root, &folder)? {
                let place = format!("{folder}/{name} of {}", host.name);
                match (Role::of(&name), is_executable(file.as_ref())) {
                    (Some(role), true) => commands.push(Command { peer, template: template.clone(), name, role }),
                    (Some(_), false) => {
                        return Err(format!(
                            "{place} is no executable file; run chmod +x, or begin its name with {HELPER}"
                        ));
                    }
                    (None, true) => {
                        let prefixes = Role::PREFIXES.map(|(_, prefix)| prefix).join(", ");
                        warnings.push(format!("{place} does not run, since its name begins with none of {prefixes}"));
                    }
                    (None, false) => {
                        let inner = entries(root, &format!("{folder}/{name}"))?;
                        if let Some((command, _)) = inner.iter().find(|(name, _)| Role::of(name).is_some()) {
                            warnings.push(format!("{command} in {place} does not run; move it up to {folder}"));
                        }
                    }
                }
            }
        }
    }
    let has_work =
        |template: &str| commands.iter().any(|command| command.template == template && command.role.meets_faults());
    match commands.iter().find(|command| !has_work(&command.template)) {
        Some(Command { template, .. }) => Err(format!(
            "the test template {template} has nothing to run under faults; add a driver or an anytime_ command"
        )),
        None => Ok(commands),
    }
}
