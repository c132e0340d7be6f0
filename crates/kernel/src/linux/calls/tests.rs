//! Generates the manual's list of system calls from the table.

use super::{ROWS, Support};

const PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/system-calls.md");

const INTRODUCTION: &str = "# System calls

This is what [the simulated Linux](linux.md) does with each system call of Linux 6.1. A newer call fails with `ENOSYS`.
The page is generated from [the kernel's table](../../crates/kernel/src/linux/calls/rows.rs).
";

const SECTIONS: [(&str, &str); 6] = [
    (
        "Whole",
        "Fully simulated system calls follow their man pages, within [the limits of the model](linux.md#limits).",
    ),
    ("Partial", "Some system calls are simulated in part. Each missing operation is ignored, declined or refused."),
    (
        "Native",
        "Native system calls concern only a process's own memory and registers, so the real kernel performs them.",
    ),
    (
        "Ignored",
        "Ignored system calls succeed without an effect. A run's summary and a failure's explanation name those that were made.",
    ),
    (
        "Declined",
        "Declined system calls fail as on a kernel that lacks them, so a program takes its fallback. \
         A run's summary names them.",
    ),
    (
        "Refused",
        "A refused system call ends the search with its name and exit code 2, which is neither a bug nor a pass.",
    ),
];

fn section_and_remark(support: &Support) -> (&'static str, &'static str) {
    match support {
        Support::Whole(_) => ("Whole", ""),
        Support::Partial(_, remark) => ("Partial", remark),
        Support::Native => ("Native", ""),
        Support::Ignored(remark) => ("Ignored", remark),
        Support::Declined(_, remark) => ("Declined", remark),
        Support::Refused => ("Refused", ""),
    }
}

fn page() -> String {
    let mut page = INTRODUCTION.to_string();
    for (title, introduction) in SECTIONS {
        page += &format!("\n## {title}\n\n{introduction}\n\n");
        let rows = ROWS.iter().map(|row| (section_and_remark(&row.support), format!("`{}`", row.name())));
        let mut rows: Vec<_> = rows.filter(|((section, _), _)| *section == title).collect();
        rows.sort();
        for group in rows.chunk_by(|one, other| one.0 == other.0) {
            let names: Vec<&str> = group.iter().map(|(_, name)| name.as_str()).collect();
            let lines: Vec<String> = names.chunks(8).map(|line| line.join(", ")).collect();
            page += &match group[0].0.1 {
                "" => format!("{}\n", lines.join(",\n")),
                remark => format!("- {}: {remark}.\n", lines.join(",\n  ")),
            };
        }
    }
    page
}

#[test]
fn the_manual_lists_the_table() {
    if std::env::var_os("RUMORMILL_UPDATE_MANUAL").is_some() {
        std::fs::write(PATH, page()).unwrap();
    }
    let is_current = std::fs::read_to_string(PATH).unwrap() == page();
    assert!(is_current, "docs/reference/system-calls.md is out of date; run this test with RUMORMILL_UPDATE_MANUAL=1");
}

#[test]
fn every_call_of_linux_6_1_has_a_row() {
    let missing: Vec<i64> = (0..=334).chain(424..=450).filter(|it| ROWS.iter().all(|row| row.number != *it)).collect();
    assert_eq!(missing, []);
}
