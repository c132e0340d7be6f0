//! A folder with a Compose file or an experiment, its images, and a cache of its own.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use super::{CommandOutput, finish, folder, root, rumormill};

/// What each script of a project can call.
const SHELL_FUNCTIONS: &str = r#"
report() { echo "$1" >>"$ANTITHESIS_OUTPUT_DIR/sdk.jsonl"; }
setup_complete() { report '{"antithesis_setup": {"status": "complete"}}'; }
assertion() { report '{"antithesis_assert": {"message": "'"$1"'", "assert_type": "'$2'", "must_hit": '$3', "hit": '$4', "condition": '$5'}}'; }
always() { message=$1; shift; if "$@"; then holds=true; else holds=false; fi; assertion "$message" always true true $holds; }
"#;

pub struct Project(tempfile::TempDir);

impl Project {
    pub fn empty() -> Self {
        Self(folder())
    }

    /// Has the image `sh:1`, with a shell, `sleep` and these installed programs.
    pub fn with_shell(programs: &[&str]) -> Self {
        let project = Self::empty();
        let options = ["sh", "sleep"].iter().chain(programs).map(|name| format!("--program {name} "));
        project.pack("sh", &options.collect::<String>());
        project
    }

    pub fn path(&self) -> &Path {
        self.0.path()
    }

    /// Runs a line of shell in the folder.
    pub fn shell(&self, line: &str) {
        let mut command = Command::new("sh");
        command.args(["-ec", line]).current_dir(self.path());
        command.env("EXAMPLES", root().join("examples/compose")).env("PYTHONDONTWRITEBYTECODE", "1");
        let output = command.output().unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
    }

    /// Makes the image `NAME:1`.
    pub fn pack(&self, name: &str, options: &str) {
        self.shell(&format!(
            "mkdir -p images; python3 \"$EXAMPLES/pack.py\" images/{name}.tar --tag {name}:1 {options}"
        ));
    }

    pub fn write(&self, path: &str, text: &str) {
        let path = self.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    pub fn read(&self, path: &str) -> String {
        fs::read_to_string(self.path().join(path)).unwrap()
    }

    pub fn script(&self, path: &str, body: &str) {
        self.write(path, &format!("#!/bin/sh{SHELL_FUNCTIONS}{body}\n"));
        fs::set_permissions(self.path().join(path), fs::Permissions::from_mode(0o755)).unwrap();
    }

    /// Writes `t.star`, with the arguments of `servers` and further ones of `experiment`.
    pub fn experiment(&self, servers: &str, rest: &str) {
        self.write("t.star", &format!("experiment(title = 't', protocol = servers({servers}), {rest})"));
    }

    pub fn command(&self) -> Command {
        let mut command = rumormill(self.path());
        command.env("RUMORMILL_CACHE", self.path().join("cache"));
        command
    }

    pub fn run(&self, words: &str) -> CommandOutput {
        finish(self.command().args(shlex::split(words).unwrap()).spawn().unwrap())
    }

    /// Returns what the hosts print in a run of a file, each line after its host's name.
    pub fn log(&self, file: &str) -> Vec<String> {
        let output = self.run(&format!("logs {file}")).expect(0).out;
        let lines = output.lines().filter_map(|line| line.split_once(" | "));
        lines.map(|(head, text)| format!("{}: {text}", head.split_whitespace().last().unwrap())).collect()
    }
}
