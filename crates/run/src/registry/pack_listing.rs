//! Says what a pack contains, so that the user can review it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use rumormill_experiment::Problem;
use rumormill_trace::formatting;

use super::packing::{PACKAGES, PackedFile, Packing};

/// How many components of its path decide the line on which a file outside the project is listed.
const GROUP_DEPTH: usize = 4;

impl Packing {
    /// Fails if the pack would contain files from the home folder that are not the project's.
    ///
    /// # Errors
    /// The list of those files.
    pub fn refuse_private_files(&self) -> Result<(), Problem> {
        let private = listing(self.files.iter().filter(|file| file.is_private));
        if private.is_empty() {
            return Ok(());
        }
        Err(Problem::new(format!(
            "the hosts read files in your home folder that are not the project's:\n{}\n\
             To pack these too, add --include-home; --list names each file",
            private.join("\n")
        )))
    }

    /// Returns the lines that say which secrets the pack has, and which its receiver must supply.
    #[must_use]
    pub fn secret_lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if !self.literals.is_empty() {
            lines.push("It has the secrets that are written in the project's files:".into());
            lines.extend(self.literals.iter().map(|literal| indented(literal)));
        }
        if !self.needs_secrets() {
            return lines;
        }
        let heading = if self.includes_secrets {
            "It has these secrets of yours:"
        } else {
            "Its receiver must supply these, in the folder where the replay starts; --include-secrets packs them:"
        };
        lines.push(heading.into());
        for name in &self.secret_variables {
            lines.push(indented(&format!("the variable {name}")));
        }
        for file in &self.credential_files {
            lines.push(indented(&format!("the file {}", file.display())));
        }
        lines
    }

    /// Describes the archive at `path`. `is_identical` says whether its replay is the saved run exactly.
    #[must_use]
    pub fn describe(&self, path: &Path, is_identical: bool) -> Vec<String> {
        let size = formatting::bytes(path.metadata().map_or(0, |metadata| metadata.len()));
        let mut lines = vec![format!("{} ({size}) has the failure, and:", path.display())];
        lines.extend(listing(self.files.iter()));
        for name in &self.images {
            lines.push(indented(&format!("the image {name}")));
        }
        lines.extend(self.secret_lines());

        let supplied = if self.needs_secrets() && !self.includes_secrets { "with yours" } else { "alone" };
        let result = if is_identical { "is the very same run" } else { "fails in the same way, with another timing" };
        lines.push(format!("A replay from the pack {supplied} {result}."));
        lines
    }

    /// Whether the hosts read secrets that are not written in the project's files.
    fn needs_secrets(&self) -> bool {
        !self.secret_variables.is_empty() || !self.credential_files.is_empty()
    }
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
        let size = formatting::bytes(bytes);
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
