//! The ignore rules of a folder.

use std::ffi::OsStr;
use std::fs;
use std::io::ErrorKind;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use anyhow::Context as _;
use ignore::gitignore::{Gitignore, GitignoreBuilder};
use rumormill_dht_protocol::sync::conflict_original;

/// The patterns of the paths that are not synchronized, in the syntax of `.gitignore`.
const IGNORE_FILE: &[u8] = b".ringignore";

/// The rules of the ignore file and of its conflict copies. A path is ignored if any of these files excludes it.
#[derive(Default)]
pub(super) struct Rules(Vec<Gitignore>);

fn is_ignore_file(name: &[u8]) -> bool {
    name == IGNORE_FILE || conflict_original(name).is_some_and(|original| is_ignore_file(&original))
}

fn read_file(path: &Path) -> anyhow::Result<Gitignore> {
    let bytes = match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        bytes => bytes.with_context(|| format!("cannot read {}", path.display()))?,
    };
    let text = rumormill_table::decode(&bytes).with_context(|| format!("cannot read {}", path.display()))?;
    // A lone carriage return ends a line only in a file without line feeds. Elsewhere it is part of the pattern.
    let text = if text.contains('\n') { text } else { text.replace('\r', "\n") };
    let mut builder = GitignoreBuilder::new("");
    for (number, line) in (1..).zip(text.lines()) {
        builder.add_line(None, line).with_context(|| format!("{}, line {number}", path.display()))?;
    }
    Ok(builder.build()?)
}

impl Rules {
    pub fn read(folder: &Path) -> anyhow::Result<Self> {
        let entries: Vec<_> = fs::read_dir(folder)
            .and_then(Iterator::collect)
            .with_context(|| format!("cannot read {}", folder.display()))?;
        let files = entries.iter().filter(|entry| is_ignore_file(entry.file_name().as_bytes()));
        files.map(|file| read_file(&file.path())).collect::<Result<_, _>>().map(Self)
    }

    /// Whether a rule matches the path itself.
    pub fn matches(&self, path: &[u8], is_directory: bool) -> bool {
        self.0.iter().any(|rules| rules.matched(OsStr::from_bytes(path), is_directory).is_ignore())
    }

    /// Whether a rule matches the path or one of its ancestors.
    pub fn excludes(&self, path: &[u8], is_directory: bool) -> bool {
        let mut ancestors = (0..path.len()).filter(|end| path[*end] == b'/');
        !self.0.is_empty()
            && (self.matches(path, is_directory) || ancestors.any(|end| self.matches(&path[..end], true)))
    }
}
