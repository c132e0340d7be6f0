//! `rumormill ring trash`: lists, restores and removes the files that sync has deleted or replaced.

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};

use anyhow::{Context as _, anyhow};
use clap::{Args, Subcommand};
use rumormill_cli::{CommandResult, Exit, Failure, JsonArgs, output};
use rumormill_dht_protocol::sync::METADATA;
use serde_json::json;

use super::trash::{Trash, Trashed};

/// `rumormill ring trash`.
#[derive(Clone, Debug, Subcommand)]
pub(crate) enum TrashCommand {
    /// List the files in the trash, oldest first
    #[command(after_help = "Example:\n  rumormill ring trash list notes")]
    List(FolderArgs),
    /// Move files back into the folder, from where sync brings them to the other devices
    #[command(after_help = "\
Nothing is overwritten: if the path is taken, the file gets a name such as plan.restored.txt.

Examples:
  rumormill ring trash restore notes plan.txt
  rumormill ring trash restore notes . --at 2026-12-27T09-41")]
    Restore {
        #[command(flatten)]
        folder: FolderArgs,
        /// A file or a directory, relative to the folder
        #[arg(value_name = "PATH")]
        path: PathBuf,
        /// Only files whose time in the list begins like this [default: the newest version of each]
        #[arg(long, value_name = "TIME")]
        at: Option<String>,
    },
    /// Delete the files in the trash for good, to make room for changes that sync holds back
    #[command(after_help = "\
Examples:
  rumormill ring trash empty notes
  rumormill ring trash empty notes --at 2026-12")]
    Empty {
        #[command(flatten)]
        folder: FolderArgs,
        /// Only files whose time in the list begins like this [default: all]
        #[arg(long, value_name = "TIME")]
        at: Option<String>,
    },
}

#[derive(Args, Clone, Debug)]
pub(crate) struct FolderArgs {
    /// The synchronized folder
    #[arg(value_name = "FOLDER")]
    folder: PathBuf,
    #[command(flatten)]
    json: JsonArgs,
}

pub(crate) fn trash(command: &TrashCommand) -> CommandResult {
    let (TrashCommand::List(args)
    | TrashCommand::Restore { folder: args, .. }
    | TrashCommand::Empty { folder: args, .. }) = command;
    let root = args.folder.canonicalize().ok().filter(|root| root.join(METADATA).is_dir());
    let root =
        root.with_context(|| format!("{} is not a synchronized folder: it has no {METADATA}", args.folder.display()));
    let root = root.map_err(Failure::Input)?;
    let trash = Trash::new(&root);
    let files = trash.list().context("cannot read the trash").map_err(Failure::Run)?;
    let (path, at) = match command {
        TrashCommand::List(_) => return list(&files, args.json),
        TrashCommand::Empty { at, .. } => return empty(&trash, files, at.as_deref().unwrap_or_default(), args.json),
        TrashCommand::Restore { path, at, .. } => (path, at),
    };

    let wanted = path.strip_prefix(&root).unwrap_or(path).components().filter(|name| *name != Component::CurDir);
    let (wanted, at): (PathBuf, _) = (wanted.collect(), at.as_deref().unwrap_or_default());
    let matching = files.iter().filter(|file| file.path.starts_with(&wanted) && file.batch.starts_with(at));
    let newest: BTreeMap<&Path, &Trashed> = matching.map(|file| (file.path.as_path(), file)).collect();
    if newest.is_empty() {
        let (time, folder) = (if at.is_empty() { "" } else { " of that time" }, args.folder.display());
        return Err(Failure::Input(anyhow!(
            "the trash has no {path:?}{time}; `rumormill ring trash list {folder}` shows its paths and times"
        )));
    }
    let (mut restored, mut exit) = (Vec::new(), Exit::Success);
    for (path, file) in newest {
        match trash.restore(file) {
            Ok(to) if args.json.json => {
                restored.push(json!({ "path": path.to_string_lossy(), "to": to.to_string_lossy() }))
            }
            Ok(to) if to == path => output::line(&format!("restored {path:?}")),
            Ok(to) => output::line(&format!("restored {path:?} as {to:?}")),
            Err(error) => {
                output::error(&anyhow!(
                    "{path:?} stays in the trash: {error}; move away what is in the way of its path"
                ));
                exit = Exit::Failed;
            }
        }
    }
    if args.json.json {
        output::json(&json!({ "restored": restored }));
    }
    Ok(exit)
}

/// Deletes the files whose time begins with `at`, and lists them.
fn empty(trash: &Trash, mut files: Vec<Trashed>, at: &str, json: JsonArgs) -> CommandResult {
    files.retain(|file| file.batch.starts_with(at));
    for file in &files {
        trash
            .delete(file)
            .with_context(|| format!("cannot delete {:?} from the trash", file.path))
            .map_err(Failure::Run)?;
    }
    list(&files, json)
}

fn list(files: &[Trashed], json: JsonArgs) -> CommandResult {
    if json.json {
        let each =
            |file: &Trashed| json!({ "time": file.batch, "path": file.path.to_string_lossy(), "bytes": file.size });
        output::json(&json!({ "files": files.iter().map(each).collect::<Vec<_>>() }));
        return Ok(Exit::Success);
    }
    for Trashed { batch, path, size, .. } in files {
        output::line(&format!("{batch}  {:>8}  {path:?}", output::bytes(*size)));
    }
    let bytes = output::bytes(files.iter().map(|file| file.size).sum());
    output::line(&format!("{}, {bytes}", output::plural(files.len() as u64, "file")));
    Ok(Exit::Success)
}
