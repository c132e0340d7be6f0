//! Hosts that run an installed program, such as a database, instead of the test's own code.

use std::env;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::{Cluster, Result};

impl Cluster {
    /// Adds a host that runs an unmodified program, again after each crash. Returns its number.
    ///
    /// The first word is a program on `PATH`, or a path from the test's folder. The program starts in the host's own
    /// empty folder, so its arguments must name real files by absolute paths. Other hosts do not wait for it to listen.
    /// [`Cluster::args`], [`Cluster::env`] and [`Cluster::restart`] apply to it.
    ///
    /// ```no_run
    /// # fn cluster(cluster: &mut rumormill_tokio::Cluster) {
    /// cluster.command("redis", ["redis-server", "--protected-mode", "no"]);
    /// # }
    /// ```
    ///
    /// # Panics
    /// When the name is invalid or taken, or the first word is no executable file.
    #[track_caller]
    pub fn command(&mut self, name: &str, words: impl IntoIterator<Item = impl Into<String>>) -> u32 {
        let words: Vec<String> = words.into_iter().map(Into::into).collect();
        let Some(program) = words.first() else { panic!("the command of {name} is empty; name a program") };
        // A missing program is a mistake in the test, which a search must not shrink and save as a bug.
        let Some(file) = find_executable(program) else {
            panic!(
                "{name} cannot start, because {program:?} is no executable file; install it or correct its path, \
                 and pass each argument as a word of its own"
            )
        };
        let host = self.process(name, move || execute(&file));
        self.args(host, words);
        host
    }
}

/// Finds a program as a shell does. Links stay unresolved, since a program such as Redis acts on its own name.
fn find_executable(program: &str) -> Option<PathBuf> {
    let folders = if program.contains('/') { ".".into() } else { env::var_os("PATH")? };
    let is_executable = |file: &PathBuf| {
        file.metadata().is_ok_and(|metadata| metadata.is_file() && metadata.permissions().mode() & 0o111 != 0)
    };
    let file = env::split_paths(&folders).map(|folder| folder.join(program)).find(is_executable)?;
    std::path::absolute(file).ok()
}

/// Replaces the host's process, so that the program itself gets the signals and decides the exit code.
fn execute(file: &Path) -> Result {
    // The first two are the names of the host and of the program.
    let arguments = env::args_os().skip(2);
    let error = Command::new(file).args(arguments).exec();
    Err(format!("cannot execute {}: {error}", file.display()).into())
}
