//! A night's search: `--keep-going`, its report, the findings of the last one, `--accept` and `--junit`.

use std::io::{BufRead, BufReader, Read};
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
    // `timeout` sends one to the command, and one to its process group.
    ["TERM"; 2].iter().for_each(|name| signal(search.id(), name));
    let output = finish(search).expect(130);
    assert!(has_failed, "{output:#?}");
    assert!(project.read("night.html").contains("assertions/apples") && project.read("j.xml").contains("<failure"));
}

#[test]
fn a_table_is_printed_while_the_search_goes_on() {
    let project = Project::with_shell(&[]);
    let service = "{image: 'sh:1', command: [sleep, '9999'], healthcheck: {test: [CMD, sleep, '0'], interval: 20s}}";
    project.write("compose.yaml", &format!("services: {{a: {service}}}"));
    let words = "explore compose.yaml --time-budget 100s --report night.html".split(' ');
    let mut search = project.command().args(words).spawn().unwrap();
    let mut out = BufReader::new(search.stdout.take().unwrap());
    let has_table = out.by_ref().lines().any(|line| line.unwrap().starts_with("replay a row"));
    signal(search.id(), "TERM");
    let mut rest = String::new();
    out.read_to_string(&mut rest).unwrap();
    assert!(has_table && rest.contains("Interrupted") && !rest.contains("replay a row"), "{rest}");
    assert_eq!(search.wait().unwrap().code(), Some(130));
    assert!(project.read("night.html").contains("kill a"));
}

const CRASHES: &str = "explore t.star --seeds 1..40 --no-guidance --keep-going --json --report night.html";

/// Builds two programs from one source, and runs three replicas of the first. Each has these bugs of `findings.c`.
fn crashing(project: &Project, above: &str, cache: u8, ledger: u8) {
    project.write("p.c", &format!("{above}{}", include_str!("findings.c")));
    project.shell("cc -w -o cache p.c; cp cache ledger");
    let host = |name, program, bugs| format!("host('{name}', ['./{program}'], environment = {{'BUGS': '{bugs}'}})");
    let caches = ["cache1", "cache2", "spare"].map(|name| host(name, "cache", cache)).join(", ");
    project.experiment(&format!("[{caches}, {}]", host("ledger", "ledger", ledger)), "stop = time_limit('1s')");
}

/// Returns the names and the trends without the marks of their lines.
fn unmarked(found: &Value) -> Vec<String> {
    let without_mark = |trend: String| trend.split_once('#').map(|(name, rest)| format!("{name}{}", &rest[6..]));
    let mut trends = Vec::from_iter(trends(found).into_iter().map(|it| without_mark(it.clone()).unwrap_or(it)));
    trends.sort();
    trends
}

#[test]
fn a_crash_is_known_by_its_role_and_its_place() {
    let project = Project::empty();
    crashing(&project, "", 1, 0);
    let found = project.run(CRASHES).expect(1).json();
    assert_eq!(unmarked(&found), ["no_error/cache/main:SIGSEGV new"], "replicas share a finding");
    let accepting = format!("{CRASHES} --accept '{}'", found["findings"][0]["name"].as_str().unwrap());

    crashing(&project, "int unrelated(int n) {\n    return n * n;\n}\n", 1 | 2, 1 | 4 | 8);
    let found = project.run(&accepting).expect(1).json();
    let expected = [
        "no_error/cache/main:SIGSEGV new",
        "no_error/cache/main:SIGSEGV ongoing",
        "no_error/ledger/die:exit code 1 new",
        "no_error/ledger/die:exit code 1 new",
        "no_error/ledger/main:SIGSEGV new",
    ];
    assert_eq!(unmarked(&found), expected);
    for finding in found["findings"].as_array().unwrap() {
        assert_eq!(finding["is_accepted"], finding["trend"] == "ongoing", "{finding}");
    }
}

/// Writes the list of a report from before names had roles.
fn write_old_report(project: &Project, name: &str, headline: &str) {
    let list =
        serde_json::json!([{"name": name, "headline": headline, "count": 1, "trend": "new", "is_accepted": true}]);
    project.write("night.html", &format!(r#"<pre id="findings-json" hidden="">{list}</pre>"#));
}

#[test]
fn an_old_name_accepts_only_what_the_old_report_had() {
    let project = Project::empty();
    let accepting = format!("{CRASHES} --accept no_error/SIGSEGV");
    crashing(&project, "", 1, 0);
    project.run(&accepting).expect(1).expect_stderr(&["add: --accept 'no_error/cache/main:SIGSEGV#"]);
    write_old_report(&project, "no_error/SIGSEGV", "spare was killed by signal 11 (SIGSEGV)");
    assert_eq!(unmarked(&project.run(&accepting).expect(0).json()), ["no_error/cache/main:SIGSEGV ongoing"]);
    project.run(&accepting).expect(0);

    crashing(&project, "", 1, 1);
    write_old_report(&project, "no_error/SIGSEGV", "spare was killed by signal 11 (SIGSEGV)");
    let found = project.run(&accepting).expect(1).json();
    assert_eq!(unmarked(&found), ["no_error/cache/main:SIGSEGV ongoing", "no_error/ledger/main:SIGSEGV new"]);
    project.run(&accepting).expect(1);
}

#[test]
fn exceptions_in_files_of_one_name_are_apart_and_outlast_an_edit() {
    let project = Project::empty();
    let check =
        "def check(draw, table):\n    if draw == 1:\n        table['x']\n    if draw == 2:\n        table['x']\n";
    ["a/util.py", "b/util.py"].iter().for_each(|file| project.write(file, check));
    let start = "def on_start(self, cx):\n        a.util.check(cx.random.randrange(9), {})\n        \
        b.util.check(cx.random.randrange(2), {})\n        cx.done()";
    let imports = "import a.util, b.util\nfrom rumormill import Protocol";
    project.write("p.py", &format!("{imports}\nclass P(Protocol):\n    {start}\n"));
    let night = "explore p.py --peers 1 --seeds 1..60 --no-guidance --keep-going --json --report night.html";
    write_old_report(&project, "no_panic/util.py:5", "peer 1 raised KeyError: 'y'");
    let first = project.run(night).expect(1).json();
    let expected = ["a/util.py:check:KeyError new", "a/util.py:check:KeyError ongoing", "b/util.py:check:KeyError new"];
    assert_eq!(unmarked(&first), expected.map(|name| format!("no_panic/{name}")));

    project.write("a/util.py", &check.replace("table):\n", "table):\n    draw += 0\n    draw *= 1\n"));
    let ongoing = Vec::from_iter(trends(&first).iter().map(|trend| trend.replace(" new", " ongoing")));
    assert_eq!(trends(&project.run(night).expect(1).json()), ongoing);
}
