//! `rumormill pack`: writes one archive that replays a failure on another machine.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use rumormill_experiment::Problem;
use rumormill_run::{Packing, unpack};
use serde_json::{Value, json};

use super::search_report::next;
use super::{CommandResult, Context, Exit, JsonArgs, Run, output};

const EXTENSION: &str = "pack";

/// The commands that take a pack in place of a saved failure.
const READERS: [&str; 5] = ["run", "replay", "logs", "debug", "verify"];

/// Write a saved failure with the programs, libraries and files that its hosts read
#[derive(clap::Parser)]
#[command(after_help = "\
The pack replays on a machine that has only Rumormill: run, replay, logs and debug take it in place of the failure.
It has no credential files and no secrets of variables. It names those, and its receiver supplies them.

Examples:
  rumormill pack failures/redis-seed-3.star
  rumormill replay redis-seed-3.pack")]
pub(crate) struct PackArgs {
    /// A saved failure of servers, a Compose file or Maelstrom nodes
    failure: PathBuf,
    /// The archive to write [default: the failure's name with .pack]
    #[arg(short, long, value_name = "FILE", value_parser = pack_file)]
    output: Option<PathBuf>,
    /// Also take the files in your home folder that are not the project's, such as a Python from pyenv
    #[arg(long)]
    include_home: bool,
    /// Also take the credential files that the hosts read, and the secrets of their variables
    #[arg(long)]
    include_secrets: bool,
    /// List each file, and write nothing
    #[arg(long, conflicts_with = "output")]
    list: bool,
    #[command(flatten)]
    json: JsonArgs,
}

fn is_pack(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == EXTENSION)
}

fn pack_file(text: &str) -> Result<PathBuf, &'static str> {
    let path = PathBuf::from(text);
    if !is_pack(&path) {
        return Err("name a file that ends in .pack");
    }
    Ok(path)
}

/// Unpacks each pack among the arguments of a command that reads packs, and passes its saved failure instead.
pub(crate) fn unpack_arguments(command: &str, mut arguments: Vec<OsString>) -> Result<Vec<OsString>, Problem> {
    if !READERS.contains(&command) {
        return Ok(arguments);
    }
    for argument in &mut arguments {
        // The arguments after `--` belong to another program.
        if argument == "--" {
            break;
        }
        let path = Path::new(argument);
        if is_pack(path) && path.is_file() {
            *argument = unpack(path, Path::new("."))?.into();
        }
    }
    Ok(arguments)
}

impl Run for PackArgs {
    fn run(self, context: &Context) -> CommandResult {
        let star = self.failure.with_extension("star");
        let experiment = if star.is_file() { &star } else { &self.failure };
        let name = experiment.to_string_lossy();
        // Opening a JSON file decides whether the experiment beside it may run.
        context.workbench()?.open(&self.failure.to_string_lossy())?;
        let workbench = context.workbench()?.open(&name)?;
        let packing = workbench.prepare_pack(&name, self.include_secrets)?;
        if self.list {
            self.print_list(&packing);
            return Ok(Exit::Success);
        }
        if !self.include_home {
            packing.refuse_private_files()?;
        }

        let path = self.destination();
        crate::destinations::refuse_if_same(&path.to_string_lossy(), &path, Path::new(&*name))?;
        let is_identical = workbench.write_pack(&packing, &path)?;
        if self.json.json {
            let mut document = self.document(&packing);
            document["file"] = json!(path);
            document["is_identical"] = json!(is_identical);
            output::json(&document);
        } else {
            output::lines(packing.describe(&path, is_identical));
            next::print(&[next::command("Replay it", "replay", &path, "")]);
        }
        Ok(Exit::Success)
    }
}

impl PackArgs {
    /// Returns the path of the archive.
    fn destination(&self) -> PathBuf {
        match &self.output {
            Some(path) => path.clone(),
            None => Path::new(self.failure.file_name().unwrap_or_default()).with_extension(EXTENSION),
        }
    }

    /// Describes the pack's contents for `--json`.
    fn document(&self, packing: &Packing) -> Value {
        json!({
            "files": packing.files,
            "images": packing.images,
            "literals": packing.literals,
            "secret_variables": packing.secret_variables,
            "credential_files": packing.credential_files,
            "includes_secrets": self.include_secrets,
        })
    }

    /// Prints the output of `--list`.
    fn print_list(&self, packing: &Packing) {
        if self.json.json {
            output::json(&self.document(packing));
            return;
        }
        for file in &packing.files {
            output::line(&file.path.display().to_string());
        }
        for name in &packing.images {
            output::line(&format!("the image {name}"));
        }
        output::notes(packing.secret_lines());
    }
}
