//! Refuses, before a command starts, an output that would replace one of its inputs or another of its outputs.
//!
//! Outputs are known by the names of their arguments, so a system's commands need no code for this.

use std::fs::File;
use std::io::Read;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use clap::{Arg, ArgMatches, Command};
use rumormill_experiment::{Experiment, Gallery, Problem, read_text};
use rumormill_trace::Finding;
use serde_json::Value;

use crate::Context;

/// The arguments that name an output in every command that has them.
const OUTPUTS: [&str; 6] = ["csv", "html", "junit", "output", "plot", "report"];

/// The arguments that name an output in one command only, each after that command's name.
const OUTPUTS_OF: [(&str, &str); 3] = [("backup", "file"), ("restore", "dir"), ("lab", "token_file")];

/// The command that downloads a user's file. Its output may be of any kind, and its positional arguments are keys.
const DOWNLOAD: &str = "get";

/// The extensions of programs and inputs, which no output may replace. Which of these files a program imports or
/// includes cannot be told in advance.
const SOURCE_ENDINGS: [&str; 15] =
    ["star", "yaml", "yml", "env", "py", "rs", "toml", "js", "rb", "sh", "jar", "edn", "shard", "parquet", "tar"];

/// The files that commands read in the folder of a run or of a Slurm job, besides those with [`SOURCE_ENDINGS`].
const FILES_OF_FOLDERS: [&str; 3] = ["run.json", "explanation.json", "job.json"];

const ADVICE: &str = "name another file for the output";

/// One value of an argument on the command line, read as a path.
struct Given<'a> {
    argument: &'a Arg,
    path: PathBuf,
}

impl Given<'_> {
    fn is(&self, id: &str) -> bool {
        self.argument.get_id() == id
    }

    /// Formats the argument as the user has typed it.
    fn as_typed(&self) -> String {
        match self.argument.get_long() {
            Some(long) => format!("--{long} {}", self.path.display()),
            None => self.path.display().to_string(),
        }
    }

    /// Whether the value can name a file. A bare word such as `flood` names an experiment, even if such a file exists.
    fn may_be_path(&self) -> bool {
        let kinds = self.argument.get_value_names().unwrap_or_default();
        let takes_path = kinds.iter().any(|kind| ["FILE", "PATH", "DIR"].iter().any(|word| kind.contains(word)));
        takes_path || self.path.to_string_lossy().contains(['.', '/'])
    }
}

/// The values on a command line, divided into outputs and possible inputs.
pub(crate) struct Destinations<'a> {
    /// The name of the innermost subcommand.
    command: &'a str,
    outputs: Vec<Given<'a>>,
    others: Vec<Given<'a>>,
}

impl<'a> Destinations<'a> {
    /// Collects the values of the innermost subcommand's arguments.
    pub(crate) fn of(mut parser: &'a Command, mut matches: &'a ArgMatches) -> Self {
        let mut command = "lab";
        while let Some((name, inner_matches)) = matches.subcommand()
            && let Some(inner_parser) = parser.find_subcommand(name)
        {
            command = name;
            parser = inner_parser;
            matches = inner_matches;
        }
        let mut outputs = Vec::new();
        let mut others = Vec::new();
        for argument in parser.get_arguments() {
            let id = argument.get_id().as_str();
            let Ok(Some(values)) = matches.try_get_raw(id) else { continue };
            let is_output = OUTPUTS.contains(&id) || OUTPUTS_OF.contains(&(command, id));
            let is_path = matches.try_get_one::<PathBuf>(id).is_ok();
            let list = if is_output && is_path { &mut outputs } else { &mut others };
            list.extend(values.map(|value| Given { argument, path: value.into() }));
        }
        Self { command, outputs, others }
    }

    /// Whether the command line names no output.
    pub(crate) fn is_empty(&self) -> bool {
        self.outputs.is_empty()
    }

    /// Fails if writing the outputs would destroy an input, another output, or a server's data.
    pub(crate) fn check(&self, context: &Context) -> Result<(), Problem> {
        for (index, output) in self.outputs.iter().enumerate() {
            if self.command == DOWNLOAD && is_folder_of_server(&output.path) {
                return Err(Problem::new(format!("{} is the folder of a server", output.as_typed())).next(ADVICE));
            }
            // A device or a pipe is written through, and loses nothing.
            let Some(target) = target_of(&output.path) else { continue };
            for other in &self.outputs[..index] {
                if target_of(&other.path).as_ref() == Some(&target) || is_same_file(&other.path, &target) {
                    let what = format!("{} and {} name the same file", other.as_typed(), output.as_typed());
                    return Err(Problem::new(what).next("give each output a file of its own"));
                }
            }
            if target.is_file() {
                self.check_replacement(output, &target, context)?;
            }
        }
        Ok(())
    }

    /// Fails unless `output` may replace `target`, the existing file that it resolves to.
    fn check_replacement(&self, output: &Given<'_>, target: &Path, context: &Context) -> Result<(), Problem> {
        for other in &self.others {
            // The last report is read before the search, so the new one may replace it.
            let is_read_first = other.is("previous") && output.is("report");
            let is_key = self.command == DOWNLOAD && other.argument.is_positional();
            if is_read_first || is_key {
                continue;
            }
            for input in files_named_by(other, context) {
                refuse_if_same(&output.as_typed(), target, &input)?;
            }
        }
        if is_earlier_output(target) {
            return Ok(());
        }
        if target.ancestors().any(is_folder_of_server) {
            return Err(Problem::new(format!("{} would replace a file of a server", output.as_typed())).next(ADVICE));
        }
        if self.command == DOWNLOAD {
            return Ok(());
        }
        let gallery = context.lab.gallery.clone().with_folder(&context.folders.experiments);
        for other in &self.others {
            for input in files_of_experiment(other, &gallery, target) {
                refuse_if_same(&output.as_typed(), target, &input)?;
            }
        }
        if is_source(&output.path) || is_source(target) {
            return Err(
                Problem::new(format!("{} would replace a program or an input file", output.as_typed())).next(ADVICE)
            );
        }
        Ok(())
    }
}

/// Fails if `output` and `input` are the same file. `words` is how the error refers to the output.
pub(crate) fn refuse_if_same(words: &str, output: &Path, input: &Path) -> Result<(), Problem> {
    if !is_same_file(output, input) {
        return Ok(());
    }
    Err(Problem::new(format!("{words} would replace the input {}", input.display())).next(ADVICE))
}

/// Whether both paths lead to one existing regular file, through links of either kind.
fn is_same_file(one: &Path, other: &Path) -> bool {
    let (Ok(one), Ok(other)) = (one.metadata(), other.metadata()) else { return false };
    one.is_file() && one.dev() == other.dev() && one.ino() == other.ino()
}

/// Returns the canonical path of the file that writing to `path` replaces or creates, or `None` for a device or a pipe.
fn target_of(path: &Path) -> Option<PathBuf> {
    let path = rumormill_fs::replaceable(path).ok()??;
    Some(rumormill_fs::parent(&path).canonicalize().ok()?.join(path.file_name()?))
}

/// Returns the files that a command may read because of this value.
fn files_named_by(given: &Given<'_>, context: &Context) -> Vec<PathBuf> {
    let path = &given.path;
    let name = path.to_string_lossy();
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
        // A saved failure consists of both files, whereas a hand-written experiment has no JSON file.
        if name.ends_with(".json") || Gallery::empty().find(&name).is_ok_and(|experiment| experiment.is_saved_run()) {
            files.extend(["star", "json"].map(|ending| path.with_extension(ending)));
        }
    }
    files
}

/// Returns the files that the experiment, Compose file or script `given` may read: itself, the paths that it mentions,
/// and `target` if that is in a folder that it copies or mounts.
fn files_of_experiment(given: &Given<'_>, gallery: &Gallery, target: &Path) -> Vec<PathBuf> {
    if !given.argument.is_positional() && !given.is("file") {
        return Vec::new();
    }
    let name = given.path.to_string_lossy();
    let name = match name.strip_suffix(".json") {
        Some(stem) => format!("{stem}.star"),
        None => name.to_string(),
    };
    let Ok(experiment @ Experiment { path: Some(_), .. }) = &gallery.find(&name) else { return Vec::new() };
    let file = PathBuf::from(experiment.file());
    let mut texts = vec![experiment.source.to_string(), read_text(&file, 16).unwrap_or_default()];
    let mut folders = vec![rumormill_fs::parent(&file).to_path_buf()];
    let mut files = vec![file];
    if let Some(program) = experiment.program() {
        if is_copied(target, &program.arguments.clone().into(), &program.folder) {
            files.push(target.into());
        }
        // The quotation marks make each word of the command a quoted string for `mentioned_paths`.
        texts.push(program.command.join("\""));
        folders.push(program.folder);
    }
    for text in &texts {
        for path in mentioned_paths(text) {
            files.extend(folders.iter().map(|folder| folder.join(path)));
        }
    }
    files
}

/// Returns the words and quoted strings of a text that look like paths, except in comment lines.
fn mentioned_paths(text: &str) -> Vec<&str> {
    let mut paths = Vec::new();
    for line in text.lines() {
        if line.trim_start().starts_with('#') {
            continue;
        }
        let words = line.split(|letter: char| letter.is_whitespace() || "\"'[](){},:=".contains(letter));
        let quoted = line.split(['"', '\'']);
        paths.extend(words.chain(quoted).filter(|word| word.contains(['.', '/'])));
    }
    paths
}

/// Whether `target` is in a folder that the `arguments` of a program in `program_folder` copy or mount into a host.
fn is_copied(target: &Path, arguments: &Value, program_folder: &Path) -> bool {
    let mut paths = Vec::new();
    find_copied(arguments, &mut paths);
    for path in paths {
        let Ok(folder) = program_folder.join(path).canonicalize() else { continue };
        // The experiment's own folder is exempt: outputs usually go there, and a service often mounts it.
        if target.starts_with(&folder) && !program_folder.starts_with(&folder) {
            return true;
        }
    }
    false
}

/// Adds the values of all `source` and `copy_of` fields in `arguments`, at any depth, to `paths`.
fn find_copied<'a>(arguments: &'a Value, paths: &mut Vec<&'a str>) {
    match arguments {
        Value::Object(fields) => {
            paths.extend(arguments["source"].as_str());
            paths.extend(arguments["copy_of"].as_str());
            for value in fields.values() {
                find_copied(value, paths);
            }
        }
        Value::Array(values) => {
            for value in values {
                find_copied(value, paths);
            }
        }
        _ => {}
    }
}

/// Returns the first bytes of a file as text, or nothing if it cannot be read.
fn start_of(file: &Path) -> String {
    let mut start = Vec::new();
    _ = File::open(file).and_then(|file| file.take(256).read_to_end(&mut start));
    String::from_utf8_lossy(&start).into()
}

/// Whether a search, a sweep or a backup has written `file`. Such a file may be replaced even if an experiment mentions
/// its name.
fn is_earlier_output(file: &Path) -> bool {
    let start = start_of(file);
    let first_line = start.lines().next().unwrap_or_default();
    let is_junit = first_line.starts_with("<?xml") && start.contains("<testsuites");
    let is_sweep = first_line.split(',').skip(1).take(2).eq(["seed", "outcome"]);
    let is_backup = first_line.starts_with("rumormill ") && first_line.contains(" backup ");
    if is_junit || is_sweep || is_backup {
        return true;
    }
    first_line.starts_with("<!") && matches!(Finding::read_all(file), Ok(Some(_)))
}

/// Whether a file is a program or an input, judging by its name and its first bytes.
fn is_source(file: &Path) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let has_ending = name.rsplit_once('.').is_some_and(|(_, ending)| SOURCE_ENDINGS.contains(&ending));
    let start = start_of(file);
    has_ending || name.starts_with(".env.") || start.starts_with("#!") || start.starts_with("\x7fELF")
}

/// Whether a folder holds the data of one of the systems' servers.
fn is_folder_of_server(folder: &Path) -> bool {
    folder.join("cluster.json").is_file() || ["lock", "format"].iter().all(|name| folder.join(name).is_file())
}
