//! Runs the commands that the manual shows.

use std::fs;
use std::path::PathBuf;

use rumormill_test_kit::{is_full, scaled};

use crate::support::{folder, root, run};

/// Returns the pages at or below a path. Each walk-through for an older system has a test of its own.
fn pages_in(path: PathBuf) -> Vec<PathBuf> {
    let name = path.file_name().unwrap().to_string_lossy();
    if name.ends_with(".md") && !name.starts_with("from-") {
        return vec![path];
    }
    fs::read_dir(path).into_iter().flatten().flat_map(|entry| pages_in(entry.unwrap().path())).collect()
}

fn commands() -> Vec<Vec<String>> {
    commands_in(&["README.md", "docs", "systems", "examples"])
}

/// Extracts the arguments of each `rumormill` command in a code block, up to any comment, pipe or redirection.
fn commands_in(places: &[&str]) -> Vec<Vec<String>> {
    let pages = places.iter().flat_map(|place| pages_in(root().join(place)));
    let text: String = pages.map(|page| fs::read_to_string(page).unwrap().replace("\\\n", " ")).collect();
    let lines = text.lines().filter_map(|line| line.trim_start_matches("$ ").strip_prefix("rumormill "));
    let words =
        |line| shlex::split(line).unwrap().into_iter().take_while(|word| !["|", "&&", ">"].contains(&word.as_str()));
    let mut commands: Vec<Vec<String>> = lines.map(|line| words(line).collect()).collect();
    commands.retain(|words| !words.is_empty());
    commands.sort();
    commands.dedup();
    commands
}

/// A Compose file needs its images, so `containers::examples` runs those commands.
fn is_simulation(words: &[String]) -> bool {
    ["run", "explore"].contains(&words[0].as_str())
        && !words.iter().any(|word| word == "--on" || word == "compose.yaml")
}

/// Whether a command injects a bug, or turns off a defence.
fn has_bug(words: &[String]) -> bool {
    let has = |part| words.iter().any(|word| word.contains(part));
    has("bug=") || has("--bug") || has("write-back") || has("entropy") || has("attack=") && !has("signed=true")
}

fn is_bug_search(words: &[String]) -> bool {
    words[0] == "explore" && is_simulation(words) && has_bug(words)
}

/// Makes the paths of the checkout's experiments absolute, because the commands run in a temporary folder.
fn resolved(word: &str) -> String {
    if word.ends_with(".star") { root().join(word).display().to_string() } else { word.into() }
}

/// Scales a command down so that it runs faster: fewer peers, smaller files and fewer seeds.
fn shortened(words: &[String]) -> Vec<String> {
    let mut words: Vec<String> = words.iter().filter(|word| *word != "--watch").map(|word| resolved(word)).collect();
    for place in 1..words.len() {
        words[place] = match (words[place - 1].as_str(), words[place].as_str()) {
            (_, "peers=10,100,1000") => "peers=10,20".into(),
            ("--peers" | "--kib", "1000000" | "65536" | "10000") => "100".into(),
            ("--seeds", _) => scaled("1..2", "1..20").into(),
            ("--messages", count) if !is_full() => count.replace("100", "10"),
            _ => continue,
        };
    }
    if words.iter().any(|word| word == "--exhaustive") {
        words.extend((!words.iter().any(|word| word == "--budgets")).then(|| "--time-budget=3s".into()));
    } else if words[0] == "explore" {
        if !is_full() {
            words.push("--no-guidance".into());
        }
        if !words.iter().any(|word| word == "--seeds") {
            words.push(scaled("--seeds=1..2", "--seeds=1..20").into());
        }
    }
    if words[1] == "overlay" && !is_full() {
        words.push("--peers=12".into());
    }
    if words[0] == "run" && !words.iter().any(|word| ["--no-record", "--sweep"].contains(&word.as_str())) {
        words.push("--no-record".into());
    }
    words
}

/// Returns the commands of the manual, apart from the searches for mutants, which take long.
fn quick_commands() -> Vec<Vec<String>> {
    let mut commands = commands_in(&["README.md", "docs"]);
    commands.retain(|words| !words.iter().any(|word| word == "--mutate"));
    commands
}

#[test]
fn documented_simulations_of_the_manual_exit_with_expected_code() {
    assert_exit_codes(quick_commands(), 10);
}

#[test]
fn documented_simulations_of_other_pages_exit_with_expected_code() {
    let quick = quick_commands();
    assert_exit_codes(commands().into_iter().filter(|words| !quick.contains(words)).collect(), 10);
}

/// Runs the simulations among these commands, of which there must be at least `least`.
fn assert_exit_codes(mut commands: Vec<Vec<String>>, least: usize) {
    commands.retain(|words| is_simulation(words) && !is_bug_search(words));
    assert!(commands.len() >= least, "{commands:?}");
    let mut wrong = Vec::new();
    for words in commands {
        let output = run(folder().path(), shortened(&words));
        if output.code != Some(has_bug(&words).into()) {
            wrong.push(format!("{}\n{output:#?}", shortened(&words).join(" ")));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Each documented bug search finds and saves a counterexample. The slowest searches have their own tests.
mod bug_searches {
    use super::*;

    const SLOWEST: [&str; 3] = ["raft", "dht", "examples/python/abd.star"];

    fn find_their_bugs(is_chosen: impl Fn(&str) -> bool) {
        let searches: Vec<_> =
            commands().into_iter().filter(|words| is_bug_search(words) && is_chosen(&words[1])).collect();
        assert!(!searches.is_empty());
        for words in searches {
            let folder = folder();
            let output = run(folder.path(), words.iter().map(|word| resolved(word)));
            let is_saved = fs::read_dir(folder.path().join("failures")).is_ok_and(|files| files.count() > 0);
            let is_found = output.code == Some(1) && output.out.contains("FAILED: ") && is_saved;
            assert!(is_found, "{}\n{output:#?}", words.join(" "));
        }
    }

    #[test]
    fn raft_examples_find_their_bugs() {
        find_their_bugs(|experiment| experiment == SLOWEST[0]);
    }

    #[test]
    fn dht_examples_find_their_bugs() {
        find_their_bugs(|experiment| experiment == SLOWEST[1]);
    }

    #[test]
    fn python_examples_find_their_bugs() {
        find_their_bugs(|experiment| experiment == SLOWEST[2]);
    }

    #[test]
    fn other_examples_find_their_bugs() {
        find_their_bugs(|experiment| !SLOWEST.contains(&experiment));
    }
}

/// These commands need servers, earlier runs or placeholder values, so only their syntax is checked here.
#[test]
fn documented_non_simulation_commands_parse() {
    let folder = folder();
    let is_complete = |words: &Vec<String>| !words.iter().any(|word| word.contains("...") || word.starts_with('$'));
    for words in commands().into_iter().filter(|words| !is_simulation(words)).filter(is_complete) {
        run(folder.path(), words.iter().map(String::as_str).chain(["--help"])).expect(0);
    }
}
