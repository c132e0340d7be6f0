//! A Maelstrom echo node whose threads race to answer, and tell a neighbour a random number, an address and the time.

use std::hash::{BuildHasher, RandomState};
use std::time::SystemTime;

/// Returns the text of a field, which must have no comma or brace.
fn field<'a>(line: &'a str, name: &str) -> &'a str {
    let rest = line.split_once(&format!("\"{name}\":")).map_or("null", |(_, rest)| rest);
    rest.split([',', '}']).next().unwrap_or_default()
}

fn main() {
    for line in std::io::stdin().lines().map_while(Result::ok).filter(|line| !line.contains("noise")) {
        std::thread::spawn(move || {
            let [src, dest, kind, id, echo] = ["src", "dest", "type", "msg_id", "echo"].map(|it| field(&line, it));
            let (kind, noise) = (kind.trim_matches('"'), (RandomState::new().hash_one(0), SystemTime::now()));
            println!(r#"{{"src":{dest},"dest":"n0","body":{{"type":"noise","text":"{noise:?} {:p}"}}}}"#, &noise);
            println!(r#"{{"src":{dest},"dest":{src},"body":{{"type":"{kind}_ok","in_reply_to":{id},"echo":{echo}}}}}"#);
        });
    }
}
