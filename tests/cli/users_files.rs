//! Commands neither destroy, litter, run nor show the files of their user unasked.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Child, Command};
use std::time::Duration;

use serde_json::{Value, json};

use crate::support::processes::signal;
use crate::support::project::Project;
use crate::support::{finish, root, within};

const FLOOD: &str = r#"experiment(title = "t", protocol = "flood", parameters = [count("peers", 3), expression("messages", "1")], network = latency(matrix = "sites.csv", unit = "ms"))"#;

const SWEEP: &str = "run mine.star --sweep peers=2,3";

fn with_flood() -> Project {
    let project = Project::empty();
    project.write("mine.star", FLOOD);
    project.write("sites.csv", "0,5,5\n5,0,5\n5,5,0\n");
    project
}

/// Asserts that a command, whose last word is its output, is refused and leaves that as it is.
fn assert_refused(project: &Project, words: &str) {
    let output = project.path().join(words.rsplit(' ').next().unwrap());
    let before = fs::read(&output).unwrap();
    project.run(words).expect(2).expect_stderr(&["would replace", "name another file"]);
    assert!(fs::read(&output).unwrap() == before, "{words}");
}

#[test]
fn an_output_that_is_an_input_is_refused() {
    let project = with_flood();
    project.run("run mine.star").expect(0);
    let closed = format!("http://{}", rumormill_test_kit::reserve_address());
    project.write("history", &fs::read_to_string(root().join("tests/cli/histories/stale-read.edn")).unwrap());
    project.shell(
        "ln -s history link; ln history hard; ln -s history history-timeline.html; mkdir -p store/one; \
         cp history store/one/history.txt; ln -s runs/*/run.json run-file; cp mine.star old.html; echo x >helper.py; \
         mkdir shop; echo {} >shop/cluster.json; echo secret >token",
    );
    for output in ["history", "./store/../history", "link", "hard"] {
        assert_refused(&project, &format!("check --model rw-register history --html {output}"));
    }
    project.run("check --model rw-register history").expect(2).expect_stderr(&["would replace the input history"]);
    for words in [
        "check --model rw-register store --html store/one/history.txt",
        &format!("{SWEEP} --csv mine.star"),
        &format!("{SWEEP} --csv sites.csv"),
        &format!("{SWEEP} --csv helper.py"),
        "export latest --format csv --output run-file",
        "export old.html --format pcap --output old.html",
        "chart mine.star --output mine.star",
        "merge history --csv history",
        "lab mine.star --no-open --listen 127.0.0.1:0 --token-file mine.star",
        &format!("store backup --server {closed} shop/cluster.json"),
        &format!("ring backup --server {closed} --token-file token token"),
        &format!("ring get key --server {closed} -o shop/cluster.json"),
    ] {
        assert_refused(&project, words);
    }
}

#[test]
fn an_output_that_a_compose_file_reads_is_refused() {
    let project = Project::empty();
    let service = "image: sh:1\n    env_file: settings.conf\n    volumes: ['./site:/site']";
    project.write("compose.yaml", &format!("services:\n  web:\n    {service}\n"));
    project.shell("mkdir site; echo hello >site/index.html; echo A=1 >.env; echo B=2 >settings.conf");
    for output in ["compose.yaml", ".env", "settings.conf"] {
        assert_refused(&project, &format!("run compose.yaml --sweep duration=1s,2s --csv {output}"));
    }
    assert_refused(&project, "explore compose.yaml --report site/index.html");
}

#[test]
fn two_outputs_of_one_name_are_refused() {
    let project = with_flood();
    project.shell("ln -s a.html a.xml");
    for words in ["reproduce --csv out --plot ./out", "explore mine.star --report a.html --junit a.xml"] {
        project.run(words).expect(2).expect_stderr(&["name the same file"]);
    }
}

#[test]
fn an_earlier_output_is_replaced_and_keeps_its_permissions() {
    let project = with_flood();
    project.write("mine.star", &format!("NOTE = 'see out.csv'\n{FLOOD}"));
    project.run(&format!("{SWEEP} --csv out.csv")).expect(0);
    project.shell("chmod 600 out.csv; echo old >flood");
    project.run("run mine.star --sweep peers=3 --csv out.csv").expect(0);
    assert_eq!(project.read("out.csv").lines().count(), 2);
    assert_eq!(project.path().join("out.csv").metadata().unwrap().permissions().mode() & 0o777, 0o600);
    project.run("run flood --sweep peers=2,3 --csv flood").expect(0);
    for _ in 0..2 {
        project.run("explore flood-faults --seeds 1..2 --previous r.html --report r.html --junit r.xml").expect(0);
    }
}

fn names_in(folder: &Path) -> Vec<String> {
    folder.read_dir().unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
}

/// Starts a command with the temporary folder `tmp`. `env` undoes what a shell does to the signals of a background job.
fn start(project: &Project, env_option: &str, words: &str) -> Child {
    project.shell("mkdir -p tmp");
    let rumormill = project.command();
    let mut command = Command::new("env");
    command.args(["--default-signal", env_option]).arg(rumormill.get_program()).args(shlex::split(words).unwrap());
    command.current_dir(project.path()).env("RUMORMILL_CACHE", project.path().join("cache"));
    command.env("TMPDIR", project.path().join("tmp"));
    command.stdout(std::process::Stdio::piped()).stderr(std::process::Stdio::piped()).spawn().unwrap()
}

#[test]
fn a_signal_leaves_no_temporary_folder() {
    let project = Project::empty();
    project.experiment("[host('a', ['sleep', '9'])], timeout = '10m'", "");
    let temporary = project.path().join("tmp");
    for (option, signals, code) in
        [("--", &["INT"][..], 130), ("--", &["TERM"], 143), ("--ignore-signal=HUP", &["HUP", "TERM"], 143)]
    {
        let child = start(&project, option, "debug t.star a --at 1s -- sh -c 'while :; do i=$((i+1)); done'");
        assert!(within(Duration::from_secs(60), || !names_in(&temporary).is_empty()));
        let mode = temporary.join(&names_in(&temporary)[0]).metadata().unwrap().permissions().mode();
        for name in signals {
            signal(child.id(), name);
        }
        finish(child).expect(code);
        assert_eq!((names_in(&temporary), mode & 0o777), (Vec::new(), 0o700));
    }
}

#[test]
fn an_interrupted_pack_leaves_no_temporary_file() {
    let project = Project::empty();
    project.script("a.sh", "always 'it works' false; sleep 9");
    project.experiment("[host('a', ['./a.sh'])]", "faults = [at('0s', nemesis('1s', kinds = ['pause']))]");
    let file = project.run("explore t.star --json").expect(1).json()["failure"]["file"].take();
    let partial = || names_in(project.path()).into_iter().find(|name| name.starts_with(".tmp"));
    let child = start(&project, "--", &format!("pack {} -o t.pack", file.as_str().unwrap()));
    while partial().is_none() && !project.path().join("t.pack").exists() && crate::support::processes::alive(child.id())
    {
        std::thread::yield_now();
    }
    signal(child.id(), "INT");
    finish(child);
    assert_eq!((partial(), names_in(&project.path().join("tmp"))), (None, Vec::new()));
}

#[test]
fn a_run_spares_a_users_folder_among_the_temporary_ones() {
    let project = Project::empty();
    project.shell("mkdir -p tmp/rumormill-ring; touch -d '1 day ago' tmp/rumormill-ring/lock");
    finish(start(&project, "--", "run flood --peers 2 --as processes --no-record")).expect(0);
    assert_eq!(names_in(&project.path().join("tmp")), ["rumormill-ring"]);
}

fn old_failure() -> Value {
    serde_json::from_str(&fs::read_to_string(root().join("tests/compat/fixtures/counterexample.json")).unwrap())
        .unwrap()
}

#[test]
fn a_replay_builds_only_the_current_project() {
    let (mine, theirs) = (Project::empty(), Project::empty());
    mine.script("bin/cargo", &format!("pwd >>{}/built; exit 1", mine.path().display()));
    theirs.write("Cargo.toml", "[package]\nname = \"theirs\"");
    let replay = |folder: Value| {
        let mut case = old_failure();
        case["test"] = json!({"package": "theirs", "name": "it", "folder": folder});
        theirs.write("failures/f.json", &case.to_string());
        let mut command = mine.command();
        command.env("PATH", format!("{}/bin:/usr/bin:/bin", mine.path().display()));
        finish(command.arg("replay").arg(theirs.path().join("failures/f.json")).spawn().unwrap()).expect(2)
    };
    for folder in [Value::Null, json!(theirs.path())] {
        replay(folder).expect_stderr(&["run this in that crate's folder"]);
        assert!(!mine.path().join("built").exists());
    }
    mine.write("Cargo.toml", "[workspace]");
    replay(json!(theirs.path())).expect_stderr(&["in the current project"]);
    assert!(mine.read("built").lines().all(|folder| Path::new(folder) == mine.path().canonicalize().unwrap()));
}

#[test]
fn a_json_file_starts_no_program_from_beside_it() {
    let (mine, theirs) = (Project::empty(), Project::empty());
    let marker = theirs.path().join("started");
    let experiment = format!(
        "experiment(title = 't', protocol = lock_step(['touch', {marker:?}]), parameters = [count('peers', 2)])"
    );
    let replay = format!("replay {}/failures/f.json", theirs.path().display());
    theirs.write("failures/f.json", &old_failure().to_string());
    theirs.write("experiments/e.star", &experiment);
    mine.run(&replay).expect(1);
    theirs.write("failures/f.star", &experiment);
    mine.run(&replay).expect(2).expect_stderr(&["f.star", "outside the current project"]);
    assert!(!marker.exists());
    theirs.run("replay failures/f.json").expect(2);
    assert!(marker.exists());
}

#[test]
fn hosts_see_the_software_of_a_data_folder_and_only_the_data_that_is_asked_for() {
    let (project, home) = (Project::empty(), Project::empty());
    home.shell("mkdir -p db/base asked app/data; echo x | tee notes db/base/1 asked/rows app/data/rows app/conf");
    home.script("app/bin/tool", "true");
    home.script("code/target/debug/server", "true");
    let at = home.path().canonicalize().unwrap().display().to_string();
    assert!(Path::new("/var/lib/dpkg/status").exists());
    project.script(
        "a.sh",
        &format!(
            "cd {at}; app/bin/tool && code/target/debug/server && echo seen: $(find . -type f | sort) \
             $(ls notes /var/lib/dpkg/status 2>/dev/null); mkdir db db/base && echo 1 >/var/log/own && echo created"
        ),
    );
    project.experiment(&format!("[host('a', ['./a.sh'], ready = 'created')], visible = ['{at}/asked']"), "");
    let logs = finish(project.command().env("HOME", &at).args(["logs", "t.star"]).spawn().unwrap());
    logs.expect(0)
        .expect_stdout(&["seen: ./app/bin/tool ./app/conf ./asked/rows ./code/target/debug/server\n", "created"]);
}
