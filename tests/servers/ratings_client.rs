//! Runs the original student project's test scenario with the ratings client and three real servers.

use std::io::Write;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use serde_json::{Value, json};

use crate::store::Store;
use crate::support::processes::signal;
use crate::support::{CommandOutput, finish, folder, root, rumormill, run, within};

/// Waits until all reachable replicas have converged. Each command starts a new session, so it might otherwise miss the
/// previous command's writes.
fn await_convergence(store: &Store) {
    let have_converged = || {
        let reached = store.rows().into_iter().filter(|replica| replica["reached"] == true);
        let lines: Vec<Value> = reached.map(|replica| replica["lines"].clone()).collect();
        let executed = |line: &Value| line["held"] == line["executed"];
        let all_executed = lines.iter().all(|all| all.as_array().unwrap().iter().all(executed));
        !lines.is_empty() && all_executed && lines.windows(2).all(|pair| pair[0] == pair[1])
    };
    assert!(within(Duration::from_secs(30), have_converged), "the servers do not agree");
}

/// Runs one `movies` action as user 7.
fn movies(folder: &Path, store: &Store, action: &[&str]) -> CommandOutput {
    await_convergence(store);
    run(folder, [&["movies", "--server", &store.url(), "--user", "7", "--json"], action].concat())
}

/// Types these lines at the prompt, and returns the output.
fn typed(folder: &Path, store: &Store, lines: &[&str]) -> CommandOutput {
    await_convergence(store);
    let mut command = rumormill(folder);
    let mut child = command.args(["movies", "--server", &store.url()]).stdin(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all((lines.join("\n") + "\n").as_bytes()).unwrap();
    finish(child)
}

#[test]
fn the_ratings_scenario_works_with_non_interactive_commands() {
    let folder = folder();
    let store = Store::up(folder.path(), &["--sample"]);
    let act = |action: &[&str]| movies(folder.path(), &store, action);
    let list = act(&["find", "#1"]).expect(0).json();
    let title = list["title"].as_str().unwrap().to_string();
    let view = || act(&["view", "#1"]);

    assert_eq!(act(&["rate", "#1", "4.5"]).expect(0).json()["stars"], json!(4.5));
    assert_eq!(view().expect(0).json()["stars"], json!(4.5));
    assert_eq!(act(&["change", "1", "offline"]).expect(0).json()["before"], "online");
    let seen = view().expect(0).json();
    assert_eq!((&seen["stars"], seen["title"].as_str()), (&json!(4.5), Some(title.as_str())));
    for server in ["2", "3"] {
        act(&["change", server, "offline"]).expect(0);
    }
    view().expect(1).expect_stderr(&["all servers are currently busy: try again later"]);
    act(&["rate", "#1", "2"]).expect(1).expect_stderr(&["all servers are currently busy"]);
    let states = act(&["change"]).expect(0).json();
    assert!(states["servers"].as_array().unwrap().iter().all(|server| server["state"] == "offline"), "{states}");
    for server in ["1", "2", "3"] {
        act(&["change", server, "online"]).expect(0);
    }
    assert_eq!(view().expect(0).json()["stars"], json!(4.5), "a rejected rating has no effect");
    assert_eq!(act(&["delete", "#1"]).expect(0).json()["before"], json!(4.5));
    assert_eq!(view().expect(0).json()["stars"], json!(null));
}

#[test]
fn the_ratings_scenario_works_at_the_prompt() {
    let folder = folder();
    let store = Store::up(folder.path(), &["--sample"]);
    let output = typed(
        folder.path(),
        &store,
        &[
            "me", "7", "rate", "#1", "9", "4.5", "view", "#1", "change", "1", "view", "#1", "change", "2", "change",
            "3", "view", "#1", "change", "1", "change", "2", "change", "3", "view", "#1", "fly", "quit",
        ],
    )
    .expect(0);
    let at = |words: &str, from: usize| {
        let found = output.out[from..].find(words).map(|place| from + place + words.len());
        found.unwrap_or_else(|| panic!("no {words:?} after {from} in {output:#?}"))
    };
    let mut from = 0;
    for words in [
        "INVALID: a user id",
        "INVALID: ",
        "rating sent: ",
        "you rated it 4.5",
        "server 1: status changed from online to offline",
        "you rated it 4.5",
        "server 2: status changed",
        "server 3: status changed from online to offline",
        "all servers are currently busy: try again later",
        "server 1: status changed from offline to online",
        "server 2: ",
        "server 3: ",
        "you rated it 4.5",
        "quit      exit",
    ] {
        from = at(words, from);
    }
}

#[test]
fn data_is_not_imported_again_after_a_restart() {
    let folder = folder();
    let sample = root().join("systems/store/service/src/movies/sample");
    let up = || Store::up(folder.path(), &["--dir", "shop", "--data", sample.to_str().unwrap()]);
    let counts = |store: &Store| crate::support::http::request(&store.http(0), "", "GET", "/v1/movies", None).json();
    let mut first = up();
    let before = counts(&first);
    assert!(before["movies"].as_u64() >= Some(25) && before["ratings"].as_u64() >= Some(200), "{before}");
    movies(folder.path(), &first, &["rate", "#1", "0.5"]).expect(0);
    first.stop();
    let second = up();
    assert_eq!(movies(folder.path(), &second, &["view", "#1"]).expect(0).json()["stars"], json!(0.5));
    assert_eq!(counts(&second)["movies"], before["movies"]);
}

#[test]
fn a_server_crash_is_invisible_to_the_client() {
    let folder = folder();
    let store = Store::up(folder.path(), &["--sample", "--separate-front-ends"]);
    movies(folder.path(), &store, &["rate", "#1", "3"]).expect(0);
    for replica in store.line["replicas"].as_array().unwrap().iter().take(2) {
        let pid: u32 = replica["pid"].as_u64().unwrap().try_into().unwrap();
        signal(pid, "KILL");
        assert_eq!(movies(folder.path(), &store, &["view", "#1"]).expect(0).json()["stars"], json!(3.0));
        movies(folder.path(), &store, &["rate", "#1", "3"]).expect(0);
    }
}

#[test]
fn a_frozen_server_is_listed_as_unreachable_and_is_not_changed() {
    let folder = folder();
    let store = Store::up(folder.path(), &["--lease", "none"]);
    let change = |words: &[&str]| run(folder.path(), [&["movies", "--server", &store.url(), "change"], words].concat());
    signal(store.process_of(3), "STOP");
    let (listed, refused) = (change(&[]), change(&["3", "offline"]));
    // Resume it before any assertion, because a frozen process delays the store's shutdown.
    signal(store.process_of(3), "CONT");
    listed.expect(0).expect_stdout(&["server 3: unreachable"]);
    refused.expect(1).expect_stderr(&["server 3 is unreachable"]);
    let all_online = || change(&[]).out == "server 1: online\nserver 2: online\nserver 3: online\n";
    assert!(within(Duration::from_secs(30), all_online), "{:#?}", change(&[]));
}

#[test]
fn the_client_finds_the_running_store_that_has_movies() {
    let folder = folder();
    let isolated = || {
        let mut command = rumormill(folder.path());
        command.env_remove("XDG_RUNTIME_DIR").env("TMPDIR", folder.path());
        command
    };
    let act = |words: &[&str]| finish(isolated().args(["movies", "--user=1"]).args(words).spawn().unwrap());
    let _empty = Store::start(isolated(), &["--replicas=1", "--token=one"]);
    act(&["view", "Toy Story"]).expect(0).expect_stderr(&["has no movies", "--sample"]);

    let store = Store::start(isolated(), &["--replicas=1", "--token=two", "--sample"]);
    act(&["rate", "Toy Story", "1"]).expect(0).expect_stderr(&[&format!("sharing the servers at {}", store.url())]);
    act(&["view", "Toy Story"]).expect(0).expect_stdout(&["you rated it 1.0"]);
    act(&["view", "Toy Story", "--private"]).expect(0).expect_stdout(&["you rated it 3.5"]);
    act(&["view", "Toy Stroy"]).expect(1).expect_stderr(&["did you mean \"Toy Story (1995)\""]);

    let other = Store::start(isolated(), &["--replicas=1", "--sample"]);
    act(&["view", "Toy Story"]).expect(2).expect_stderr(&["choose one", &store.url(), &other.url()]);
}
