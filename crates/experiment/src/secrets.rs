//! Keeps the secrets that are written in an experiment file out of saved failures and recorded runs.

use std::collections::BTreeMap;
use std::path::Path;

use rumormill_compose::{Literals, Secrets, Sources};
use rumormill_core::secrets::Masks;
use serde_json::Value;

use crate::program::{path_from, resolved};
use crate::{Experiment, Program, gallery};

impl Experiment {
    /// Returns the program with references in place of the secrets that its file has, and those secrets.
    pub(crate) fn program_with_literals(&self) -> Option<(Program, Literals)> {
        let mut program = self.declared_program()?;
        let file = path_from(&program.folder, &resolved(self.path.as_ref()?));
        let literals = match program.arguments.get_mut("hosts") {
            // The reader of a Compose file has concealed its secrets.
            Some(Value::Array(hosts)) if file.extension().is_some_and(|extension| extension == "star") => {
                Literals::of_hosts(hosts, &file.to_string_lossy())
            }
            _ => Literals::default(),
        };
        Some((program, literals))
    }

    /// Returns the source as a recorded run has it, with `***` in place of the secrets that its hosts get.
    #[must_use]
    pub fn source_without_secrets(&self) -> String {
        // An evaluation takes longer than most runs of a protocol.
        if self.source.contains("servers")
            && !self.is_compose_file()
            && let Some((program, literals)) = self.program_with_literals()
            && let Some(Value::Array(hosts)) = program.arguments.get("hosts")
        {
            return literals.mask(&self.source, hosts);
        }
        self.source.to_string()
    }
}

fn literals_of(file: &Path) -> Literals {
    let experiment = gallery::read_file(file).experiment.ok();
    experiment
        .and_then(|experiment| experiment.program_with_literals())
        .map(|(_, literals)| literals)
        .unwrap_or_default()
}

impl Program {
    /// Returns the masks for the credentials in this process's environment, for a program that inherits it.
    #[must_use]
    pub fn inherited_masks() -> Masks {
        let mut variables = BTreeMap::new();
        for (name, value) in std::env::vars_os() {
            variables.insert(name.to_string_lossy().into_owned(), value.to_string_lossy().into_owned());
        }
        rumormill_compose::masks_of_variables(&variables)
    }

    /// Returns its arguments with the values of their secrets, those secrets, and their masks. The values are among
    /// those that a pack has brought, in the environment, in the project at `folder`, or among the `given` ones.
    ///
    /// # Errors
    /// When such a value cannot be found.
    pub fn arguments_with_secrets(
        &self,
        folder: &Path,
        packed: &BTreeMap<String, String>,
        given: &BTreeMap<String, String>,
    ) -> Result<(Value, Secrets, Masks), String> {
        let environment = &|name: &str| std::env::var(name).ok();
        let sources = Sources { folder, environment, packed, given, read_experiment: &literals_of };
        let mut arguments = self.arguments.clone().into();
        let (secrets, masks) = rumormill_compose::fill_secrets(&mut arguments, &self.folder, &sources)?;
        Ok((arguments, secrets, masks))
    }
}
