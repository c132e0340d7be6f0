//! The table of faults and services: in the terminal, in JSON and in the report.

use crate::support::project::Project;

/// Keeps the runs short.
const BRIEF: &str = "--outage 3s --stay 2s --within 10s --duration 1s";

/// With `BUG=yes`, api is unhealthy for good once db has restarted.
const FILE: &str = r#"
x-all: &all {image: "sh:1", volumes: ["state:/state"], stop_grace_period: 1s}
services:
  db:
    <<: *all
    command: [sh, -c, "test -e /state/first && : >/state/again; : >/state/first; exec sleep infinity"]
  api:
    <<: *all
    command: sleep infinity
    healthcheck: {test: "test ${BUG:-no} = no || test ! -e /state/again", interval: 4s, retries: 1}
volumes: {state: }
"#;

fn project() -> Project {
    let project = Project::with_shell(&[]);
    project.write("my <app>.yaml", FILE);
    project
}

#[test]
fn a_failing_row_heads_the_failure_and_its_command_replays_it() {
    let project = project();
    let shell = |line: &str| {
        project.shell(&format!("export RUMORMILL_CACHE=$PWD/cache; {line} >out 2>&1 || echo exit $? >>out"));
        project.read("out")
    };
    let program = env!("CARGO_BIN_EXE_rumormill");
    let options = format!("--crashes --seeds=7..8 'my <app>.yaml' {BRIEF} --threads 1 --report r.html");
    let out = shell(&format!("BUG=yes '{program}' explore {options}"));
    let line = |start: &str| out.lines().find(|line| line.starts_with(start)).unwrap_or_else(|| panic!("{out}"));
    assert!(line("fault ").split_whitespace().eq(["fault", "db", "api"]), "{out}");
    assert!(line("kill db for 2s ").ends_with("never recovers"), "{out}");
    assert!(line("freeze db for 2s ").ends_with("unaffected"), "{out}");
    assert!(line("cut off api for 3s ").contains(" not checked "), "{out}");
    assert!(line("FAILED: api never recovered").ends_with("(in the row `stop db for 2s`)"), "{out}");
    assert!(out.contains("1 more row not tried") && out.ends_with("exit 1\n"), "{out}");

    let command = line("    BUG=yes ");
    assert!(command.ends_with(&format!("{BRIEF} --seed 7 --fault 'stop db for 2s'")), "{command}");
    let replay = shell(command);
    assert!(replay.contains("api never recovers") && replay.ends_with("exit 1\n"), "{replay}");
    project.run("logs latest api").expect(0).expect_stdout(&["! api is well", "! api never recovers"]);

    let page = project.read("r.html");
    assert_eq!(page.matches("<span>never recovers</span>").count(), 6);
    assert_eq!(page.matches("--seed 7 --fault").count(), page.matches("</summary></details></th>").count());
    assert!(page.contains("<h1>my &lt;app&gt;.yaml") && !page.contains("<app>"));
    assert!(page.contains("<b>Failed:</b> api never recovered"), "the failing run is missing");
}

#[test]
fn a_pass_ends_with_its_basis_and_one_seed_has_no_table() {
    let project = project();
    let explore = |options: &str| {
        project.run(&format!("explore 'my <app>.yaml' {BRIEF} --crashes no --threads 1 --no-guidance {options}"))
    };
    let out = explore("--seeds 1..2 --report r.html").expect(0).expect_stderr(&["random faults follow"]).out;
    assert!(out.contains("\nNo failure in 22 runs") && !out.contains("handler calls"), "{out}");
    assert!(out.contains("add --crashes.\nPower cuts, which lose"), "{out}");
    let page = project.read("r.html");
    assert!(page.contains("No data was checked") && page.contains("<summary>freeze db for 2s"));

    assert!(explore("--seed 2 --json").expect(0).json()["table"].is_null());
    let found = explore("--seed 3 --table --json").expect(0).json();
    let command = found["table"]["rows"][0]["command"].as_str().unwrap();
    assert!(command.ends_with("--crashes no --table --seed 3 --fault none"), "{command}");

    explore("--report missing/r.html").expect(2).expect_stderr(&["there is no folder missing"]);
    explore("--report other.yaml").expect(2).expect_stderr(&["ends in .html"]);
}

#[test]
fn an_inconclusive_run_gives_no_advice_in_starlark() {
    let project = Project::with_shell(&[]);
    project.write("compose.yaml", "services: {a: {image: 'sh:1', command: sleep infinity}}");
    for command in ["run compose.yaml", "explore compose.yaml --seeds 1..1 --threads 1"] {
        let out = project.run(&format!("{command} {BRIEF}")).expect(3).out;
        assert!(out.contains("inconclusive: ") && !out.contains("say so") && !out.contains("passed: "), "{out}");
    }
}
