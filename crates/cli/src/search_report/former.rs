//! Recognizes the findings of older reports, whose names have a line number and no role, such as `no_panic/db.py:17`.
//!
//! Several bugs can share such a name. So it passes only to the finding that the report has had under it, and from
//! there to the next report.

use rumormill_run::Cause;
use rumormill_trace::Finding;

use super::shell_word;
use crate::output;

/// Returns `no_panic/db.py` for `no_panic/db.py:17`.
fn without_line(name: &str) -> &str {
    let name = name.lines().next().unwrap_or_default();
    let file = name.trim_end_matches(|it: char| it.is_ascii_digit() || it == ':');
    if name[file.len()..].starts_with(':') { file } else { name }
}

/// Returns the words of a text that are the same for all runs of a cause: not its numbers, nor which replica has failed.
fn constant_words(text: &str, cause: &Cause) -> Vec<String> {
    let words = text.split(|it: char| !it.is_alphanumeric() && !"-_".contains(it));
    let words = words.filter(|word| !cause.place.hosts.iter().any(|host| host == word));
    words.map(|word| word.replace(|it: char| it.is_ascii_digit(), "")).filter(|word| !word.is_empty()).collect()
}

/// Returns how well a finding of an older report fits one of today, if it does: the more, the better.
fn fit(old: &Finding, cause: &Cause, new: &Finding) -> Option<u8> {
    let are_alike = |old: &str, new: &str| constant_words(old, cause) == constant_words(new, cause);
    let former_name = cause.former_name();
    let is_in_place = old.name == former_name;
    let is_of_replica = cause.place.hosts.iter().any(|host| old.name.ends_with(&format!("/{host}")));
    let has_moved =
        without_line(&old.name) == without_line(&former_name) || is_of_replica && are_alike(&old.name, &former_name);
    // What follows the first colon is a message, which may have the run's keys and values.
    let [old_start, new_start] = [old, new].map(|it| it.headline.split(": ").next().unwrap_or_default());
    match are_alike(&old.headline, &new.headline) {
        true if is_in_place => Some(3),
        true if has_moved => Some(2),
        _ => (is_in_place && are_alike(old_start, new_start)).then_some(1),
    }
}

/// Returns the indices of the findings that one of the last report has become. They are in the order of their causes.
pub(super) fn heirs(old: &Finding, causes: &[Cause], findings: &[Finding]) -> Vec<usize> {
    let namesake = findings.iter().position(|finding| finding.name == old.name);
    if namesake.is_some() || old.former_names.is_some() {
        return Vec::from_iter(namesake);
    }
    let fits = Vec::from_iter(causes.iter().zip(findings).map(|(cause, new)| fit(old, cause, new)));
    let best = fits.iter().flatten().max();
    (0..fits.len()).filter(|index| best.is_some() && fits[*index].as_ref() == best).collect()
}

pub(super) fn inherit(old: &Finding, heir: &mut Finding) {
    let names = heir.former_names.get_or_insert_default();
    for name in old.former_names.as_deref().unwrap_or(std::slice::from_ref(&old.name)) {
        if *name != heir.name && !names.contains(name) {
            names.push(name.clone());
        }
    }
}

/// Whether a finding has inherited a name. Without its line number, that has stood for its whole file.
pub(super) fn has_had_name(finding: &Finding, name: &str) -> bool {
    finding.former_names.iter().flatten().any(|former| name == former || name == without_line(former))
}

/// Says why an old name after `--accept` does not accept a finding that it once would have.
pub(super) fn explain_unaccepted(causes: &[Cause], findings: &[Finding], accepted: &[String]) {
    for (cause, finding) in causes.iter().zip(findings).filter(|(_, finding)| !finding.is_accepted) {
        let former = cause.former_name();
        if let Some(name) = accepted.iter().find(|name| **name == former || *name == without_line(&former)) {
            let (old, new) = (shell_word(name), shell_word(&finding.name));
            output::note(&format!(
                "--accept {old} can stand for several bugs, so it covers only what an older report had under that name. \
                 If you know this one, add: --accept {new}"
            ));
        }
    }
}
