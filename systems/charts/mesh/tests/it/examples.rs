//! Runs the thermostat and traffic light examples as child processes.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

/// Returns the command for an example that was built with this test.
fn example(name: &str) -> Command {
    let example = rumormill_test_kit::profile_folder().join("examples").join(name);
    assert!(example.exists(), "cargo build -p rumormill-mesh --example {name} builds what this runs");
    Command::new(example)
}

#[test]
fn traffic_example_colors_trace_lines_by_chart() {
    let key = rumormill_mesh::Keys::generate();
    let mut lights = example("traffic").arg(key).stdout(Stdio::piped()).spawn().unwrap();
    let lines = BufReader::new(lights.stdout.take().unwrap()).lines().map_while(Result::ok);
    // Each light turns yellow, and then signals the other.
    let steps: Vec<String> = lines.filter(|line| line.contains("e->GO() ")).take(2).collect();
    lights.kill().unwrap();
    lights.wait().unwrap();
    assert!(
        steps[0].starts_with(" [+t] [") && steps[0].contains("[\x1b[34mnorth\x1b[0m] e->GO() red->green"),
        "{steps:?}"
    );
    assert!(steps[1].contains("[\x1b[35meast\x1b[0m] e->GO() red->green"), "{steps:?}");
}

#[test]
fn the_thermostat_example_runs_as_three_programs() {
    let folder = tempfile::tempdir().unwrap();
    let mut command = example("thermostat");
    let mut child = command.env("TMPDIR", folder.path()).stdout(Stdio::piped()).spawn().unwrap();
    let (sender, printed) = channel();
    let lines = BufReader::new(child.stdout.take().unwrap()).lines();
    std::thread::spawn(move || lines.map_while(Result::ok).try_for_each(|line| sender.send(line)));
    let next = || printed.recv_timeout(Duration::from_secs(60));
    let first = next();
    let states: Vec<String> = (0..5).map_while(|_| next().ok()).collect();
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(first.unwrap().starts_with("rumormill snoop trace --key "));
    assert_eq!(states, ["idle", "heating", "idle", "heating", "idle"]);
    // The sensor processes inherit this output pipe, so it closes only once they have exited too.
    let end = std::iter::repeat_with(next).find_map(Result::err);
    assert_eq!(end, Some(RecvTimeoutError::Disconnected));
}
