//! Checks that the manual is consistent with the code.

use std::path::Path;

use crate::code::text;
use crate::tidy::anchor;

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
        let name = page.strip_prefix("docs").unwrap().to_string_lossy();
        assert!(name == "README.md" || index.contains(&format!("({name})")), "{name} is not in docs/README.md");
    }
}

/// These guides' code needs crates that the facade's doctests lack, so it is quoted from files that are compiled.
#[test]
fn excerpts_match_their_sources() {
    let words = |code: &str| code.split_whitespace().collect::<Vec<_>>().join(" ");
    let of_tokio = ["tests/template-tokio/simulation.rs", "tests/sdk/tokio/manual.rs"];
    for (page, files) in
        [("docs/test/wrapping.md", &["benches/real-bugs/src/raft.rs"][..]), ("docs/test/tokio.md", &of_tokio)]
    {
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
    let includes = facade.split("include_str!(\"").skip(1).filter_map(|rest| rest.split('"').next());
    let included: Vec<String> = includes.map(|link| text(&Path::new("crates/rumormill/src").join(link))).collect();
    for page in ["docs", "systems"].into_iter().flat_map(|folder| crate::code::files(folder, &[".md"])) {
        let (name, markdown) = (page.display(), text(&page));
        let blocks = rust_blocks(&markdown);
        assert!(!blocks.iter().any(|fence| fence.contains("ignore")), "{name} has an ignored block; use no_run");
        // The tutorial's blocks form one file, which tests/new compiles and runs.
        let is_tested = blocks.is_empty() || page.ends_with("find-a-bug.md") || included.contains(&markdown);
        assert!(is_tested, "{name} has Rust blocks; link it in crates/rumormill/docs, and include that in lib.rs");
    }
}

#[test]
fn the_manual_and_the_readme_stay_short() {
    let words = |page: &Path| text(page).split_whitespace().count();
    let pages = crate::code::files("docs", &[".md"]);
    let manual: usize = pages.iter().filter(|page| !page.ends_with("commands.md")).map(|page| words(page)).sum();
    assert!(manual <= 42_000, "docs/ has {manual} words");
    let readme = words(Path::new("README.md"));
    assert!(readme < 900, "README.md has {readme} words");
}

/// Returns the numbers of a text in their order, as they are written.
fn numbers(text: &str) -> Vec<&str> {
    let words = text.split_whitespace().map(|word| word.trim_matches(|letter: char| letter.is_ascii_punctuation()));
    words.filter(|word| word.replace(',', "").parse::<f64>().is_ok()).collect()
}

/// A figure in the README is the text of a link. One paragraph or row of the linked section must have the same numbers.
#[test]
fn the_figures_of_the_readme_are_those_of_their_pages() {
    let readme = text(Path::new("README.md"));
    let links = readme.split('[').filter_map(|rest| rest.split_once(')')?.0.split_once("]("));
    let figures: Vec<_> =
        links.filter(|(claim, link)| link.contains("results/") && !numbers(claim).is_empty()).collect();
    assert!(figures.len() >= 8, "{figures:?}");
    for (claim, link) in figures {
        let (page, wanted) = link.split_once('#').unwrap();
        let page = text(Path::new(page));
        let section = page.split("\n## ").find(|section| anchor(section.lines().next().unwrap()) == wanted).unwrap();
        let has_claim = |passage| {
            let mut stated = numbers(passage).into_iter();
            numbers(claim).iter().all(|claimed| stated.any(|number| number == *claimed))
        };
        let mut passages = section.split("\n\n").flat_map(|paragraph| paragraph.split("|\n"));
        assert!(passages.any(has_claim), "{link} does not say {claim:?}");
    }
}
