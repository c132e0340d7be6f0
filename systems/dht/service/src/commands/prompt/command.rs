//! Parses the prompt's commands.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail};

use super::defaults::Defaults;
use crate::commands::args::{JoinTarget, join_target};

pub(super) const HELP: &str = "\
SM                      start a single node
MM [n]                  start node processes until this prompt has n (net_size, or 24)
FN [HOST:PORT]          find a ring on this machine, or at an address
JN [HOST:PORT]          start one more node, in the current ring or a new one
LN                      make the last node hand over its keys and leave the ring
LL                      check whether this prompt's nodes respond
SZ                      count the ring's nodes
RI [FULL|CSV]           show the current node, its predecessor and its successors
LH [key]                look up the replicas of a key
W  [file] [piece size]  write a file to the ring, and print its key
R  [key] [file]         read a value, or save it to a file
D  [key]                delete a value
PD                      list the keys that the current node stores
WL, RL, DL, LD          the same for values stored locally in this prompt; WN, RN and DN are W, R and D
RN K key, RK key        option K names the key, also with RL, DN and DL
X                       exit, and stop this prompt's nodes

put KEY TEXT, get KEY   write or read a named value
lookup KEY              same as LH
peers                   list all nodes of the ring
watch [seconds]         show joins and leaves (default: 10 seconds)
H, help                 show this help

A bare W writes test_file.txt, or a sample text, in pieces of 256 bytes; test_key stands for its key.
Other files have pieces of 32 KiB, unless you give a size.
A missing key defaults to the last one that worked, also in LH, and at first to test_key.
A config.py in this folder can set net_size, data_file, piece_size and test_key.
Quote names that contain spaces.";

/// The words offered for completion.
pub(super) const WORDS: [&str; 33] = [
    "H", "SM", "MM", "FN", "JN", "LN", "LL", "SZ", "RI", "LH", "W", "WN", "WL", "R", "RN", "RL", "D", "DN", "DL", "LD",
    "PD", "X", "put", "get", "lookup", "peers", "watch", "help", "exit", "quit", "FULL", "CSV", "find",
];

/// The commands that take option `K`, attached or as the next word.
const KEYED_VERBS: [&str; 6] = ["R", "RN", "RL", "D", "DN", "DL"];

const NODES_MAX: usize = 1_000;

/// Maximum duration of `watch`, in seconds.
const WATCH_MAX: u64 = 86_400;

/// The store that a command operates on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Where {
    Ring,
    /// The prompt's memory.
    Here,
}

/// The output format of the prompt's `RI` command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    /// The node and its neighbors.
    Short,
    /// The node's whole status.
    Full,
    /// CSV: the node's port, then a (hash, host, port) triple each for the node, its predecessor and its successor.
    Csv,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Command {
    Help,
    Many(usize),
    Find(Option<String>),
    Join(Option<JoinTarget>),
    Leave,
    Listening,
    Size,
    Info(Form),
    Lookup(Option<String>),
    Write(Where, PathBuf, Option<usize>),
    Read(Where, Option<String>, Option<PathBuf>),
    Delete(Where, Option<String>),
    Dump(Where),
    Put(String, String),
    Peers,
    Watch(Duration),
    Exit,
}

impl Command {
    /// Parses a line. Command words are case-insensitive.
    pub(super) fn of(line: &str, defaults: &Defaults) -> anyhow::Result<Self> {
        let words = words(line)?;
        let mut words = words.into_iter();
        let verb = words.next().unwrap_or_default().to_ascii_uppercase();
        let verb = verb.strip_suffix('K').filter(|rest| KEYED_VERBS.contains(rest)).unwrap_or(&verb);
        // `R K word` could also save the key "K" to a file, so the session decides that case.
        let arguments_max = if verb.starts_with('R') { 2 } else { 1 };
        if KEYED_VERBS.contains(&verb) && words.len() > arguments_max && is_key_option(&words.as_slice()[0]) {
            words.next();
        }
        let place = if verb.len() == 2 && verb.ends_with('L') { Where::Here } else { Where::Ring };
        let command = match verb {
            "H" | "HELP" | "?" => Self::Help,
            "SM" => Self::Many(1),
            "MM" => Self::Many(words.next().as_deref().map_or(Ok(defaults.nodes), node_count)?),
            "FN" | "FIND" => Self::Find(words.next()),
            "JN" => {
                Self::Join(words.next().map(|text| join_target(&text).map_err(|why| anyhow!("{why}"))).transpose()?)
            }
            "LN" => Self::Leave,
            "LL" => Self::Listening,
            "SZ" => Self::Size,
            "RI" => Self::Info(match words.next().map(|form| form.to_ascii_uppercase()).as_deref() {
                None => Form::Short,
                Some("FULL") => Form::Full,
                Some("CSV") => Form::Csv,
                Some(other) => bail!("RI takes FULL or CSV, not {other}"),
            }),
            "LH" | "LOOKUP" => Self::Lookup(words.next()),
            "W" | "WN" | "WL" => {
                let file = words.next().map_or_else(|| defaults.test_file.path.clone(), PathBuf::from);
                let piece = words.next().as_deref().map(piece_size).transpose()?;
                Self::Write(place, file, piece)
            }
            "R" | "RN" | "RL" | "GET" => Self::Read(place, words.next(), words.next().map(PathBuf::from)),
            "D" | "DN" | "DL" => Self::Delete(place, words.next()),
            "LD" => Self::Dump(Where::Here),
            "PD" => Self::Dump(Where::Ring),
            "PUT" => {
                let key = words.next().context("put needs a key and a value, for example: put colour blue")?;
                Self::Put(key, words.by_ref().collect::<Vec<_>>().join(" "))
            }
            "PEERS" => Self::Peers,
            "WATCH" => {
                let seconds = words.next().map_or(Ok(10), |text| number(&text, 1..=WATCH_MAX, "seconds"))?;
                Self::Watch(Duration::from_secs(seconds))
            }
            "X" | "EXIT" | "QUIT" => Self::Exit,
            _ => bail!("unknown command {verb:?}; H lists the commands"),
        };
        match words.next() {
            None => Ok(command),
            Some(more) => bail!("{verb} does not take {more:?}; H lists each command's arguments"),
        }
    }
}

/// Whether a word is BitDrizzle's option `K`, which precedes a key.
pub(super) fn is_key_option(word: &str) -> bool {
    word.eq_ignore_ascii_case("K")
}

pub(super) fn node_count(text: &str) -> anyhow::Result<usize> {
    Ok(number(text, 1..=NODES_MAX as u64, "nodes")? as usize)
}

pub(super) fn piece_size(text: &str) -> anyhow::Result<usize> {
    Ok(number(text, 1..=1 << 30, "bytes per piece")? as usize)
}

fn number(text: &str, range: std::ops::RangeInclusive<u64>, what: &str) -> anyhow::Result<u64> {
    match text.parse() {
        Ok(number) if range.contains(&number) => Ok(number),
        _ => bail!("\"{text}\" is not a valid number of {what}; write one from {} to {}", range.start(), range.end()),
    }
}

/// Splits a line into words. Quoted text is one word.
fn words(line: &str) -> anyhow::Result<Vec<String>> {
    let (mut words, mut word, mut quote) = (Vec::new(), None::<String>, None);
    for letter in line.chars() {
        match (letter, quote) {
            ('"' | '\'', None) => {
                quote = Some(letter);
                word.get_or_insert_default();
            }
            (letter, Some(open)) if letter == open => quote = None,
            (letter, None) if letter.is_whitespace() => words.extend(word.take()),
            (letter, _) => word.get_or_insert_default().push(letter),
        }
    }
    if quote.is_some() {
        bail!("a quote is not closed");
    }
    words.extend(word);
    Ok(words)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn abbreviations_and_full_commands_parse_case_insensitively() {
        let cases = [
            ("mm", Command::Many(24)),
            ("MM 200", Command::Many(200)),
            ("lh", Command::Lookup(None)),
            ("LOOKUP Key", Command::Lookup(Some("Key".into()))),
            ("ri csv", Command::Info(Form::Csv)),
            ("W", Command::Write(Where::Ring, "test_file.txt".into(), None)),
            ("wl 'my file.txt' 512", Command::Write(Where::Here, "my file.txt".into(), Some(512))),
            ("RN key out", Command::Read(Where::Ring, Some("key".into()), Some("out".into()))),
            ("RLK key", Command::Read(Where::Here, Some("key".into()), None)),
            ("dl k key", Command::Delete(Where::Here, Some("key".into()))),
            ("D K", Command::Delete(Where::Ring, Some("K".into()))),
            ("rl", Command::Read(Where::Here, None, None)),
            ("d", Command::Delete(Where::Ring, None)),
            ("put colour light  blue", Command::Put("colour".into(), "light blue".into())),
            ("put empty \"\"", Command::Put("empty".into(), String::new())),
            ("x", Command::Exit),
        ];
        for (line, command) in cases {
            assert_eq!(Command::of(line, &Defaults::default()).unwrap(), command, "{line}");
        }
    }

    #[test]
    fn an_invalid_command_is_reported_with_a_hint() {
        let cases = [
            ("QQ", "H lists"),
            ("MM 0", "from 1 to 1000"),
            ("MM many", "from 1 to 1000"),
            ("W file 0", "from 1 to"),
            ("W file -5", "from 1 to"),
            ("SZ 3", "does not take"),
            ("RI fast", "FULL or CSV"),
            ("JN nowhere", "127.0.0.1:7300"),
            ("W \"open", "not closed"),
        ];
        for (line, why) in cases {
            let error = Command::of(line, &Defaults::default()).unwrap_err().to_string();
            assert!(error.contains(why), "{line}: {error}");
        }
    }

    #[test]
    fn the_help_lists_all_commands() {
        for word in WORDS.iter().filter(|word| !["exit", "quit", "find"].contains(word)) {
            assert!(HELP.contains(word), "{word}");
        }
    }
}
