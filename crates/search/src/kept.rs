//! Saves a corpus in a folder for the next search. The file has [paths](Path) and no states, so a new build can use it
//! too.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path as FilePath, PathBuf};

use serde::{Deserialize, Serialize};

use crate::corpus::Path;

const FILE: &str = "corpus.json";
const FORMAT: u32 = 1;

/// The maximum number of runs that a folder keeps.
const PATHS_MAX: usize = 1000;

/// The latest time that a turn may have, in nanoseconds: about 146 years.
const TIME_MAX: u64 = 1 << 62;

/// The contents of the file.
#[derive(Serialize, Deserialize)]
struct Kept {
    format: u32,
    /// A run that has failed, if there is one, and then those that have reached the rarest values.
    runs: Vec<Path>,
}

/// Why a corpus cannot be loaded or saved.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum CorpusError {
    #[error("the corpus {} is a file; name a folder", .0.display())]
    NotAFolder(PathBuf),
    #[error("the corpus {} cannot be read: {error}; name a folder that you can read and write", file.display())]
    Read { file: PathBuf, error: io::Error },
    #[error("the corpus {} cannot be read: {error}", file.display())]
    Parse { file: PathBuf, error: ParseError },
    #[error("the corpus {} cannot be written: {error}", file.display())]
    Write { file: PathBuf, error: io::Error },
}

/// What is wrong with the text of a corpus.
#[derive(Debug, thiserror::Error)]
pub enum ParseError {
    #[error("{0}; delete it, or name another folder")]
    Json(#[from] serde_json::Error),
    #[error("it has format {0}, and this version reads {FORMAT}; upgrade Rumormill")]
    Format(u32),
    /// The runs are numbered from 1.
    #[error("the times of run {0} are out of order; delete it, or name another folder")]
    OutOfOrder(usize),
}

/// Checks that a search can go on from the corpus in this folder.
///
/// # Errors
/// When the folder cannot be created, or its corpus cannot be read.
pub fn check_corpus(folder: &FilePath) -> Result<(), CorpusError> {
    load(folder)?;
    Ok(())
}

/// Returns the runs in a folder, which is created if it does not exist.
pub(super) fn load(folder: &FilePath) -> Result<Vec<Path>, CorpusError> {
    let file = folder.join(FILE);
    match fs::create_dir_all(folder).and_then(|()| fs::read_to_string(&file)) {
        Ok(text) => parse(&text).map_err(|error| CorpusError::Parse { file, error }),
        Err(error) if error.kind() == ErrorKind::NotFound && folder.is_dir() => Ok(Vec::new()),
        Err(_) if folder.is_file() => Err(CorpusError::NotAFolder(folder.into())),
        Err(error) => Err(CorpusError::Read { file, error }),
    }
}

fn parse(text: &str) -> Result<Vec<Path>, ParseError> {
    #[derive(Deserialize)]
    struct Version {
        format: u32,
    }

    let text = text.trim_start_matches('\u{feff}');
    let Version { format } = serde_json::from_str(text)?;
    if format != FORMAT {
        return Err(ParseError::Format(format));
    }
    let Kept { mut runs, .. } = serde_json::from_str(text)?;
    runs.truncate(PATHS_MAX);
    for (index, run) in runs.iter().enumerate() {
        let times = run.turns.iter().map(|turn| turn.time);
        if !times.chain([TIME_MAX]).is_sorted() {
            return Err(ParseError::OutOfOrder(index + 1));
        }
    }
    Ok(runs)
}

/// Replaces the runs in a folder with the first distinct ones of `paths`. The file is replaced atomically, because
/// another search may be reading it.
pub(super) fn save<'a>(folder: &FilePath, paths: impl Iterator<Item = &'a Path>) -> Result<(), CorpusError> {
    let mut runs = Vec::new();
    let mut seen = BTreeSet::new();
    for path in paths {
        if runs.len() == PATHS_MAX {
            break;
        }
        // The seed of a turn is random, so that of the last turn identifies a branch.
        if seen.insert((path.seed, path.turns.last().map(|turn| turn.seed))) {
            runs.push(path.clone());
        }
    }
    let json = serde_json::to_string(&Kept { format: FORMAT, runs }).unwrap_or_default();
    // Each run gets its own line.
    let text = json.replace(r#"{"seed":"#, "\n{\"seed\":") + "\n";

    let file = folder.join(FILE);
    let unfinished = folder.join(format!("{FILE}.{}.part", std::process::id()));
    let saved = fs::write(&unfinished, text).and_then(|()| fs::rename(&unfinished, &file));
    saved.map_err(|error| CorpusError::Write { file, error })
}
