//! Neither what a program prints nor how we word a message decides a verdict, or what a failure shrinks to.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use rumormill::sim::Settings;
use rumormill::sim::search::{Counterexample, Finding, Search, Subject};
use rumormill_core::Duration;
use rumormill_core::facts::{Complaint, HUNG, REFUSED, STUCK, UNDECIDED};
use rumormill_core::plan::{Clients, Fault, FileSystemModel, Nemesis, Plan};
use rumormill_core::property::{Evidence, Monitor, Property, Rule};
use rumormill_core::secrets::Masks;
use rumormill_core::trace::{Event, Kind};
use rumormill_supervisor::{Deployment, Environment, Installation, Supervised};
use serde_json::{Value, json};

use crate::supervised::write;
use crate::support::{folder, run};

const PHRASES: [&str; 9] = [
    REFUSED,
    UNDECIDED,
    STUCK,
    HUNG,
    "db exited with the code 3",
    "panicked at src/main.rs:1:1",
    "#7 {\"f\":\"read\"}",
    "after open /host/log",
    "the power cut loses write /host/log",
];

#[test]
fn a_server_that_prints_our_own_phrases_is_reported_as_a_crash() {
    for phrase in PHRASES {
        let folder = folder();
        let script = format!("sleep 1; echo '{phrase} bad state' >&2; kill -SEGV $$");
        write(folder.path(), 1, &format!(r#"servers([host("db", ["sh", "-c", {script:?}])])"#), r#"at("3s", wait())"#);
        let output = run(folder.path(), ["explore", "t.star", "--seeds=1..2"]).expect(1);
        assert!(output.out.contains("(SIGSEGV)") && output.out.contains("bad state"), "{output:#?}");
        assert!(fs::read_dir(folder.path().join("failures")).unwrap().count() > 0, "{phrase}");
        let alone = run(folder.path(), ["run", "t.star", "--no-record"]).expect(1);
        assert!(alone.out.contains("(SIGSEGV)") && !alone.out.contains("had not finished"), "{alone:#?}");
    }
}

type Reword = fn(&str) -> String;

struct Reworded(Box<dyn Monitor + Send>, Reword);

impl Monitor for Reworded {
    fn event(&mut self, event: &Event) -> Result<(), String> {
        self.0.event(event)
    }

    fn conclude(&mut self) -> Result<(), Complaint> {
        self.0.conclude().map_err(|complaint| complaint.reworded(self.1))
    }

    fn reads(&self, kind: Kind) -> bool {
        self.0.reads(kind)
    }

    fn fork(&self) -> Option<Box<dyn Monitor + Send>> {
        Some(Box::new(Self(self.0.fork()?, self.1)))
    }

    fn evidence(&self) -> Evidence {
        self.0.evidence()
    }
}

fn reworded(mut property: Property<Supervised>, reword: Reword) -> Property<Supervised> {
    property.rule = match property.rule {
        Rule::Reported(check) => Rule::Reported(Arc::new(move |host| Some(check(host)?.reworded(reword)))),
        Rule::Trace(new) => Rule::Trace(Arc::new(move || Box::new(Reworded(new(), reword)))),
        _ => panic!("{} has messages that this test does not change", property.name),
    };
    property
}

fn shrunk(servers: &Value, mut plan: Plan, reword: Reword) -> Counterexample {
    let no_images = &mut |_: &str, _: &Path| Err(String::new());
    let folder = Path::new("/");
    let installation = Installation::new(folder, &Environment::current());
    let deployment = Deployment::servers(
        installation,
        servers.clone(),
        Masks::NONE,
        folder,
        Duration::from_secs(30),
        no_images,
        |_| unreachable!("no host has requests"),
    )
    .unwrap();
    plan.disk.latency = Duration::ZERO;
    plan.add_machine_defaults(FileSystemModel::Default, None);
    deployment.aim(&mut plan);
    let properties: Vec<_> = deployment.properties().into_iter().map(|property| reworded(property, reword)).collect();
    let subject = Subject::new(properties.clone())
        .configured_by(move |parameters| Ok(deployment.config(parameters)?.reusing()), &properties)
        .with_cost_of_processes();
    let settings = |seed| Settings { plan: plan.clone(), ..Settings::new(seed, 2) };
    match Search::of(subject, 1..=20, settings).threads(1).run().finding {
        Some(Finding::Counterexample(found)) => *found,
        other => panic!("{other:?}"),
    }
}

#[test]
fn reworded_failures_shrink_to_the_same_plans() {
    let shell = |name: &str, script: &str| json!({ "name": name, "command": ["sh", "-c", script] });
    let fails_at_restart = "test -e started && kill -SEGV $$; touch started; sync; sleep 1000";
    let mut forgets_writes = shell("client", r#"sed -uE 's/.*("id":[0-9]+).*/{\1,"type":"ok","value":null}/'"#);
    forgets_writes["client"] = true.into();
    let faults = Plan::default().with_nemesis(Nemesis::new(Duration::from_secs(2)));
    let calls = faults.clone().with_fault(Duration::ZERO, Fault::Clients(Clients::new(2, Duration::from_secs(1))));
    for (servers, plan, property) in [
        (json!({ "hosts": [shell("a", fails_at_restart), shell("b", fails_at_restart)] }), faults, "no_error"),
        (json!({ "hosts": [shell("a", "sleep 1000"), forgets_writes], "workload": "register" }), calls, "linearizable"),
    ] {
        let original = shrunk(&servers, plan.clone(), |text| text.into());
        assert_eq!(original.report.violations[0].property, property);
        assert!(original.tries > 1);
        let wordings: [Reword; 2] = [|_| "something is wrong".into(), |text| PHRASES.concat() + &text.to_uppercase()];
        for reword in wordings {
            let other = shrunk(&servers, plan.clone(), reword);
            assert_ne!(other.reason, original.reason);
            assert_eq!((&other.settings, other.tries), (&original.settings, original.tries));
        }
    }
}
