//! Completes the names of findings from the project's source, which the simulator does not read.
//!
//! A name identifies a file by its path in the project, and a line by its text. So the name is the same on each
//! machine, and does not change when other lines are edited.

use std::path::{Path, PathBuf};

use rumormill_core::facts::Place;
use rumormill_search::Cause;

/// The number of trailing path components that identify a file outside the project.
const PARTS_MAX: usize = 3;

/// The keywords that begin a function in Rust, Python, Go and JavaScript.
const FUNCTION_KEYWORDS: [&str; 4] = ["fn", "def", "func", "function"];

/// The source files of a project.
pub(super) struct Source {
    /// The absolute paths of the folders in which files are looked for.
    folders: Vec<PathBuf>,
}

/// The start of a source file, up to and including the line of a place.
struct Excerpt {
    /// The file's path in the project.
    file: String,
    lines: Vec<String>,
}

impl Source {
    /// Looks for files in the folder of the experiment's program, if it has one, and then in the working directory.
    pub(super) fn new(program_folder: Option<&Path>) -> Self {
        let mut folders = Vec::new();
        for folder in program_folder.into_iter().chain([Path::new(".")]) {
            if let Ok(absolute) = std::path::absolute(folder.join(".")) {
                folders.push(absolute);
            }
        }
        Self { folders }
    }

    /// Returns the causes with their final names. Causes that would share a name are numbered by their lines.
    pub(super) fn name_all(&self, found: Vec<Cause>) -> Vec<Cause> {
        // Causes can turn out to be the same, because shards may have had one file in different folders.
        let mut causes = Vec::new();
        for cause in found {
            self.locate(cause).add_to(&mut causes);
        }
        let unnumbered = causes.clone();
        for cause in &mut causes {
            let earlier = unnumbered.iter().filter(|other| other.name == cause.name && precedes(other, cause)).count();
            if earlier > 0 {
                cause.name += &format!("-{}", earlier + 1);
            }
        }
        causes
    }

    /// Returns the name that a cause has among those that [`Source::name_all`] has returned.
    pub(super) fn name_among(&self, named: &[Cause], cause: Cause) -> String {
        let cause = self.locate(cause);
        named.iter().find(|other| other.key() == cause.key()).unwrap_or(&cause).name()
    }

    /// Completes a cause's place from its source file. If that is not found, only shortens an absolute path.
    fn locate(&self, cause: Cause) -> Cause {
        let mut place = cause.place.clone();
        if let Some(excerpt) = self.find(&place) {
            place.file = excerpt.file;
            read_line(&mut place, &excerpt.lines);
        } else if place.file.starts_with('/') {
            let parts: Vec<&str> = place.file.split('/').filter(|part| !part.is_empty()).collect();
            place.file = parts[parts.len().saturating_sub(PARTS_MAX)..].join("/");
        }
        cause.at(place)
    }

    /// Finds the file of a place in the project.
    fn find(&self, place: &Place) -> Option<Excerpt> {
        let file = place.file.trim_start_matches("./");
        for folder in &self.folders {
            let excerpt = if file.starts_with('/') {
                // A host, a container or a compiler had the project in another folder. Try each tail of the path.
                file.match_indices('/').find_map(|(slash, _)| Excerpt::read(folder, &file[slash + 1..], place))
            } else {
                // Cargo's paths begin at the root of a workspace, which can be above the folder.
                folder.ancestors().find_map(|above| Excerpt::read(above, file, place))
            };
            if excerpt.is_some() {
                return excerpt;
            }
        }
        None
    }
}

impl Excerpt {
    /// Reads `file` in `folder`. Returns `None` unless it has the place's code in the place's line.
    fn read(folder: &Path, file: &str, place: &Place) -> Option<Self> {
        let path = folder.join(file);
        if !path.is_file() {
            return None;
        }
        let text = std::fs::read_to_string(path).ok()?;
        let lines: Vec<String> = text.lines().take(place.line as usize).map(String::from).collect();
        if lines.len() != place.line as usize || !lines.last()?.contains(&place.code) {
            return None;
        }
        Some(Self { file: file.into(), lines })
    }
}

/// Orders causes by their lines, and those of one line by their keys.
fn precedes(one: &Cause, other: &Cause) -> bool {
    (one.place.line, one.key()) < (other.place.line, other.key())
}

fn indent_of(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

/// Returns the name of the function that a line begins.
fn function_in(line: &str) -> Option<&str> {
    let is_comment = line.trim_start().starts_with(['/', '#']);
    if is_comment {
        return None;
    }
    let mut words =
        line.split(|letter: char| !letter.is_alphanumeric() && letter != '_').filter(|word| !word.is_empty());
    words.find(|word| FUNCTION_KEYWORDS.contains(word))?;
    words.next()
}

/// Completes a place from the last of these lines: adds its function and its code, makes its column independent of the
/// indentation, and tells it apart from equal lines in the same function.
fn read_line(place: &mut Place, lines: &[String]) {
    let Some((line, above)) = lines.split_last() else { return };
    let function_start =
        above.iter().rposition(|other| indent_of(other) < indent_of(line) && function_in(other).is_some());
    if place.function.is_empty()
        && let Some(start) = function_start
        && let Some(name) = function_in(&above[start])
    {
        place.function = name.into();
    }
    if place.code.is_empty() {
        place.code = line.trim().into();
    }
    place.column = place.column.saturating_sub(indent_of(line) as u32);
    let equal_lines = above[function_start.unwrap_or(0)..].iter().filter(|other| other.trim() == line.trim()).count();
    if equal_lines > 0 {
        place.detail += &format!(" after {equal_lines} like it");
    }
}

#[test]
fn a_panic_is_known_by_its_function_and_the_text_of_its_line() {
    fn name(source: &str, location: &str) -> String {
        let mut place = Place::at(location, "called `Option::unwrap()` on a `None` value");
        let lines = Vec::from_iter(source.lines().take(place.line as usize).map(String::from));
        read_line(&mut place, &lines);
        place.name()
    }
    let source = "fn load() {\n    a.unwrap();\n    b.unwrap();\n    a.unwrap();\n}";
    let names = ["db.rs:2:7", "db.rs:3:7", "db.rs:4:7"].map(|location| name(source, location));
    assert!(names[0].starts_with("db.rs:load#"), "{names:?}");
    assert_eq!(std::collections::BTreeSet::from_iter(&names).len(), 3);
    assert_eq!(name("use a;\nfn load() {\n    if c {\n        b.unwrap();", "db.rs:4:11"), names[1]);
}
