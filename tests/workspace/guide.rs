//! Checks that the manual is consistent with the code.

use std::path::Path;

use crate::code::text;

fn first_block(markdown: &str) -> String {
    let (_, rest) = markdown.split_once("```rust").unwrap();
    let (_, rest) = rest.split_once('\n').unwrap();
    rest.split_once("```").unwrap().0.trim().to_string()
}

#[test]
fn guide_example_matches_crate_template() {
    let guide = first_block(&text(Path::new("docs/test/first-protocol.md")));
    let template = text(Path::new("crates/cli/src/new/template/src/lib.rs"));
    assert!(template.contains(&guide), "rumormill new writes another protocol than the guide explains");
    let lines = guide.lines().filter(|line| !line.trim().is_empty()).count();
    assert!(lines <= 70, "{lines} lines are too many for a first example");
}

#[test]
fn guide_index_lists_every_page() {
    let index = text(Path::new("docs/README.md"));
    for page in crate::code::files("docs", &[".md"]) {
        let name = page.file_name().unwrap().to_string_lossy().into_owned();
        assert!(name == "README.md" || index.contains(&format!("({name})")), "{name} is not in docs/README.md");
    }
}

/// These guides' code needs crates that the facade's doctests lack, so it is quoted from files that are compiled.
#[test]
fn excerpts_match_their_sources() {
    let words = |code: &str| code.split_whitespace().collect::<Vec<_>>().join(" ");
    let of_tokio = ["tests/template-tokio/simulation.rs", "tests/sdk/tokio/manual.rs"];
    for (page, files) in [("docs/test/wrapping.md", &["benches/real-bugs/src/raft.rs"][..]), ("docs/test/tokio.md", &of_tokio)] {
        let (page, source) = (text(Path::new(page)), files.iter().map(|it| text(Path::new(it))).collect::<String>());
        let excerpts: Vec<&str> = page.split("```rs\n").skip(1).filter_map(|rest| rest.split("```").next()).collect();
        assert!(!excerpts.is_empty());
        for excerpt in excerpts {
            assert!(words(&source).contains(&words(excerpt)), "{files:?} no longer contain:\n{excerpt}");
        }
    }
}

/// Returns the attributes of each code block that rustdoc treats as Rust, including blocks with no language tag.
fn rust_blocks(markdown: &str) -> Vec<&str> {
    let opening = markdown.lines().filter_map(|line| line.trim().strip_prefix("```")).step_by(2);
    opening
        .filter(|fence| fence.is_empty() || ["rust", "no_run", "ignore"].iter().any(|it| fence.contains(it)))
        .collect()
}

#[test]
fn every_rust_block_in_the_guide_is_a_doctest() {
    assert_eq!(rust_blocks("```sh\na\n```\n```\nb\n```\n```rust,ignore\nc\n```"), ["", "rust,ignore"]);
    let facade = text(Path::new("crates/rumormill/src/lib.rs"));
    for page in crate::code::files("docs", &[".md"]) {
        let (name, markdown) = (page.file_name().unwrap().to_string_lossy(), text(&page));
        let blocks = rust_blocks(&markdown);
        assert!(!blocks.iter().any(|fence| fence.contains("ignore")), "{name} has an ignored block; use no_run");
        // The tutorial's blocks form one file, which tests/new compiles and runs.
        if blocks.is_empty() || name == "find-a-bug.md" {
            continue;
        }
        let include = format!("include_str!(\"../docs/{name}\")");
        assert!(facade.contains(&include), "{name} has Rust blocks; add {include} to crates/rumormill/src/lib.rs");
        let link = Path::new("crates/rumormill").join(&page);
        assert!(text(&link) == markdown, "{} must be a symbolic link to {}", link.display(), page.display());
    }
}
