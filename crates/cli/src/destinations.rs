//! Refuses, before a command starts, an output that would replace one of its inputs or another of its outputs.
//!
//! Outputs are known by the names of their arguments, so a system's commands need no code for this.

use std::fs::{self, File};
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use clap::{Arg, ArgMatches, Command};
use rumormill_experiment::{Experiment, Gallery, Problem, read_text};
use rumormill_trace::Finding;
use serde_json::Value;

use crate::Context;

/// The arguments that name an output in any command, and those that do in one.
const OUTPUTS: [&str; 6] = ["csv", "html", "junit", "output", "plot", "report"];
const OUTPUTS_OF: [(&str, &str); 3] = [("backup", "file"), ("restore", "dir"), ("lab", "token_file")];

/// The command whose output is a user's file of any kind, and whose other arguments are no paths.
const DOWNLOAD: &str = "get";

/// No output has these endings. Which of such files a program imports or includes cannot be told in advance.
const SOURCE_ENDINGS: [&str; 15] =
    ["star", "yaml", "yml", "env", "py", "rs", "toml", "js", "rb", "sh", "jar", "edn", "shard", "parquet", "tar"];

/// What commands read in the folder of a run or of a Slurm job, besides files with those endings.
const FILES_OF_FOLDERS: [&str; 3] = ["run.json", "explanation.json", "job.json"];

/// An argument that the user has given.
struct Given<'a> {
    argument: &'a Arg,
    path: PathBuf,
}

impl Given<'_> {
    fn is(&self, id: &str) -> bool {
        self.argument.get_id() == id
    }

    fn words(&self) -> String {
        match self.argument.get_long() {
            Some(long) => format!("--{long} {}", self.path.display()),
            None => self.path.display().to_string(),
        }
    }

    /// A bare word such as `flood` is the name of an experiment, even if a file has it too.
    fn may_be_path(&self) -> bool {
        let kinds = self.argument.get_value_names().unwrap_or_default();
        let takes_path = kinds.iter().any(|kind| ["FILE", "PATH", "DIR"].iter().any(|word| kind.contains(word)));
        takes_path || self.path.to_string_lossy().contains(['.', '/'])
    }
}

/// The arguments of a command line.
pub(crate) struct Destinations<'a> {
    command: &'a str,
    outputs: Vec<Given<'a>>,
    others: Vec<Given<'a>>,
}

impl<'a> Destinations<'a> {
    pub fn of(mut table: &'a Command, mut matches: &'a ArgMatches) -> Self {
        let mut all = Self { command: "lab", outputs: Vec::new(), others: Vec::new() };
        while let Some((name, inner)) = matches.subcommand()
            && let Some(command) = table.find_subcommand(name)
        {
            (all.command, table, matches) = (name, command, inner);
        }
        for argument in table.get_arguments() {
            let id = argument.get_id().as_str();
            let is_output = OUTPUTS.contains(&id) || OUTPUTS_OF.contains(&(all.command, id));
            let is_path = matches.try_get_one::<PathBuf>(id).is_ok();
            let list = if is_output && is_path { &mut all.outputs } else { &mut all.others };
            for value in matches.try_get_raw(id).ok().flatten().into_iter().flatten() {
                list.push(Given { argument, path: value.into() });
            }
        }
        all
    }

    pub fn is_empty(&self) -> bool {
        self.outputs.is_empty()
    }

    pub fn check(&self, context: &Context) -> Result<(), Problem> {
        for (index, output) in self.outputs.iter().enumerate() {
            if self.command == DOWNLOAD && is_folder_of_server(&output.path) {
                return Err(Problem::new(format!("{} is the folder of a server", output.words())).next(ADVICE));
            }
            // A device or a pipe is written through, and loses nothing.
            let Some(target) = target_of(&output.path) else { continue };
            for other in &self.outputs[..index] {
                if target_of(&other.path).as_ref() == Some(&target) || is_same_file(&other.path, &target) {
                    let what = format!("{} and {} name the same file", other.words(), output.words());
                    return Err(Problem::new(what).next("give each output a file of its own"));
                }
            }
            if target.is_file() {
                self.check_replacement(output, &target, context)?;
            }
        }
        Ok(())
    }

    fn check_replacement(&self, output: &Given<'_>, target: &Path, context: &Context) -> Result<(), Problem> {
        for other in &self.others {
            let is_read_first = other.is("previous") && output.is("report");
            if is_read_first || self.command == DOWNLOAD && other.argument.is_positional() {
                continue;
            }
            for input in files_named_by(other, context) {
                refuse_if_same(&output.words(), target, &input)?;
            }
        }
        if is_earlier_output(target) {
            return Ok(());
        }
        if target.ancestors().any(is_folder_of_server) {
            return Err(Problem::new(format!("{} would replace a file of a server", output.words())).next(ADVICE));
        }
        if self.command == DOWNLOAD {
            return Ok(());
        }
        let gallery = context.gallery.clone().with_folder(&context.folders.experiments);
        for other in &self.others {
            for input in files_of_experiment(other, &gallery, target) {
                refuse_if_same(&output.words(), target, &input)?;
            }
        }
        if is_source(&output.path) || is_source(target) {
            return Err(
                Problem::new(format!("{} would replace a program or an input file", output.words())).next(ADVICE)
            );
        }
        Ok(())
    }
}

const ADVICE: &str = "name another file for the output";

/// Fails if an output, which the user knows by these words, is this input.
pub(crate) fn refuse_if_same(words: &str, output: &Path, input: &Path) -> Result<(), Problem> {
    if !is_same_file(output, input) {
        return Ok(());
    }
    Err(Problem::new(format!("{words} would replace the input {}", input.display())).next(ADVICE))
}

fn is_same_file(one: &Path, other: &Path) -> bool {
    let identity = |path: &Path| path.metadata().ok().filter(fs::Metadata::is_file).map(|it| (it.dev(), it.ino()));
    identity(one).is_some_and(|one| Some(one) == identity(other))
}

/// Returns the one spelling of the file that writing to a path replaces or creates.
fn target_of(path: &Path) -> Option<PathBuf> {
    let path = rumormill_fs::replaceable(path).ok()??;
    Some(rumormill_fs::parent(&path).canonicalize().ok()?.join(path.file_name()?))
}

fn files_named_by(given: &Given<'_>, context: &Context) -> Vec<PathBuf> {
    let (path, name) = (&given.path, given.path.to_string_lossy());
    let mut files = Vec::new();
    if given.argument.is_positional()
        && let Ok(run) = context.folders.open(&name)
    {
        files.extend(FILES_OF_FOLDERS.map(|file| run.folder().join(file)));
    }
    if name == "-" {
        files.push("/dev/stdin".into());
    } else if given.argument.is_positional() && path.is_dir() {
        files.extend(FILES_OF_FOLDERS.map(|file| path.join(file)));
        if given.is("paths") {
            files.extend(crate::history::files::find(path).unwrap_or_default());
        }
    } else if given.may_be_path() {
        files.push(path.clone());
        // A saved failure is two files. An experiment that has been written by hand is one.
        if name.ends_with(".json") || Gallery::empty().find(&name).is_ok_and(|it| it.is_saved_run()) {
            files.extend(["star", "json"].map(|ending| path.with_extension(ending)));
        }
    }
    files
}

/// Returns what an experiment, a Compose file or a script mentions. Of copied and mounted folders, it has only `target`.
fn files_of_experiment(given: &Given<'_>, gallery: &Gallery, target: &Path) -> Vec<PathBuf> {
    if !given.argument.is_positional() && !given.is("file") {
        return Vec::new();
    }
    let name = given.path.to_string_lossy();
    let name = name.strip_suffix(".json").map_or(name.to_string(), |stem| format!("{stem}.star"));
    let Ok(experiment @ Experiment { path: Some(_), .. }) = &gallery.find(&name) else { return Vec::new() };
    let file = PathBuf::from(experiment.file());
    let mut texts = vec![experiment.source.to_string(), read_text(&file, 16).unwrap_or_default()];
    let mut folders = vec![rumormill_fs::parent(&file).to_path_buf()];
    let mut files = vec![file];
    if let Some(program) = experiment.program() {
        let mut copied = Vec::new();
        find_copied(&program.arguments.clone().into(), &mut copied);
        for folder in copied.iter().filter_map(|path| program.folder.join(path).canonicalize().ok()) {
            // Outputs lie in the experiment's own folder, which a service often mounts.
            if target.starts_with(&folder) && !program.folder.starts_with(&folder) {
                files.push(target.into());
            }
        }
        texts.push(program.command.join("\""));
        folders.push(program.folder);
    }
    for line in texts.iter().flat_map(|text| text.lines()).filter(|line| !line.trim_start().starts_with('#')) {
        let words = line.split(|it: char| it.is_whitespace() || "\"'[](){},:=".contains(it));
        for word in words.chain(line.split(['"', '\''])).filter(|word| word.contains(['.', '/'])) {
            files.extend(folders.iter().map(|folder| folder.join(word)));
        }
    }
    files
}

fn find_copied(arguments: &Value, paths: &mut Vec<String>) {
    for name in ["source", "copy_of"] {
        paths.extend(arguments[name].as_str().map(String::from));
    }
    let values = arguments.as_object().into_iter().flat_map(|fields| fields.values());
    for value in values.chain(arguments.as_array().into_iter().flatten()) {
        find_copied(value, paths);
    }
}

fn start_of(file: &Path) -> String {
    let mut start = Vec::new();
    _ = File::open(file).and_then(|file| file.take(256).read_to_end(&mut start));
    String::from_utf8_lossy(&start).into()
}

/// Whether a search, a sweep or a backup has written this. A service's command may well mention the same name.
fn is_earlier_output(file: &Path) -> bool {
    let start = start_of(file);
    let first_line = start.lines().next().unwrap_or_default();
    first_line.starts_with("<?xml") && start.contains("<testsuites")
        || first_line.split(',').skip(1).take(2).eq(["seed", "outcome"])
        || first_line.starts_with("rumormill ") && first_line.contains(" backup ")
        || first_line.starts_with("<!") && Finding::read_all(file).is_ok_and(|findings| findings.is_some())
}

fn is_source(file: &Path) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let has_ending = name.rsplit_once('.').is_some_and(|(_, ending)| SOURCE_ENDINGS.contains(&ending));
    let start = start_of(file);
    has_ending || name.starts_with(".env.") || start.starts_with("#!") || start.starts_with("\x7fELF")
}

fn is_folder_of_server(folder: &Path) -> bool {
    folder.join("cluster.json").is_file() || ["lock", "format"].iter().all(|name| folder.join(name).is_file())
}
