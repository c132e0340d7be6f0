//! Tests of experiment files: semantics, error locations, and the sandbox.

use std::time::Duration;

use proptest::prelude::*;
use rumormill_core::plan::{Fault, Latency, Peers};
use rumormill_core::{Topology, Value};
use serde_json::json;

use super::{Experiment, Gallery, Setup, Values, fuzz_experiment};

/// Returns a minimal experiment file with these additional arguments.
fn file(arguments: &str) -> String {
    format!(
        "experiment(title = \"T\", protocol = \"flood\", parameters = [count(\"peers\", 10, min = 1)], {arguments})"
    )
}

fn read(source: &str) -> Result<Experiment, String> {
    Experiment::read("it", source, None).map_err(|problem| problem.to_string())
}

fn setup(arguments: &str) -> Setup {
    read(&file(arguments)).unwrap().resolve(&Values::new()).unwrap()
}

fn error_of(arguments: &str) -> String {
    read(&file(arguments)).unwrap_err()
}

fn gallery() -> Gallery {
    Gallery::empty().with_embedded(rumormill_test_kit::FLOOD_EXPERIMENTS)
}

#[test]
fn user_parameter_values_override_defaults() {
    let flood = gallery().find("flood").unwrap();
    let chosen = Values::from([
        ("peers".to_string(), json!("4")),
        ("messages".to_string(), json!("100 if peerid == 1 else 0")),
        ("loss".to_string(), json!(0.25)),
        ("degree".to_string(), json!(3)),
    ]);
    let setup = flood.resolve(&chosen).unwrap();
    assert_eq!(setup.peers, 4);
    assert_eq!(setup.parameters.get("messages"), Ok(&Value::PerPeer([100, 0, 0, 0].into())));
    assert_eq!(setup.totals["messages"], 100);
    assert_eq!(setup.plan.network.conditions.loss, 0.25);
    assert_eq!(setup.topology, Topology::Regular { degree: 3 });
    assert_eq!((setup.stop.targets_met, setup.stop.time_limit), (true, Duration::from_secs(60)));
}

#[test]
fn all_invalid_values_are_reported_together() {
    let flood = gallery().find("flood").unwrap();
    let chosen = Values::from([
        ("mesages".to_string(), json!("1")),
        ("messages".to_string(), json!("100 if peerid==")),
        ("loss".to_string(), json!(7)),
    ]);
    let message = flood.resolve(&chosen).unwrap_err().to_string();
    let lines = [
        "mesages: flood has no such parameter (did you mean messages?)",
        "messages: line 1, column 14: expected an expression after \"==\" (for example: 100 if peerid == 1 else 0)",
        "loss: 7 is more than 0.99",
    ];
    assert_eq!(message, lines.join("\n"));
    for peers in [json!(0), json!(1_000_000_000), json!("-1"), json!(1e30)] {
        let message = flood.resolve(&Values::from([("peers".to_string(), peers)])).unwrap_err().to_string();
        assert!(message.starts_with("peers: "), "{message}");
    }
}

#[test]
fn network_topology_disk_faults_and_churn_are_parsed() {
    let setup = setup(
        "network = latency(lognormal = (\"5ms\", \"20ms\", 0.5)) + loss(0.1) + duplicate(0.2) + \
         reorder(0.3, by = \"4ms\") + bandwidth(\"10Mbit\") + delay(\"1ms\"), topology = ring(2), \
         disk = disk(\"2ms\", keeps_unsynced = 1), stop = time_limit(\"3s\"), \
         faults = [at(\"1s\", partition(halves())), at(\"2s\", cut(1, [2, 3], both = True)), at(\"3s\", heal()), \
         at(\"4s\", link(all_peers(), share(0, 0.5), loss(1))), at(\"5s\", clock(random_peers(2), \"-3ms\", 50))], \
         churn = churn(up = \"10s\", down = \"1s\", until = \"30s\")",
    );
    let lognormal = Latency::LogNormal { min: Duration::from_millis(5), median: Duration::from_millis(20), sigma: 0.5 };
    assert_eq!(setup.plan.network.latency, lognormal);
    assert_eq!(setup.plan.network.conditions.bandwidth, Some(10_000_000));
    assert_eq!(setup.topology, Topology::Ring { reach: 2 });
    assert_eq!(setup.plan.faults.len(), 5);
    let cut = Fault::Cut { from: Peers::Numbers(vec![1]), to: Peers::Numbers(vec![2, 3]), both: true };
    assert_eq!(setup.plan.faults[1].fault, cut);
    let clock = Fault::Clock { peers: Peers::Random { count: 2, draw: 0 }, offset_ns: -3_000_000, drift_ppm: 50 };
    assert_eq!(setup.plan.faults[4].fault, clock);
    assert!(setup.plan.churn.is_some() && !setup.stop.targets_met);
}

#[test]
fn experiment_round_trips_through_its_text_form() {
    let arguments = [
        "network = latency(lognormal = (\"5ms\", \"20ms\", 0.5)) + loss(0.1) + duplicate(0.2) + reorder(0.3, by = \"4ms\") \
         + bandwidth(\"1500kbit\") + upload(\"3Mbit\") + delay(\"1ms\"), topology = ring(2), disk = disk(\"2ms\", keeps_unsynced = 1), \
         stop = time_limit(\"90s\"), modes = [\"sim\"], check = [\"all\"], about = \"a \\\"b\\\" \\\\ \\n c\"",
        "network = latency(regions = {(\"a\", \"a\"): \"5ms\", (\"a\", \"b\"): \"40ms\", (\"b\", \"b\"): \"8ms\"}, jitter = 0.1), \
         faults = [at(\"1s\", partition(halves(), [1, 2])), at(\"2s\", cut(1, [2, 3], both = True)), at(\"3s\", heal()), \
         at(\"4s\", link(all_peers(), share(0, 0.5), loss(1))), at(\"5s\", clock(random_peers(2), \"-3ms\", 50)), \
         at(\"6s\", link(1, 2)), at(\"6s\", conditions(delay(\"1s\"))), at(\"7s\", crash(3)), at(\"8s\", restart(3, \"lost\")), \
         at(\"9s\", pause(4)), at(\"9500ms\", resume(4)), at(\"10s\", slow(5, \"3us\")), at(\"1m\", join(6))], \
         churn = churn(up = \"10s\", down = \"1s\", until = \"30s\", peers = share(0.5, 1))",
        "faults = [at(\"0s\", sessions(\"2s\")), \
         at(\"1s\", nemesis(\"2s\", kinds = [\"kill\"], down_max = 1, lose_disks = 2, requests = [\"a {peer}\"])), \
         at(\"1s\", clients(3, \"2s\", timeout = \"9ms\", peers = [1, 2])), at(\"2s\", pause(role(\"leader\"))), \
         at(\"2s\", when(before_send(\"vote\"), crash(that_peer()), at(\"1s\", restart(that_peer())), nth = 2)), \
         at(\"2s\", when(after_write(), heal())), at(\"2s\", when(reached(\"a\"), heal(), peers = 1)), \
         at(\"2s\", when(entered(\"b\"), drop_in_flight())), at(\"3s\", hold(messages(1, 2, kind = \"vote\"))), \
         at(\"3s\", hold(messages(), \"1s\")), at(\"3s\", drop(messages(1))), at(\"3s\", drop(messages(1), \"1s\")), \
         at(\"4s\", release()), at(\"4s\", delay_next(messages(), \"5ms\")), \
         at(\"4s\", duplicate_next(messages(), \"5ms\")), at(\"5s\", wait()), \
         at(\"5s\", reseed(1, 7)), at(\"5s\", lose_pending(2, writes = 0)), \
         at(\"5s\", fault_point(\"slow \\\"disk\\\"\", [1, 2])), \
         at(\"6s\", nat([1, 2], \"port-restricted\", timeout = \"9s\"))]",
        "churn = absences([(1, \"1s\", \"2s\"), (2, \"3s\", \"4s\")], disk = \"lost\"), topology = grid(), network = latency(constant = \"7ms\")",
    ];
    for arguments in arguments {
        let experiment = read(&file(arguments)).unwrap();
        let values = Values::from([("peers".to_string(), json!("1_7"))]);
        let setup = experiment.resolve(&values).unwrap();
        let written = experiment.write("a comment\nof two lines", "it", &values, &setup, None);
        let again = read(&written.text).unwrap_or_else(|error| panic!("{error}\n{}", written.text));
        assert_eq!(again.resolve(&Values::new()).unwrap(), setup, "{}", written.text);
        assert_eq!((again.about, again.modes, again.check), (experiment.about, experiment.modes, experiment.check));
    }
    let flood = gallery().find("flood").unwrap();
    let setup = flood.resolve(&Values::new()).unwrap();
    let again = read(&flood.write("", "it", &Values::new(), &setup, None).text).unwrap();
    let mut expected = flood.parameters.clone();
    for parameter in &mut expected {
        parameter.is_fixed = ["degree", "loss"].contains(&&*parameter.name);
    }
    assert_eq!(again.parameters, expected);
}

#[test]
fn exploration_does_not_vary_parameters_set_by_the_user() {
    let experiment = read(&file("seed = 9, explore = {\"peers\": [3, 5]}")).unwrap();
    let peers = |count: u64| Values::from([("peers".to_string(), json!(count))]);
    assert_eq!(experiment.variants(&Values::new()), [peers(3), peers(5)]);
    assert_eq!((experiment.variants(&peers(7)), experiment.seed()), (vec![peers(7)], Some(9)));
    assert!(error_of("explore = {\"piers\": 3}").contains("piers"));
    assert!(
        error_of("faults = [at(\"0s\", nemesis(\"1s\", kinds = [\"fire\"]))]")
            .contains("unknown nemesis kind \"fire\"")
    );
    assert!(error_of("faults = [at(\"0s\", when(crash(1)))]").contains("such as after_write()"));
}

#[test]
fn region_latencies_need_only_one_direction_per_pair() {
    let plan = setup(
        "network = latency(regions = {(\"eu\", \"eu\"): \"5ms\", (\"eu\", \"us\"): \"40ms\", (\"us\", \"us\"): \"8ms\"})",
    )
    .plan;
    let Latency::Regions(regions) = plan.network.latency else { panic!("no regions") };
    assert_eq!(regions.names, ["eu", "us"]);
    assert_eq!(regions.latency, [5, 40, 40, 8].map(Duration::from_millis));
    assert!(error_of("network = latency(regions = {(\"eu\", \"us\"): \"40ms\"})").contains("from eu to eu is missing"));
}

#[test]
fn file_errors_have_a_line_and_a_column() {
    assert_eq!(
        read("experiment(\n  title = \n)").unwrap_err(),
        "it.star:3:1: unexpected symbol ')', expected expression"
    );
    assert!(read("x = 1").unwrap_err().starts_with("it.star: the file does not call experiment()"));
    assert_eq!(read("x = [\n  nothing,\n]").unwrap_err(), "it.star:2:3: Variable `nothing` not found");
    assert!(error_of("faults = [crash(1)]").contains("expected at(\"3s\", ...)"));
    assert!(error_of("faults = [crash(1)]").starts_with("it.star:1:1: "));
    assert!(error_of("network = loss(1.5)").contains("loss 1.5 is not between 0 and 1"));
    assert!(error_of("network = loss(0.1) + loss(0.2)").contains("loss is given twice"));
    assert!(error_of("network = lambda p: p.los").contains("los"));
    assert!(error_of("faults = [at(\"3s\", crash(11))]").contains("names peer 11, but there are only 10"));
    assert!(error_of("modes = [\"cloud\"]").contains("cloud"));
    assert!(error_of("network = latency(matrix = \"rtt.csv\")").contains("cannot read files"));
    assert!(read("load(\"a.star\", \"b\")\n").unwrap_err().contains("load"));
}

#[test]
fn resource_limits_stop_runaway_evaluation() {
    let bombs = [
        "x = \"a\" * 1000000000",
        "x = [0] * 1000000000",
        "x = list(range(1000000000))",
        "def f():\n  f()\nf()",
        "def f(n):\n  for a in range(9999):\n    for b in range(9999):\n      n = a + b\nf(1)",
        "def f():\n  l = [1]\n  for a in range(100):\n    l = l + l\nf()",
        "def f():\n  x = 9\n  for a in range(100):\n    x = x * x\nf()",
        "x = 1 << 1000000000",
        "x = '%999999999d' % 1",
        "x = f'{1.5:.999999999f}'",
        "x = ('a' * 9999).replace('', 'a' * 9999)",
        "x = ('a' * 9999).join(['a'] * 9999)",
        "x = 'a'.join",
        "x = [1]\nfor a in range(99):\n  x += x",
        "x = [1]\nfor a in range(99):\n  x = [x, x]\nprint(x)",
        "x = [1]\nfor a in range(9999):\n  x = [x]\nprint(x)",
        "x = getattr(\"a\", \"join\")",
    ];
    for bomb in bombs {
        let why = read(bomb).unwrap_err();
        assert!(why.starts_with("it.star") && !why.contains("does not call experiment()"), "{bomb}: {why}");
    }
    for deep in ["(", "-", "not ", "lambda: ", "[", "{1:", "1 if 1 else ", "x(", "1+", "x.", "if 1:\n "] {
        assert!(read(&deep.repeat(5_000)).is_err(), "{deep}");
    }
    let chain = format!("x = 1{}", " + 1".repeat(250));
    assert!(read(&chain).unwrap_err().contains("does not call experiment()"));
    assert!(read(&"#".repeat(1_100_000)).unwrap_err().contains("has 1100000 bytes"));
}

#[test]
fn a_plan_can_have_the_calls_of_a_long_run() {
    let call = format!("at('1s 5ms', request(peers(1), '{}')),\n", "x".repeat(150));
    let faults = call.repeat(5_000);
    let source =
        format!("experiment(title = 't', protocol = 'flood', parameters = [count('peers', 2)], faults = [{faults}])");
    let experiment = Experiment::read("t", source, None).unwrap();
    assert_eq!(experiment.resolve(&Values::new()).unwrap().plan.faults.len(), 5_000);
}

#[test]
fn a_matrix_outside_the_experiment_directory_is_rejected() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("rtt.csv"), "0,20\n20,0\n").unwrap();
    let read = |name: &str| {
        let source = file(&format!("network = latency(matrix = \"{name}\")"));
        let experiment = Experiment::read("it", source, Some(folder.path().join("it.star")));
        experiment.and_then(|it| it.resolve(&Values::new()).map_err(|problems| problems.0[0].clone()))
    };
    let Latency::Matrix(matrix) = read("rtt.csv").unwrap().plan.network.latency else { panic!("no matrix") };
    assert_eq!(matrix.round_trip_us, [0, 20_000, 20_000, 0]);
    for escape in ["../rtt.csv", "/etc/passwd", "."] {
        assert!(read(escape).unwrap_err().to_string().contains("matrix"), "{escape}");
    }
    #[cfg(unix)]
    {
        std::os::unix::fs::symlink("/etc/passwd", folder.path().join("link.csv")).unwrap();
        assert!(read("link.csv").unwrap_err().to_string().contains("own folder"));
    }
}

#[test]
fn broken_files_are_listed_with_their_errors() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("broken.star"), "experiment(").unwrap();
    std::fs::write(folder.path().join("flood.star"), file("")).unwrap();
    let gallery = gallery().with_folder(folder.path());
    let entries = gallery.entries();
    let broken = entries.iter().find(|entry| entry.name == "broken").unwrap();
    let problem = broken.experiment.as_ref().unwrap_err();
    assert!(problem.to_string().contains("broken.star:1:12: unexpected new line, expected expression"), "{problem}");
    assert_eq!(gallery.find("flood").unwrap().title, "T");
    assert!(gallery.find("floood").unwrap_err().to_string().contains("did you mean flood?"));
    assert!(gallery.find("../flood").is_err());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn loading_mutated_experiment_never_panics(cut in 0_usize..1_600, put in "[a-z(){}\\[\\]=,:\"0-9+*. \n-]{0,12}") {
        let mut source = rumormill_test_kit::FLOOD_EXPERIMENTS[1].1.to_string();
        let at = source.floor_char_boundary(cut.min(source.len()));
        source.insert_str(at, &put);
        fuzz_experiment(source.as_bytes());
        fuzz_experiment(&source.as_bytes()[..at]);
    }
}

/// Returns the output of an experiment file that starts with these lines.
fn printed(lines: &str) -> String {
    let experiment = read(&format!("{lines}\n{}", file(""))).unwrap_or_else(|error| panic!("{error}\n{lines}"));
    experiment.notes(&Values::new()).printed.join("\n")
}

#[test]
fn experiment_language_supports_common_python_idioms() {
    for (lines, expected) in [
        ("\u{feff}def f():\n\tif True:\n\t\treturn 'a\tb'\nprint(f(),\t1, sep = '-')", "a\tb-1"),
        ("x = 1\nx += 2 # two\nx *= 1 + 1; x -= 1\nif x: x //= 2\nprint(x)", "2"),
        (
            "a = [1]\nb = a\nb += (2,\n 3)\na.extend(a)\nd = {'k': 1}\nd['k'] += 1\nprint(a, d['k'])",
            "[1, 2, 3, 1, 2, 3] 2",
        ),
        ("print('%dms %s %5.1f|%-3d|%03d%%' % (100.7, 'a', 2.25, 4, -5), '%s' % [1])", "100ms a   2.2|4  |-05% [1]"),
        ("print('{} {:.2f} {{{n:>3}}} {0:*^5}'.format('a', 0.5, n = 7))", "a 0.50 {  7} **a**"),
        ("n = 3\nprint(f'{n + 1}s {n / 8:.0%} {{x}} {n=} { {\"k\": n}[\"k\"] != 2}')", "4s 38% {x} n=3 True"),
        ("print(range(-9000000000000000000, 9000000000000000000, 6000000000000000000)[2])", "3000000000000000000"),
        ("print(('-' + '+').join([str(n) for n in range(3)]).replace('+', '').rjust(7, '.'))", "..0-1-2"),
        ("s = ''\ns += ','.join(['a', 'b'][:2]).upper()\nprint(s)", "A,B"),
    ] {
        assert_eq!(printed(lines), expected, "{lines}");
    }
    assert_eq!(printed("for n in range(1000):\n  print(n)").lines().count(), 101);
}

#[test]
fn durations_support_arithmetic_and_comparison() {
    assert_eq!(
        printed("print('1s' + '500ms', '1s' - '250ms', 1.5 * '2s', '1s' / 4, '1m' / '15s')"),
        "1s 500ms 750ms 3s 250ms 4.0"
    );
    assert_eq!(
        printed("print('9s' < '10s', '1s' == '1000ms', max('9s', '10s'), sorted(['1m', '2s'])[0])"),
        "True True 10s 2s"
    );
    assert_eq!(printed("print(str(5) + 's', 'b' < 'a', min([3, 2]), max('a', 'bb', key = len))"), "5s False 2 bb");
    assert!(read("x = '1s' - '2s'").unwrap_err().contains("is not a duration between 0 and a year"));
}

#[test]
fn errors_in_rewritten_code_report_the_original_line() {
    for (source, expected) in [
        ("def f():\n    a = 1\n\tb = 2", "it.star:3:1: the indentation mixes tabs and spaces"),
        ("x = f'''a\n{1}'''\nx += ''.join(\n[])\ny = nothing", "it.star:5:5: "),
        ("\nx = f'{1'", "it.star:2:1: a { in this f-string"),
        ("\nx = '%d %d' % 1", "it.star:2:5: there are too few values"),
    ] {
        let error = read(source).unwrap_err();
        assert!(error.starts_with(expected), "{error}");
    }
}

#[test]
fn callback_without_return_statement_is_rejected() {
    let with = |body: &str| read(&format!("def planned(p):\n  {body}\n{}", file("faults = planned")));
    assert!(with("x = [at('1s', heal())]").unwrap_err().contains("planned(p) returned None"));
    assert!(with("if p.peers > 99:\n    return [at('1s', heal())]").unwrap().faults.is_empty());
}
