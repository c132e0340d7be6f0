//! A failure travels: to another folder, and as a pack to a machine without its programs.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use crate::fixes::{run_printed_commands, screen_of};
use crate::real_servers::path_with;
use crate::support::project::Project;
use crate::support::{CommandOutput, finish, root};

fn run_with(project: &Project, variables: &[(&str, &str)], words: &str) -> CommandOutput {
    finish(project.command().envs(variables.iter().copied()).args(words.split(' ')).spawn().unwrap())
}

/// Has a host that prints where it and a tool from `PATH` lie, and fails.
fn with_tool(project: &Project) {
    project.script(
        "a.sh",
        "echo \"$0 $PATH $(cat $(dirname $(command -v tool))/../lib/note)\"; always 'the tool works' tool; sleep 9",
    );
    project.experiment("[host('a', ['./a.sh'])]", "faults = [at('0s', nemesis('1s', kinds = ['pause']))]");
}

/// Installs that tool in a folder, and returns a `PATH` with it.
fn install_tool(home: &Project, folder: &str) -> String {
    home.script(&format!("{folder}/bin/tool"), "exit 1");
    home.write(&format!("{folder}/lib/note"), "beside the tool");
    format!("{}/{folder}/bin:/usr/bin:/bin", home.path().display())
}

#[test]
fn a_failure_has_the_same_run_in_another_folder_with_another_path() {
    let (project, home) = (Project::empty(), Project::empty());
    with_tool(&project);
    let [first, second] = ["mine", "a/colleague/has/a/longer/one"].map(|folder| install_tool(&home, folder));
    let file =
        run_with(&project, &[("PATH", &first)], "explore t.star --json").expect(1).json()["failure"]["file"].take();
    let replay = format!("run {} --no-record --json", file.as_str().unwrap());
    let digest = run_with(&project, &[("PATH", &first)], &replay).expect(1).json()["digest"].take();
    let logs = run_with(&project, &[("PATH", &first)], &format!("logs {}", file.as_str().unwrap()));
    logs.expect(0).expect_stdout(&["beside the tool"]);

    home.shell(&format!("rm -r mine; mkdir -p far/away; mv {}/* far/away", project.path().display()));
    let moved = replay.replace("run ", "run far/away/");
    assert_eq!(run_with(&home, &[("PATH", &second)], &moved).expect(1).json()["digest"], digest);
}

#[test]
fn a_pack_asks_before_it_takes_private_files() {
    let (project, home) = (Project::empty(), Project::empty());
    with_tool(&project);
    let path = install_tool(&home, "tools");
    let variables = [("PATH", &*path), ("HOME", home.path().to_str().unwrap())];
    let file = run_with(&project, &variables, "explore t.star --json").expect(1).json()["failure"]["file"].take();
    let pack = |options: &str| run_with(&project, &variables, &format!("pack {} {options}", file.as_str().unwrap()));
    pack("-o t.pack").expect(2).expect_stderr(&["tools/", "--include-home"]);
    assert!(!project.path().join("t.pack").exists());
    pack("-o t.pack --include-home").expect(0).expect_stdout(&["tools/", "a.sh", "the very same run"]);

    let other = Project::empty();
    other.shell(&format!("mv {}/t.pack .; rm -r {}/*", project.path().display(), home.path().display()));
    run_with(&other, &[("PATH", "/nowhere")], "run t.pack --no-record").expect(1).expect_stdout(&["the tool works"]);
    other.shell("head -c 5000 t.pack >short.pack");
    other.run("run short.pack").expect(2).expect_stderr(&["short.pack"]);
}

/// The second user namespace gives up the rights of the first.
const BARE_ROOT: &str = r#"
mkdir proc dev tmp old; touch rumormill; cp "$2" failure.pack
tools="/bin/sh /usr/bin/umount /usr/bin/unshare"
cp --parents -L $tools $(ldd "$1" $tools | grep -o '\s/[^ ]*' | sort -u) .
mount --bind . .; cd "$PWD"; mount --rbind /proc proc; mount --rbind /dev dev; mount --bind "$1" rumormill
PATH=$PATH:/usr/sbin pivot_root . old; /usr/bin/umount -l /old
HOME=/tmp exec /usr/bin/unshare --map-user=4242 --map-group=4242 /rumormill run /failure.pack --no-record --json"#;

/// Runs a pack as another user, in a root file system that has only Rumormill, a shell and their libraries.
fn run_in_bare_root(pack: &Path) -> CommandOutput {
    let bare = Project::empty();
    let mut command = Command::new("unshare");
    command.args(["--map-root-user", "--mount", "sh", "-ec", BARE_ROOT, "sh", env!("CARGO_BIN_EXE_rumormill")]);
    command.arg(pack).current_dir(bare.path()).stdout(Stdio::piped()).stderr(Stdio::piped());
    finish(command.spawn().unwrap())
}

/// Returns the screen of a search of an example, after its pack has failed in a bare root file system.
fn assert_travels(example: &str, program: &str, options: &str) -> String {
    let (project, path) = (Project::empty(), path_with(program));
    for file in fs::read_dir(root().join("examples/servers")).unwrap().map(|it| it.unwrap().path()) {
        _ = fs::copy(&file, project.path().join(file.file_name().unwrap()));
    }
    let variables = [("PATH", &*path), ("HOME", project.path().to_str().unwrap())];
    let screen = screen_of(run_with(&project, &variables, &format!("explore {example}.star {options}")));
    let command = || {
        let mut command = project.command();
        command.envs(variables);
        command
    };
    assert_eq!(run_printed_commands(&screen, command).len(), 6, "{screen}");
    let mut files = project.path().read_dir().unwrap().map(|it| it.unwrap().path());
    let pack = files.find(|file| file.extension().is_some_and(|it| it == "pack")).unwrap();
    let report = run_in_bare_root(&pack).expect(1).json();
    assert!(crate::supervised::violation(&report).starts_with("lost"), "{report:#}");
    screen
}

#[test]
fn a_lost_write_of_redis_is_told_and_replays_in_a_bare_root() {
    let screen = assert_travels("redis", "redis-server", "--appendfsync=everysec");
    for words in ["FAILED: redis lost an acknowledged write", "`SADD ", "has not synced", "redis   loses power"] {
        assert!(screen.contains(words), "{words}: {screen}");
    }
}

#[test]
fn a_lost_row_of_postgresql_replays_in_a_bare_root() {
    assert_travels("postgres", "initdb", "--fsync=off");
}
