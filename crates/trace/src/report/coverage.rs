//! The part of a search's report that shows its coverage: how that has grown, and the functions that it lacks.

use std::collections::BTreeMap;
use std::fmt;

use super::charts::growth;
use crate::export::xml;
use crate::formatting::count;

/// The most names that a page lists for one file.
const NAMES_MAX: usize = 20_000;

/// A longer list is folded by its modules.
const FLAT_NAMES_MAX: usize = 40;

/// A kind of coverage over the runs of a search.
pub struct CoverageCurve {
    /// What it counts.
    pub title: &'static str,
    /// The number of runs.
    pub runs: u64,
    /// Runs that have raised the count, each with the count after it.
    pub counts: Vec<(u64, u64)>,
}

/// The functions of a program that no run has called.
pub struct UnreachedFunctions {
    /// Names the program, and says how much of it was reached.
    pub title: String,
    /// As far as they have names.
    pub names: Vec<String>,
}

pub(super) fn write(f: &mut fmt::Formatter<'_>, curves: &[CoverageCurve], files: &[UnreachedFunctions]) -> fmt::Result {
    writeln!(f, "<div class=\"columns\">")?;
    for CoverageCurve { title, runs, counts } in curves {
        let Some(&(last_run, most)) = counts.last() else { continue };
        write!(f, "<figure><h2>{}</h2>{}", xml(title), growth(title, *runs, counts))?;
        let [most, last_run, runs] = [most, last_run, *runs].map(count);
        writeln!(
            f,
            "<figcaption>{most} in all. The last new one came in run {last_run} of {runs}.</figcaption></figure>"
        )?;
    }
    writeln!(f, "</div>")?;
    if !files.is_empty() {
        writeln!(f, "<h2>Functions that were never reached</h2>")?;
        writeln!(f, "<p>No run has called them, unless the compiler has inlined the call.</p>")?;
    }
    files.iter().try_for_each(|file| write_file(f, file))
}

fn write_file(f: &mut fmt::Formatter<'_>, UnreachedFunctions { title, names }: &UnreachedFunctions) -> fmt::Result {
    if names.is_empty() {
        return writeln!(f, "<p>{}</p>", xml(title));
    }
    if names.len() <= FLAT_NAMES_MAX {
        return writeln!(
            f,
            "<details open><summary>{}</summary><pre>{}</pre></details>",
            xml(title),
            xml(&names.join("\n"))
        );
    }
    let mut modules = BTreeMap::<&str, Vec<&str>>::new();
    names.iter().take(NAMES_MAX).for_each(|name| modules.entry(module_of(name)).or_default().push(name));
    write!(f, "<details class=\"modules\"><summary>{}</summary>", xml(title))?;
    let mut others = Vec::new();
    for (module, names) in modules {
        if module.is_empty() || names.len() == 1 { others.extend(names) } else { write_module(f, module, &names)? }
    }
    if !others.is_empty() {
        write_module(f, "all others", &others)?;
    }
    if let Some(left_out @ 1..) = names.len().checked_sub(NAMES_MAX) {
        write!(f, "<p>The option --json lists {} more.</p>", count(left_out as u64))?;
    }
    writeln!(f, "</details>")
}

fn write_module(f: &mut fmt::Formatter<'_>, module: &str, names: &[&str]) -> fmt::Result {
    let (length, list) = (count(names.len() as u64), names.join("\n"));
    writeln!(f, "<details><summary>{} ({length})</summary><pre>{}</pre></details>", xml(module), xml(&list))
}

/// Returns the package of Go, the first two parts of a path in Rust or C++, or the first word of a name in C.
fn module_of(name: &str) -> &str {
    let name = name.trim_start_matches(['<', '&']);
    let path = name.split(['(', '<', '[']).next().unwrap_or(name);
    let end = if path.contains("::") {
        path.match_indices("::").take(2).last().map(|(end, _)| end)
    } else if path.contains('.') {
        let last_folder = path.rfind('/').unwrap_or(0);
        path[last_folder..].find('.').map(|dot| last_folder + dot)
    } else {
        let begins_word =
            |pair: &[u8]| pair[0].is_ascii_lowercase() && !pair[1].is_ascii_lowercase() && pair[1].is_ascii();
        path.as_bytes().windows(2).position(begins_word).map(|last| last + 1)
    };
    &path[..end.unwrap_or(0)]
}

#[test]
fn names_are_grouped_as_their_language_does() {
    let names = [
        "go.etcd.io/raft/v3.(*raft).Step",
        "<store::log::Log as core::fmt::Debug>::fmt",
        "rocksdb::Flush(std::string const&)",
        "clusterCron",
        "heap_insert",
        "main",
    ];
    assert_eq!(names.map(module_of), ["go.etcd.io/raft/v3", "store::log", "rocksdb", "cluster", "heap", ""]);
}
