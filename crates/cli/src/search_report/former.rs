//! Recognizes the findings of older reports, whose names have a line number and no role, such as `no_panic/db.py:17`.
//!
//! Several bugs can share such a name. The name therefore passes only to the finding that best matches the old one,
//! which keeps it among its `former_names` for the next report.

use rumormill_run::Cause;
use rumormill_trace::Finding;

use super::shell_word;
use crate::output;

/// Returns `no_panic/db.py` for `no_panic/db.py:17`.
fn without_line(name: &str) -> &str {
    let name = name.lines().next().unwrap_or_default();
    let file = name.trim_end_matches(|letter: char| letter.is_ascii_digit() || letter == ':');
    if name[file.len()..].starts_with(':') { file } else { name }
}

/// Returns the words of a text that are the same in all runs of a cause, which leaves out digits and host names.
fn constant_words(text: &str, cause: &Cause) -> Vec<String> {
    let mut words = Vec::new();
    for word in text.split(|letter: char| !letter.is_alphanumeric() && !"-_".contains(letter)) {
        let is_host = cause.place.hosts.iter().any(|host| host == word);
        let word = word.replace(|letter: char| letter.is_ascii_digit(), "");
        if !is_host && !word.is_empty() {
            words.push(word);
        }
    }
    words
}

/// Whether two texts differ only in what varies between the runs of a cause.
fn are_alike(old: &str, new: &str, cause: &Cause) -> bool {
    constant_words(old, cause) == constant_words(new, cause)
}

/// Returns a headline without the message after its first colon, which may have one run's keys and values.
fn without_message(headline: &str) -> &str {
    headline.split(": ").next().unwrap_or_default()
}

/// How well a finding of an older report matches a current one, from worst to best.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Similarity {
    /// The names are equal, and the headlines differ in their messages.
    OtherMessage,
    /// The headlines are alike, but the failure is on another line or another replica.
    Moved,
    /// The names are equal, and the headlines are alike.
    Same,
}

/// Compares a finding of an older report with `new`, the finding of `cause`. Returns `None` if they are unrelated.
fn similarity(old: &Finding, cause: &Cause, new: &Finding) -> Option<Similarity> {
    let former_name = cause.former_name();
    let has_same_headline = are_alike(&old.headline, &new.headline, cause);
    if old.name == former_name {
        if has_same_headline {
            return Some(Similarity::Same);
        }
        if are_alike(without_message(&old.headline), without_message(&new.headline), cause) {
            return Some(Similarity::OtherMessage);
        }
        return None;
    }
    let is_in_same_file = without_line(&old.name) == without_line(&former_name);
    let names_replica = cause.place.hosts.iter().any(|host| old.name.ends_with(&format!("/{host}")));
    let is_on_other_replica = names_replica && are_alike(&old.name, &former_name, cause);
    if has_same_headline && (is_in_same_file || is_on_other_replica) { Some(Similarity::Moved) } else { None }
}

/// Returns the indices of the `findings` that continue `old`, a finding of the last report. `findings[i]` is the
/// finding of `causes[i]`.
pub(super) fn successors(old: &Finding, causes: &[Cause], findings: &[Finding]) -> Vec<usize> {
    if let Some(index) = findings.iter().position(|finding| finding.name == old.name) {
        return vec![index];
    }
    // Only older reports lack this field. The names of any other must match exactly.
    if old.former_names.is_some() {
        return Vec::new();
    }
    let scores: Vec<_> = causes.iter().zip(findings).map(|(cause, new)| similarity(old, cause, new)).collect();
    let Some(&best) = scores.iter().flatten().max() else { return Vec::new() };
    (0..scores.len()).filter(|&index| scores[index] == Some(best)).collect()
}

/// Adds the old-style names of `old` to the former names of its successor.
pub(super) fn inherit_names(old: &Finding, successor: &mut Finding) {
    let old_names = old.former_names.as_deref().unwrap_or(std::slice::from_ref(&old.name));
    let names = successor.former_names.get_or_insert_default();
    for name in old_names {
        if *name != successor.name && !names.contains(name) {
            names.push(name.clone());
        }
    }
}

/// Whether `name` is one of a finding's former names, with or without the line number.
pub(super) fn has_had_name(finding: &Finding, name: &str) -> bool {
    finding.former_names.iter().flatten().any(|former| name == former || name == without_line(former))
}

/// Says why an old name after `--accept` does not accept a finding that it once would have.
pub(super) fn explain_unaccepted(causes: &[Cause], findings: &[Finding], accepted: &[String]) {
    for (cause, finding) in causes.iter().zip(findings).filter(|(_, finding)| !finding.is_accepted) {
        let former = cause.former_name();
        if let Some(name) = accepted.iter().find(|name| **name == former || *name == without_line(&former)) {
            let old = shell_word(name);
            let new = shell_word(&finding.name);
            output::note(&format!(
                "--accept {old} can stand for several bugs, so it covers only what an older report had under that name. \
                 If you know this one, add: --accept {new}"
            ));
        }
    }
}
