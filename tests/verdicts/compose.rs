//! A Compose file with a test template. Its server is that of the column for servers.

use crate::Defect;
use crate::support::project::Project;
use crate::support::root;

const SERVICES: &str = "
services:
  server: {image: 'store:1', command: python3 -S /store.py server $DEFECT}
  tester: {image: 'store:1', command: /entry, volumes: ['./entry:/entry', './tests:/opt/antithesis/test/v1/main']}
";

const FAULTS: &str = "faults = [at('1s', clients(1, '100ms')), at('1700ms', crash(1)), at('1800ms', restart(1))]";

fn call(operation: &str) -> String {
    format!("reply=$(echo '{{\"id\": 1, {operation}}}' | python3 -S /store.py client none)")
}

thread_local! {
    /// All defects share one image.
    static PROJECT: Project = {
        let (project, store) = (Project::empty(), root().join("tests/verdicts/programs/store.py"));
        project.pack("store", &format!("--program sh --program sleep --python --copy {store:?}:/store.py"));
        project
    };
}

pub fn run(defect: Defect) -> (i32, String) {
    PROJECT.with(|project| run_in(project, defect))
}

fn run_in(project: &Project, defect: Defect) -> (i32, String) {
    project.write("compose.yaml", &SERVICES.replace("$DEFECT", &defect.name()));
    project.script("entry", if defect == Defect::DeadClient { "setup_complete" } else { "setup_complete; sleep 999" });
    let is_ok = r#"case $reply in *'"ok"'*) ;; *) false; esac"#;
    let (write, read) = (call(r#""f": "write", "value": 7"#), call(r#""f": "read""#));
    project.script("tests/singleton_driver_write", &format!("until {write}; {is_ok}; do sleep 30; done"));
    let recovered = format!("{is_ok} || {{ echo the service never recovered; exit 1; }}");
    project.script(
        "tests/finally_read",
        &format!("sleep 1; {read}; {recovered}; always 'the value is kept' test -z \"${{reply##*7*}}\""),
    );
    project.experiment("compose('compose.yaml')", FAULTS);
    let output = project.run("run t.star --no-record --json");
    (output.code.unwrap(), output.out + &output.err)
}
