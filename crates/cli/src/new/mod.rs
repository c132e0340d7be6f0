//! `rumormill new NAME`: generates a project with a test, and with a bug that an option turns on.

mod name;
mod source;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use rumormill_fs::temporary;

use crate::search_report::shell_word;
use crate::{CommandResult, Context, Exit, Failure, Run, output};
use source::Source;

/// Why a crate could not be created. Nothing was written.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum NewError {
    /// The name is invalid.
    #[error("{name:?} is not a valid project name: {why}; choose another, for example my-protocol")]
    Name {
        /// The requested name.
        name: String,
        /// The reason.
        why: String,
    },
    /// The crate's path already exists.
    #[error("{} already exists; choose another name, or remove it first", path.display())]
    Exists {
        /// The existing path.
        path: PathBuf,
    },
    /// The given folder is not a checkout of Rumormill.
    #[error("{} is not a checkout of Rumormill: it has no crates/rumormill/Cargo.toml", path.display())]
    Checkout {
        /// The given folder.
        path: PathBuf,
    },
    /// The source from which this program was installed is unknown.
    #[error("cannot determine where this program was installed from; pass --git URL or --path CHECKOUT")]
    UnknownSource,
    /// A file or folder could not be written.
    #[error("cannot write {}", path.display())]
    Write {
        /// Its path.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
}

/// The path and contents of each template file, for a crate named `gossip`. `tests/template` compiles them unmodified.
const TEMPLATE: [(&str, &str); 6] = [
    ("Cargo.toml", include_str!("template/Cargo.toml.in")),
    ("README.md", include_str!("template/README.md")),
    (".gitignore", include_str!("template/gitignore")),
    ("src/lib.rs", include_str!("template/src/lib.rs")),
    ("src/main.rs", include_str!("template/src/main.rs")),
    ("experiments/gossip.star", include_str!("template/experiments/gossip.star")),
];

const PYTHON_TEMPLATE: [(&str, &str); 5] = [
    ("README.md", include_str!("python/README.md")),
    (".gitignore", include_str!("python/gitignore")),
    ("protocol.py", include_str!("python/protocol.py")),
    ("test_protocol.py", include_str!("python/test_protocol.py")),
    ("experiments/gossip.star", include_str!("python/experiments/gossip.star")),
];

const SERVER_TEMPLATE: [(&str, &str); 5] = [
    ("README.md", include_str!("server/README.md")),
    (".gitignore", include_str!("server/gitignore")),
    ("client.py", include_str!("server/client.py")),
    ("server.py", include_str!("server/server.py")),
    ("experiments/gossip.star", include_str!("server/experiments/gossip.star")),
];

/// `tests/template-tokio` compiles these. Their library is `my_service`, because a workspace cannot have two of one
/// name.
const TOKIO_TEMPLATE: [(&str, &str); 7] = [
    ("Cargo.toml", include_str!("tokio/Cargo.toml.in")),
    ("README.md", include_str!("tokio/README.md")),
    (".gitignore", include_str!("tokio/gitignore")),
    ("src/client.rs", include_str!("tokio/src/client.rs")),
    ("src/lib.rs", include_str!("tokio/src/lib.rs")),
    ("src/main.rs", include_str!("tokio/src/main.rs")),
    ("tests/simulation.rs", include_str!("tokio/tests/simulation.rs")),
];

/// In this workspace, the test of the tokio template's bug expects its failure. A user runs it to see that failure.
const EXPECTS_FAILURE: &str = r#"#[should_panic = "value.json"]"#;
const SHOWS_FAILURE: &str = r#"#[ignore = "finds a bug: cargo test -- --ignored"]"#;

/// Creates a crate atomically, and returns its folder.
fn create_protocol(source: &Source, name: &str, parent: &Path) -> Result<PathBuf, NewError> {
    instantiate(&TEMPLATE, &source.to_string(), name, parent)
}

fn create_tokio_service(source: &Source, name: &str, parent: &Path) -> Result<PathBuf, NewError> {
    // The service depends on `rumormill-tokio`, whose folder in a checkout is beside that of `rumormill`.
    let dependency = match source {
        Source::Path(facade) => Source::Path(facade.with_file_name("tokio")).to_string(),
        other => other.to_string(),
    };
    instantiate(&TOKIO_TEMPLATE, &dependency, name, parent)
}

/// Replaces the placeholders in the path or the text of a template's file.
fn fill_in(text: &str, name: &str, dependency: &str) -> String {
    let text = text.replace("my_service::", "gossip::").replace(EXPECTS_FAILURE, SHOWS_FAILURE);
    // In a Rust path, the name of a crate has underscores in place of dashes.
    let rust_path = format!("{}::", name.replace('-', "_"));
    let parts: Vec<String> = text.split("gossip::").map(|part| part.replace("gossip", name)).collect();
    parts.join(&rust_path).replace("{{dependency}}", dependency)
}

/// Writes the files of `template` to the new folder `name` in `parent`, and returns that folder.
fn instantiate(template: &[(&str, &str)], dependency: &str, name: &str, parent: &Path) -> Result<PathBuf, NewError> {
    if let Some(why) = name::validation_error(name) {
        return Err(NewError::Name { name: name.into(), why });
    }
    let folder = parent.join(name);
    if folder.symlink_metadata().is_ok() {
        return Err(NewError::Exists { path: folder });
    }
    // Write to a sibling folder, so that the final rename is atomic.
    let staging = StagingDir(parent.join(format!(".{name}-{}", std::process::id())));
    let unwritable = |source| NewError::Write { path: folder.clone(), source };
    temporary::track(|| fs::create_dir_all(&staging.0).map(|()| &staging.0)).map_err(unwritable)?;
    for (path, text) in template {
        write(&staging.0.join(fill_in(path, name, dependency)), &fill_in(text, name, dependency))?;
    }
    temporary::publish(&staging.0, |staged| fs::rename(staged, &folder)).map_err(unwritable)?;
    Ok(folder)
}

/// Create a project that tests a server, a tokio service, or a Rust or Python protocol
#[derive(clap::Parser)]
#[command(after_help = "\
Each project has a bug to find, and its README explains the fix.

Examples:
  rumormill new my-db --server      an unmodified server
  rumormill new register --tokio    a tokio service
  rumormill new gossip              a protocol in Rust
  rumormill new gossip --python     a protocol in Python")]
pub(crate) struct NewArgs {
    /// The project's name, which is also the protocol's and the experiment's
    name: String,
    /// Write an experiment and a client, to point at a server of your own (Linux only)
    #[arg(long, conflicts_with_all = ["python", "tokio", "path", "git"])]
    server: bool,
    /// Write an ordinary tokio service, with a test that simulates it (Linux only)
    #[arg(long, conflicts_with = "python")]
    tokio: bool,
    /// Instead of a Rust crate, write the protocol in Python, with nothing to compile
    #[arg(long, conflicts_with_all = ["path", "git"])]
    python: bool,
    /// The folder in which to create the project
    #[arg(long = "in", value_name = "DIR", default_value = ".")]
    parent: PathBuf,
    /// Depend on this checkout of Rumormill [default: the source that this program was installed from]
    #[arg(long, value_name = "CHECKOUT")]
    path: Option<PathBuf>,
    /// Depend on Rumormill in this git repository
    #[arg(long, value_name = "URL", conflicts_with = "path")]
    git: Option<String>,
    /// The commit of --git [default: the head of the default branch]
    #[arg(long, value_name = "COMMIT", requires = "git")]
    rev: Option<String>,
}

impl Run for NewArgs {
    fn run(self, _: &Context) -> CommandResult {
        if self.server {
            let folder = instantiate(&SERVER_TEMPLATE, "", &self.name, &self.parent).map_err(Failure::input)?;
            print_next_steps(&folder, &SERVER_TEMPLATE, &self.name);
            return Ok(Exit::Success);
        }
        if self.python {
            let package = Source::of_this_program().ok().and_then(|source| source.python_package());
            let package = package.unwrap_or_else(|| "CHECKOUT/python".into());
            let folder = instantiate(&PYTHON_TEMPLATE, &package, &self.name, &self.parent).map_err(Failure::input)?;
            print_next_steps(&folder, &PYTHON_TEMPLATE, &self.name);
            return Ok(Exit::Success);
        }
        let source = match (self.git, &self.path) {
            (Some(url), _) => Source::Git { url, rev: self.rev },
            (None, Some(checkout)) => Source::checkout(checkout).map_err(Failure::input)?,
            (None, None) => Source::of_this_program().map_err(Failure::input)?,
        };
        let create = if self.tokio { create_tokio_service } else { create_protocol };
        let folder = create(&source, &self.name, &self.parent).map_err(Failure::input)?;
        print_next_steps(&folder, if self.tokio { &TOKIO_TEMPLATE } else { &TEMPLATE }, &self.name);
        if self.path.is_none() && matches!(source, Source::Path(_)) {
            output::note("it depends on the checkout that this program was built in; to share it, use --git URL");
        }
        Ok(Exit::Success)
    }
}

/// Prints the commands of the template's README that find the bug, and that pass with its fix.
fn print_next_steps(folder: &Path, template: &[(&str, &str)], name: &str) {
    output::line(&format!("wrote {}, with a bug to find; next:\n", folder.display()));
    output::line(&format!("    cd {}", shell_word(&folder.to_string_lossy())));
    let readme = template.iter().filter(|(path, _)| *path == "README.md").flat_map(|(_, text)| text.lines());
    for line in readme {
        // The comments are left out, because zsh would pass them on as arguments.
        if let Some((command, "fails" | "passes")) = line.split_once(" # ") {
            output::line(&format!("    {}", command.trim_end().replace("gossip", name)));
        }
    }
    output::line("\nThe first search finds the bug. The second has the fix, and passes. README.md explains both.");
}

fn write(path: &Path, text: &str) -> Result<(), NewError> {
    let unwritable = |source| NewError::Write { path: path.into(), source };
    if let Some(folder) = path.parent() {
        fs::create_dir_all(folder).map_err(unwritable)?;
    }
    fs::write(path, text).map_err(unwritable)
}

/// A staging folder, removed on drop.
struct StagingDir(PathBuf);

impl Drop for StagingDir {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0); // already gone after a successful rename
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn create(parent: &Path, name: &str) -> Result<PathBuf, NewError> {
        create_protocol(&Source::of_this_program()?, name, parent)
    }

    #[test]
    fn new_project_is_created_from_the_template_and_never_overwritten() {
        let parent = tempfile::tempdir().unwrap();
        let folder = create(parent.path(), "mine").unwrap();
        assert!(fs::read_to_string(folder.join("experiments/mine.star")).unwrap().contains("name = \"mine\""));
        let manifest = fs::read_to_string(folder.join("Cargo.toml")).unwrap();
        assert!(manifest.contains("crates/rumormill\", default-features = false }"), "{manifest}");
        for (path, _) in TEMPLATE {
            let text = fs::read_to_string(folder.join(path.replace("gossip", "mine"))).unwrap();
            assert!(!text.contains("{{") && !text.contains("gossip"), "{path} has an unfilled placeholder");
        }
        assert!(matches!(create(parent.path(), "mine"), Err(NewError::Exists { .. })));
        assert_eq!(fs::read_dir(parent.path()).unwrap().count(), 1, "the staging folder was left behind");
    }

    #[test]
    fn a_tokio_service_depends_on_the_crate_that_simulates_it() {
        let (parent, source) = (tempfile::tempdir().unwrap(), Source::Path("/srv/crates/rumormill".into()));
        let folder = create_tokio_service(&source, "our-store", parent.path()).unwrap();
        let text = |file| fs::read_to_string(folder.join(file)).unwrap();
        assert!(text("tests/simulation.rs").contains(SHOWS_FAILURE));
        assert!(text("Cargo.toml").contains("rumormill-tokio = { path = \"/srv/crates/tokio\" }"));
        assert!(
            text("tests/simulation.rs").contains("our_store::serve") && text("src/main.rs").contains("our_store::")
        );
    }

    #[test]
    fn failed_project_creation_leaves_no_files_behind() {
        let parent = tempfile::tempdir().unwrap();
        assert!(matches!(create(parent.path(), "no good"), Err(NewError::Name { .. })));
        assert!(matches!(Source::checkout(parent.path()), Err(NewError::Checkout { .. })));
        assert_eq!(fs::read_dir(parent.path()).unwrap().count(), 0);
        // A file in place of the parent folder makes the write fail even for root.
        let file = parent.path().join("file");
        fs::write(&file, "").unwrap();
        assert!(matches!(create(&file, "mine"), Err(NewError::Write { .. })));
    }
}
