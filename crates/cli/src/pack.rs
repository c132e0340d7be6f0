//! `rumormill pack`: writes one archive that replays a failure on another machine.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use anyhow::anyhow;
use rumormill_experiment::Problem;
use rumormill_run::{PACKAGES, PackedFile, Packing, unpack};
use serde_json::{Value, json};

use super::search_report::next;
use super::{CommandResult, Context, Exit, Failure, JsonArgs, Run, output};

const EXTENSION: &str = "pack";

/// The commands that take a pack in place of a saved failure.
const READERS: [&str; 5] = ["run", "replay", "logs", "debug", "verify"];

/// How many components of its path decide the line on which a file outside the project is listed.
const GROUP_DEPTH: usize = 4;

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

/// The files that share a line of the listing.
struct Group<'a> {
    first: &'a Path,
    count: u64,
    bytes: u64,
}

/// Returns the path under which a file is listed: its own, or a folder's if it is a dependency or outside the project.
fn listed_under(file: &PackedFile) -> PathBuf {
    if !file.is_of_project {
        return file.path.components().take(GROUP_DEPTH).collect();
    }
    let mut path = PathBuf::new();
    for component in file.path.components() {
        path.push(component);
        if PACKAGES.iter().any(|name| component.as_os_str() == *name) {
            break;
        }
    }
    path
}

/// Returns a line with the size of each file of the project, and of each folder of other files.
fn listing<'a>(files: impl Iterator<Item = &'a PackedFile>) -> Vec<String> {
    let mut groups = BTreeMap::new();
    for file in files {
        let group = groups.entry(listed_under(file)).or_insert(Group { first: &file.path, count: 0, bytes: 0 });
        group.count += 1;
        group.bytes += file.bytes;
    }
    let mut lines = Vec::new();
    for (folder, Group { first, count, bytes }) in groups {
        let size = output::bytes(bytes);
        if count == 1 {
            lines.push(format!("{size:>10}  {}", first.display()));
        } else {
            lines.push(format!("{size:>10}  {}/ ({count} files)", folder.display()));
        }
    }
    lines
}

/// Indents a line that has no size to the column of the listing's paths.
fn indented(text: &str) -> String {
    format!("{:10}  {text}", "")
}

/// Whether the hosts read secrets that are not written in the project's files.
fn needs_secrets(packing: &Packing) -> bool {
    !packing.secret_variables.is_empty() || !packing.credential_files.is_empty()
}

/// Returns the lines that say which secrets a pack has, and which its receiver must supply.
fn secret_lines(packing: &Packing, includes_secrets: bool) -> Vec<String> {
    let mut lines = Vec::new();
    if !packing.literals.is_empty() {
        lines.push("It has the secrets that are written in the project's files:".into());
        lines.extend(packing.literals.iter().map(|literal| indented(literal)));
    }
    if !needs_secrets(packing) {
        return lines;
    }
    let heading = if includes_secrets {
        "It has these secrets of yours:"
    } else {
        "Its receiver must supply these, in the folder where the replay starts; --include-secrets packs them:"
    };
    lines.push(heading.into());
    for name in &packing.secret_variables {
        lines.push(indented(&format!("the variable {name}")));
    }
    for file in &packing.credential_files {
        lines.push(indented(&format!("the file {}", file.display())));
    }
    lines
}

/// Fails if the pack would contain files from the home folder that are not the project's.
fn refuse_private_files(packing: &Packing) -> Result<(), Failure> {
    let private = listing(packing.files.iter().filter(|file| file.is_private));
    if private.is_empty() {
        return Ok(());
    }
    Err(Failure::input(anyhow!(
        "the hosts read files in your home folder that are not the project's:\n{}\n\
         To pack these too, add --include-home; --list names each file",
        private.join("\n")
    )))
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
            refuse_private_files(&packing)?;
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
            self.print_written(&packing, &path, is_identical);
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
        output::notes(secret_lines(packing, self.include_secrets));
    }

    /// Prints what the archive at `path` contains. `is_identical` says whether its replay is the saved run exactly.
    fn print_written(&self, packing: &Packing, path: &Path, is_identical: bool) {
        let size = output::bytes(path.metadata().map_or(0, |metadata| metadata.len()));
        output::line(&format!("{} ({size}) has the failure, and:", output::strong(&path.to_string_lossy())));
        output::lines(listing(packing.files.iter()));
        for name in &packing.images {
            output::line(&indented(&format!("the image {name}")));
        }
        output::lines(secret_lines(packing, self.include_secrets));

        let supplied = if needs_secrets(packing) && !self.include_secrets { "with yours" } else { "alone" };
        let result = if is_identical { "is the very same run" } else { "fails in the same way, with another timing" };
        output::line(&format!("A replay from the pack {supplied} {result}."));
        next::print(&[next::command("Replay it", "replay", path, "")]);
    }
}
