//! Completes the names of findings from the project's source, which the simulator does not read.
//!
//! A file gets its path in the project, and a line is known by its text. So a name is the same on each machine, and
//! outlasts an edit of other lines.

use std::path::{Path, PathBuf};

use rumormill_core::facts::Place;
use rumormill_sim::search::Cause;

/// A file outside the project is known by so many of the last parts of its path.
const PARTS_MAX: usize = 3;

/// The folders in which a project's source is looked for.
pub(super) struct Source(Vec<PathBuf>);

impl Source {
    /// `folder` is that of the experiment's program.
    pub(super) fn new(folder: Option<&Path>) -> Self {
        let folders = folder.into_iter().chain([Path::new(".")]);
        Self(folders.filter_map(|folder| std::path::absolute(folder.join(".")).ok()).collect())
    }

    /// Returns the causes with their final names, no two of which are equal.
    pub(super) fn name_all(&self, found: Vec<Cause>) -> Vec<Cause> {
        // The shards of a search can have had one file in different folders.
        let mut causes = Vec::new();
        found.into_iter().for_each(|cause| self.locate(cause).add_to(&mut causes));
        let plain = causes.clone();
        let position = |cause: &Cause| (cause.place.line, cause.key());
        for cause in &mut causes {
            let earlier = plain.iter().filter(|it| it.name == cause.name && position(it) < position(cause)).count();
            if earlier > 0 {
                cause.name += &format!("-{}", earlier + 1);
            }
        }
        causes
    }

    /// Returns the name that a cause has among those that [`Source::name_all`] has returned.
    pub(super) fn name_among(&self, named: &[Cause], cause: Cause) -> String {
        let cause = self.locate(cause);
        named.iter().find(|it| it.key() == cause.key()).unwrap_or(&cause).name()
    }

    fn locate(&self, cause: Cause) -> Cause {
        let mut place = cause.place.clone();
        if let Some((file, text)) = self.find(&place) {
            place.file = file;
            read_line(&mut place, &text);
        } else if place.file.starts_with('/') {
            let parts = Vec::from_iter(place.file.split('/').filter(|part| !part.is_empty()));
            place.file = parts[parts.len().saturating_sub(PARTS_MAX)..].join("/");
        }
        cause.at(place)
    }

    /// Returns the path of a place's file in the project, and its text up to the end of the place's line.
    fn find(&self, place: &Place) -> Option<(String, Vec<String>)> {
        let file = place.file.trim_start_matches("./");
        let mut candidates = Vec::new();
        for folder in &self.0 {
            if file.starts_with('/') {
                // A host, a container or a compiler has had the project in another folder.
                candidates.extend(file.match_indices('/').map(|(slash, _)| (&**folder, &file[slash + 1..])));
            } else {
                // Cargo's paths begin at the root of a workspace.
                candidates.extend(folder.ancestors().map(|above| (above, file)));
            }
        }
        for (folder, file) in candidates {
            let path = folder.join(file);
            let text = if path.is_file() { std::fs::read_to_string(path).unwrap_or_default() } else { continue };
            let lines = Vec::from_iter(text.lines().take(place.line as usize).map(String::from));
            if lines.len() == place.line as usize && lines.last().is_some_and(|line| line.contains(&place.code)) {
                return Some((file.into(), lines));
            }
        }
        None
    }
}

fn indent_of(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

/// Returns the name of the function that a line of Rust, Python, Go or JavaScript begins.
fn function_in(line: &str) -> Option<&str> {
    let mut words = line.split(|it: char| !it.is_alphanumeric() && it != '_').filter(|word| !word.is_empty());
    words.find(|word| ["fn", "def", "func", "function"].contains(word))?;
    words.next().filter(|_| !line.trim_start().starts_with(['/', '#']))
}

/// Adds what the source says about the last of these lines.
fn read_line(place: &mut Place, lines: &[String]) {
    let Some((line, above)) = lines.split_last() else { return };
    let begins_function = |other: &String| indent_of(other) < indent_of(line) && function_in(other).is_some();
    let start = above.iter().rposition(begins_function);
    if place.function.is_empty() {
        place.function = start.and_then(|start| function_in(&above[start])).unwrap_or_default().into();
    }
    if place.code.is_empty() {
        place.code = line.trim().into();
    }
    place.column = place.column.saturating_sub(indent_of(line) as u32);
    let twins = above[start.unwrap_or(0)..].iter().filter(|other| other.trim() == line.trim()).count();
    if twins > 0 {
        place.detail += &format!(" after {twins} like it");
    }
}

#[test]
fn a_panic_is_known_by_its_function_and_the_text_of_its_line() {
    let name = |source: &str, location: &str| {
        let mut place = Place::at(location, "called `Option::unwrap()` on a `None` value");
        let lines = Vec::from_iter(source.lines().take(place.line as usize).map(String::from));
        read_line(&mut place, &lines);
        place.name()
    };
    let source = "fn load() {\n    a.unwrap();\n    b.unwrap();\n    a.unwrap();\n}";
    let names = ["db.rs:2:7", "db.rs:3:7", "db.rs:4:7"].map(|location| name(source, location));
    assert!(names[0].starts_with("db.rs:load#"), "{names:?}");
    assert_eq!(std::collections::BTreeSet::from_iter(&names).len(), 3);
    assert_eq!(name("use a;\nfn load() {\n    if c {\n        b.unwrap();", "db.rs:4:11"), names[1]);
}
