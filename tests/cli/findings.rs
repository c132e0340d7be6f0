//! A night's search: `--keep-going`, its report, the findings of the last one, `--accept` and `--junit`.

use std::time::Duration;

use serde_json::Value;

use crate::fixes::run_printed_commands;
use crate::support::processes::signal;
use crate::support::project::Project;
use crate::support::{finish, rumormill, within};

/// Each run draws one byte, and breaks the assertion that `broken` names for its remainder by four.
fn dice(project: &Project, broken: &str) {
    let draw = "byte=$(od -An -N1 -tu1 /dev/urandom); echo \"drew <b>$byte\"";
    let check = "always \"${1:-luck}\" test -z \"$1\"";
    project.script("a.sh", &format!("{draw}; set -- {broken}; shift $((byte % 4)); {check}; sleep 9"));
    project.experiment("[host('a', ['./a.sh'])]", "faults = [at('0s', nemesis('1s', kinds = ['pause']))]");
}

fn trends(found: &Value) -> Vec<String> {
    let trend =
        |finding: &Value| format!("{} {}", finding["name"].as_str().unwrap(), finding["trend"].as_str().unwrap());
    let mut trends = Vec::from_iter(found["findings"].as_array().unwrap().iter().map(trend));
    trends.sort();
    trends
}

const NIGHT: &str = "explore t.star --seeds 1..24 --keep-going --report night.html";

#[test]
fn findings_are_new_then_ongoing_or_gone_and_can_be_accepted() {
    let project = Project::empty();
    dice(&project, "apples pears '' ''");
    let screen = crate::fixes::screen_of(project.run(NIGHT));
    assert!(screen.starts_with("FAILED: 2 findings in "), "{screen}");
    assert!(run_printed_commands(&screen, || project.command()).contains(&"Share it"));
    let report = project.read("night.html");
    assert_eq!(report.matches("<article").count(), 2);
    assert!(report.contains("drew &lt;b&gt;") && !report.contains("<script"), "logs are text");

    dice(&project, "apples '' plums ''");
    let found = project.run(&format!("{NIGHT} --json --accept assertions/apples --junit j.xml")).expect(1).json();
    assert_eq!(trends(&found), ["assertions/apples ongoing", "assertions/pears gone", "assertions/plums new"]);
    let count = "import xml.etree.ElementTree as t; s = t.parse('j.xml'); \
        assert [c.get('name') for c in s.iterfind('.//testcase[failure]')] == ['assertions/plums']; \
        assert 'assertions/apples' in [c.get('name') for c in s.iterfind('.//testcase[skipped]')]";
    project.shell(&format!("python3 -c \"{count}\""));

    let accepted = project.run(&format!("{NIGHT} --accept assertions/apples --accept assertions/plums"));
    accepted.expect(0).expect_stdout(&["Only accepted failures: 2 findings", "2 ongoing"]);
    project.run(&format!("{NIGHT} --previous a.sh")).expect(2).expect_stderr(&["it is not the report of a search"]);
}

#[test]
fn merged_shards_have_each_finding_once() {
    let project = Project::empty();
    dice(&project, "apples pears '' ''");
    for shard in ["1/2", "2/2"] {
        project.run(&format!("explore t.star --seeds 1..24 --keep-going --shard {shard}")).expect(1);
    }
    let found = project.run("merge . --json --report night.html").expect(1).json();
    assert_eq!(trends(&found), ["assertions/apples new", "assertions/pears new"]);
    assert_eq!(project.read("night.html").matches("<details class=\"logs\"").count(), 2);
}

#[test]
fn an_interrupted_search_still_writes_its_findings() {
    let project = Project::empty();
    dice(&project, "apples apples apples apples");
    let words = "explore t.star --time-budget 1h --keep-going --report night.html --junit j.xml".split(' ');
    let search = rumormill(project.path()).args(words).spawn().unwrap();
    let has_failed = || project.path().join("failures").read_dir().is_ok_and(|mut files| files.next().is_some());
    let has_failed = within(Duration::from_secs(120), has_failed);
    signal(search.id(), "INT");
    let output = finish(search).expect(130);
    assert!(has_failed, "{output:#?}");
    assert!(project.read("night.html").contains("assertions/apples") && project.read("j.xml").contains("<failure"));
}
