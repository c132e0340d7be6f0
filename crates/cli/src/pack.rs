//! `rumormill pack`: writes one archive that replays a failure on another machine.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use anyhow::anyhow;
use rumormill_experiment::Problem;
use rumormill_run::{PACKAGES, PackedFile, Packing, unpack};
use serde_json::json;

use super::search_report::next;
use super::{CommandResult, Context, Exit, Failure, JsonArgs, Run, output};

const ENDING: &str = "pack";

/// The commands that take a pack in place of a saved failure.
const READERS: [&str; 5] = ["run", "replay", "logs", "debug", "verify"];

/// Files outside the project are listed by their folders of this depth.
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
    path.extension().is_some_and(|ending| ending == ENDING)
}

fn pack_file(text: &str) -> Result<PathBuf, String> {
    Some(PathBuf::from(text)).filter(|path| is_pack(path)).ok_or_else(|| format!("name a file that ends in .{ENDING}"))
}

/// Puts the saved failure of a pack in its place, if the command reads one. Words after `--` are another program's.
pub(crate) fn unpack_arguments(command: &str, mut arguments: Vec<OsString>) -> Result<Vec<OsString>, Problem> {
    let own = arguments.iter_mut().take_while(|word| READERS.contains(&command) && *word != "--");
    for word in own.filter(|word| is_pack(word.as_ref()) && Path::new(word).is_file()) {
        *word = unpack(word.as_ref(), ".".as_ref())?.into();
    }
    Ok(arguments)
}

/// Returns a line for each file of the project, and for each folder of others.
fn listing<'a>(files: impl Iterator<Item = &'a PackedFile>) -> Vec<String> {
    let mut groups = BTreeMap::<PathBuf, (u64, u64, &Path)>::new();
    for file in files {
        let packages = file.path.components().position(|part| PACKAGES.iter().any(|name| part.as_os_str() == *name));
        let depth = if file.is_of_project { packages.map_or(usize::MAX, |place| place + 1) } else { GROUP_DEPTH };
        let (count, bytes, _) =
            groups.entry(file.path.components().take(depth).collect()).or_insert((0, 0, &file.path));
        *count += 1;
        *bytes += file.bytes;
    }
    let line = |(folder, (count, bytes, first)): (&PathBuf, &(u64, u64, &Path))| match count {
        1 => format!("{:>10}  {}", output::bytes(*bytes), first.display()),
        _ => format!("{:>10}  {}/ ({count} files)", output::bytes(*bytes), folder.display()),
    };
    groups.iter().map(line).collect()
}

/// Says which secrets a pack has, and which its receiver must supply.
fn secret_lines(packing: &Packing, includes_secrets: bool) -> Vec<String> {
    let mut lines = Vec::new();
    if !packing.literals.is_empty() {
        lines.push("It has the secrets that are written in the project's files:".into());
        lines.extend(packing.literals.iter().map(|literal| format!("{:10}  {literal}", "")));
    }
    if packing.secret_variables.is_empty() && packing.credential_files.is_empty() {
        return lines;
    }
    lines.push(if includes_secrets {
        "It has these secrets of yours:".into()
    } else {
        "Its receiver must supply these, in the folder where the replay starts; --include-secrets packs them:".into()
    });
    lines.extend(packing.secret_variables.iter().map(|name| format!("{:10}  the variable {name}", "")));
    lines.extend(packing.credential_files.iter().map(|name| format!("{:10}  the file {}", "", name.display())));
    lines
}

impl Run for PackArgs {
    fn run(self, context: &Context) -> CommandResult {
        let star = self.failure.with_extension("star");
        let file = if star.is_file() { &star } else { &self.failure }.to_string_lossy();
        // Opening a JSON file decides whether the experiment beside it may run.
        context.workbench()?.open(&self.failure.to_string_lossy())?;
        let workbench = context.workbench()?.open(&file)?;
        let packing = workbench.prepare_pack(&file, self.include_secrets)?;
        let mut document = json!({
            "files": packing.files,
            "images": packing.images,
            "literals": packing.literals,
            "secret_variables": packing.secret_variables,
            "credential_files": packing.credential_files,
            "includes_secrets": self.include_secrets,
        });
        if self.list {
            let paths = packing.files.iter().map(|file| file.path.display().to_string());
            let lines = paths.chain(packing.images.iter().map(|name| format!("the image {name}")));
            if self.json.json {
                output::json(&document);
            } else {
                lines.for_each(|line| output::line(&line));
                for line in secret_lines(&packing, self.include_secrets) {
                    output::note(&line);
                }
            }
            return Ok(Exit::Success);
        }
        let private = listing(packing.files.iter().filter(|file| file.is_private));
        if !private.is_empty() && !self.include_home {
            return Err(Failure::input(anyhow!(
                "the hosts read files in your home folder that are not the project's:\n{}\n\
                 To pack these too, add --include-home; --list names each file",
                private.join("\n")
            )));
        }
        let name = Path::new(self.failure.file_name().unwrap_or_default()).with_extension(ENDING);
        let path = self.output.unwrap_or(name);
        crate::destinations::refuse_if_same(&path.to_string_lossy(), &path, Path::new(&*file))?;
        let is_identical = workbench.write_pack(&packing, &path)?;
        if self.json.json {
            (document["file"], document["is_identical"]) = (json!(path), is_identical.into());
            output::json(&document);
            return Ok(Exit::Success);
        }
        let bytes = output::bytes(path.metadata().map_or(0, |file| file.len()));
        output::line(&format!("{} ({bytes}) has the failure, and:", output::strong(&path.to_string_lossy())));
        listing(packing.files.iter()).iter().for_each(|line| output::line(line));
        packing.images.iter().for_each(|name| output::line(&format!("{:10}  the image {name}", "")));
        let replay = if is_identical { "is the very same run" } else { "fails in the same way, with another timing" };
        for line in secret_lines(&packing, self.include_secrets) {
            output::line(&line);
        }
        let is_whole =
            self.include_secrets || packing.secret_variables.is_empty() && packing.credential_files.is_empty();
        output::line(&format!("A replay from the pack {} {replay}.", if is_whole { "alone" } else { "with yours" }));
        next::print(&[next::command("Replay it", "replay", &path, "")]);
        Ok(Exit::Success)
    }
}
