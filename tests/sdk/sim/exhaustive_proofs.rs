//! What keeps an exhaustive check from being a proof, and which faults a proof names.

use rumormill_check::jepsen::{Checker, Model};
use rumormill_core::plan::{DiskFate, Fault, FaultKind, Nemesis, Peers, Plan};
use rumormill_core::property::{Peer, Property, World};
use rumormill_core::{
    Context, Duration, Init, Launch, Never, ParameterError, Parameters, PeerId, Protocol, Rng, Seat, Topology, Value,
    Wire,
};
use rumormill_search::{Exhaustive, Gap, Search, Subject, Verdict};
use rumormill_sim::Settings;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Message {
    Ask(u32),
    Answer,
}

impl Wire for Message {}

/// Peer 2 asks peer 1. The parameter `mode` selects what else happens.
#[derive(Clone, Default, Serialize)]
struct Asker {
    is_waiting: bool,
    is_wrong: bool,
    asked: u32,
    until: Option<u64>,
    value: Option<u64>,
    cache: Option<Cache>,
}

#[derive(Clone, Default, Serialize)]
struct Cache {
    #[serde(skip)]
    _entries: Vec<u8>,
}

const fn ms(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

impl Protocol for Asker {
    type Config = String;
    type Message = Message;
    type Timer = ();
    type Request = String;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.is_waiting = cx.me != PeerId(1) && cx.config != "silent";
        if cx.config == "expiry" && !self.is_waiting {
            cx.set_timer(ms(30), ());
        }
        self.on_timer(cx, ());
        cx.done();
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        if self.is_waiting {
            cx.send_to(1, Message::Ask(0));
        }
        if self.is_waiting && cx.config.starts_with("retry") {
            self.asked += u32::from(cx.config == "retry, and give up");
            self.is_wrong = self.asked == 4;
            self.is_waiting = !self.is_wrong;
            cx.set_timer(ms(200), ());
        }
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        let Message::Ask(hops) = message else { return self.is_waiting = false };
        match &**cx.config {
            "draw" => self.is_wrong = cx.rng.chance(1e-12),
            "cloned draw" => self.asked = cx.rng.clone().below(2) as u32,
            "clock" => self.until = Some(cx.now.as_nanos()),
            "expiry" => {
                let now = cx.now.as_nanos();
                self.is_wrong = now > *self.until.get_or_insert(now + 20_000_000);
            }
            "cache" => self.cache = Some(Cache::default()),
            "retry, answered once" | "retry, and give up" if std::mem::replace(&mut self.asked, 1) == 1 => return,
            "ping-pong" => return cx.send(from, Message::Ask(0)),
            "count" => return cx.send(from, Message::Ask(hops + 1)),
            "storm" => return cx.send_all([from; 3], &Message::Ask(0)),
            _ => {}
        }
        cx.send(from, Message::Answer);
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, call: String) {
        let id = call[1..call.find(' ').unwrap()].parse().unwrap();
        self.value = if call.contains("write") { Some(id) } else { self.value };
        let value = self.value.map_or("null".into(), |value| value.to_string());
        if cx.config != "hang" {
            cx.complete(id, &format!(r#"{{"type":"ok","value":{value}}}"#));
        }
    }
}

impl Launch for Asker {
    fn config(parameters: &Parameters) -> Result<String, ParameterError> {
        parameters.text("mode").map(Into::into)
    }

    fn peer(_: &String, _: Seat) -> Self {
        Self::default()
    }

    fn init(mode: &String, mut init: Init) -> Self {
        Self { value: (mode == "random init").then(|| init.rng.next_u64()), ..Self::default() }
    }

    fn request(text: &str) -> Option<String> {
        Some(text.into())
    }

    fn operation(_: &String, rng: &mut Rng, id: u64) -> Option<String> {
        Some(Model::Register.draw(rng, id))
    }

    fn all_operations(mode: &String, id: u64) -> Option<Vec<String>> {
        match &**mode {
            "unlisted" => None,
            "mislisted" => Model::Mutex.all_calls(id),
            _ => Model::Register.all_calls(id),
        }
    }
}

fn right() -> Property<Asker> {
    Property::never_each("right", "", |peer: &Peer<'_, Asker>| peer.state.is_wrong)
}

fn answered() -> Property<Asker> {
    Property::eventually_each("answered", "", |peer: &Peer<'_, Asker>| !peer.state.is_waiting && !peer.state.is_wrong)
}

fn settings(mode: &str, peers: u32) -> Settings {
    Settings { parameters: Parameters([("mode".into(), Value::Text(mode.into()))].into()), ..Settings::new(1, peers) }
}

fn check(settings: Settings, properties: &[Property<Asker>], budgets: &str) -> Exhaustive<'static> {
    let subject = Subject::new(properties.into()).configured_by(Asker::config, properties);
    let subject = subject.with_snapshots::<Asker>().with_serialized_states::<Asker>();
    Exhaustive::of(Search::of(subject, 1..=1, move |_| settings.clone())).budgets(budgets.parse().unwrap())
}

fn with_plan(mode: &str, plan: Plan, properties: &[Property<Asker>], budgets: &str) -> Verdict {
    check(Settings { plan, ..settings(mode, 2) }, properties, budgets).run().unwrap()
}

#[track_caller]
fn assert_inconclusive(verdict: &Verdict, words: &str) {
    let text = verdict.to_string();
    assert!(verdict.violation.is_none() && !verdict.is_pass() && verdict.proved.is_empty(), "{text}");
    assert!(text.contains(words) && !text.replace("not proved", "").contains("proved"), "{text}");
}

#[test]
fn what_was_sampled_or_hidden_is_no_proof_even_if_it_is_allowed() {
    let random_graph = Settings { topology: Topology::Random { degree: 2 }, ..settings("plain", 5) };
    for (settings, budgets, gap, line) in [
        (settings("draw", 2), "", Gap::Sampled, "sampled: a handler that draws"),
        (settings("cloned draw", 2), "", Gap::Sampled, "sampled: a handler that draws"),
        (settings("clock", 2), "", Gap::Sampled, "sampled: a handler reads the clock"),
        (settings("random init", 2), "", Gap::Sampled, "sampled: the peers are created"),
        (settings("unlisted", 2), "operations=1", Gap::Sampled, "sampled: each operation"),
        (random_graph, "", Gap::Sampled, "sampled: the topology"),
        (settings("cache", 2), "", Gap::HiddenState, "hidden: Cache has a field"),
    ] {
        let check = || check(settings.clone(), &[right()], budgets);
        let verdict = check().allow(Gap::Idle).run().unwrap();
        assert_inconclusive(&verdict, line);
        assert!(check().check().unwrap_err().to_string().contains(&format!("allow = [\"{}\"]", gap.name())));
        let allowed = check().allow(gap).check().unwrap();
        assert!(!allowed.is_proof() && allowed.proved.is_empty() && allowed.held == ["right"], "{allowed}");
        assert!(allowed.to_string().starts_with("no violation in "), "{allowed}");
    }
}

#[test]
fn listed_operations_are_enumerated_and_must_succeed() {
    let linearizable = ["register".parse::<Checker>().unwrap().property()];
    let check = |mode| check(settings(mode, 1), &linearizable, "operations=2").run();
    assert_eq!(check("plain").unwrap().proved, ["linearizable"]);
    assert_inconclusive(&check("hang").unwrap(), "too few of them succeed");
    assert!(check("mislisted").unwrap_err().to_string().contains("which Launch::all_operations lacks"));
}

#[test]
fn a_model_lists_the_calls_that_it_draws() {
    for (model, count) in [(Model::Register, 2), (Model::CasRegister, 31), (Model::Kv, 9), (Model::Counter, 6)] {
        let mut drawn = Vec::from_iter((0..2_000).map(|seed| model.draw(&mut Rng::new(seed), 7)));
        let mut listed = model.all_calls(7).unwrap();
        drawn.sort();
        drawn.dedup();
        listed.sort();
        assert_eq!((listed.len(), listed), (count, drawn));
    }
    assert_eq!(Model::ListAppend.all_calls(7), None);
}

#[test]
fn an_undecided_history_is_no_violation() {
    let undecided =
        rumormill_check::workload::checked_by::<Asker, rumormill_check::workload::Register>("decides", |_| {
            rumormill_check::history::Verdict::Undecided { why: "too long".into() }
        });
    let request = Fault::Request { peers: Peers::Numbers(vec![1]), text: "#1 \"read\"".into() };
    let verdict = with_plan("hang", Plan::default().with_fault(ms(1), request), &[undecided, right()], "");
    assert_inconclusive(&verdict, "not checked: decides, because its checker could not decide");
}

#[test]
fn a_timer_without_an_effect_moves_the_clock() {
    let verdict = check(settings("expiry", 3), &[right()], "timeouts=1").run().unwrap();
    assert!(verdict.counterexample.is_some() && !verdict.is_found_by_cross_check, "{verdict}");
    assert_eq!(verdict.violation.unwrap().steps[1], "peer 1 handles its timer ()");
}

#[test]
fn an_execution_that_cannot_settle_is_reported_and_one_that_a_budget_cuts_off_is_not() {
    let lossy = |mode| with_plan(mode, Plan::default().with_loss(0.1), &[answered()], "timeouts=2");
    assert_eq!(lossy("retry").proved, ["answered"]);
    let verdict = lossy("retry, answered once");
    assert_inconclusive(&verdict, "reaches no final state in 2000 steps");
    assert!(verdict.completed[0].final_states > 0 && verdict.unsettled.unwrap().steps.len() >= 3);
    assert_inconclusive(&lossy("retry, and give up"), "violates answered beyond the budgets");
    assert_inconclusive(&with_plan("ping-pong", Plan::default(), &[answered()], ""), "reaches no final state");
}

#[test]
fn a_message_storm_ends_the_check() {
    for mode in ["storm", "count"] {
        assert_inconclusive(&with_plan(mode, Plan::default(), &[right()], ""), "a message storm: messages such as Ask");
    }
    assert!(with_plan("ping-pong", Plan::default(), &[right()], "").is_proof());
}

#[test]
fn a_violation_that_a_storm_follows_is_replayed() {
    // Each peer has a register of its own.
    let linearizable = ["register".parse::<Checker>().unwrap().property()];
    let verdict = with_plan("storm", Plan::default(), &linearizable, "operations=2");
    assert!(verdict.counterexample.as_ref().is_some_and(|found| found.report.events <= 1_000), "{verdict}");
}

#[test]
fn starts_and_crashes_alone_prove_nothing() {
    for budgets in ["", "crashes=1"] {
        assert_inconclusive(&with_plan("silent", Plan::default(), &[right()], budgets), "nothing happens");
    }
    assert!(check(settings("silent", 2), &[right()], "crashes=1").allow(Gap::Idle).run().unwrap().is_proof());
}

#[test]
fn loss_is_covered_for_eventually_only_if_the_plan_loses_messages() {
    let covered = |plan, properties: &[_]| with_plan("retry", plan, properties, "timeouts=1").covered.join(", ");
    assert_eq!(covered(Plan::default(), &[answered()]), "delay, reordering, pause, clock");
    assert!(covered(Plan::default(), &[answered(), right()]).contains("loss (not for answered), "));
    assert!(covered(Plan::default(), &[right()]).contains("loss, "));
    assert!(covered(Plan::default().with_loss(0.1), &[answered()]).contains("loss, "));
}

#[test]
fn the_faults_of_the_plan_that_were_left_out_are_named() {
    let peer = || Peers::Numbers(vec![1]);
    let with = |fault| Plan::default().with_fault(ms(500), fault);
    let crash = || Plan::default().with_crash(ms(100)..ms(200), peer());
    let nemesis = |nemesis| Plan::default().with_nemesis(nemesis);
    let sparing = Nemesis { peers: Peers::Numbers(vec![2]), kinds: vec![FaultKind::PowerCut], ..Nemesis::new(ms(100)) };
    for (plan, budgets, left_out) in [
        (crash(), "", "crash"),
        (crash(), "crashes=1", ""),
        (
            crash().with_crash(ms(300)..ms(400), peer()),
            "crashes=1",
            "crash (the plan has 2, which is more than the budget)",
        ),
        (crash().with_nemesis(sparing), "crashes=1", "crash of peer 1"),
        (nemesis(Nemesis::new(ms(100))), "", "crash, duplicate, shutdown, sigkill"),
        (nemesis(Nemesis::new(ms(100))), "crashes=1,duplicates=1", "shutdown, sigkill"),
        (with(Fault::Shutdown { peers: peer() }), "crashes=1", "shutdown"),
        (with(Fault::Restart { peers: peer(), disk: DiskFate::Lost }), "crashes=1", "lost disks"),
    ] {
        let verdict = with_plan("plain", plan, &[right()], budgets);
        assert_eq!((verdict.is_proof(), &*verdict.left_out.join(", ")), (true, left_out), "{verdict}");
        assert_eq!(verdict.covered.contains(&"crash".into()), !budgets.is_empty(), "{verdict}");
    }
    let paused = with_plan("plain", with(Fault::Pause { peers: peer() }), &[answered()], "");
    assert!(paused.to_string().ends_with("left out of the plan: peers that stay paused (for answered)"), "{paused}");
}

#[test]
fn a_search_within_the_budgets_cross_checks_a_proof() {
    let verdict = with_plan("plain", Plan::default(), &[right(), answered()], "crashes=1,duplicates=1,operations=1");
    assert!(verdict.is_proof() && verdict.cross_checks > 0, "{verdict}");
    // The model shows a property only one seed, so it cannot see this violation.
    let in_one_seed = Property::always("one_seed", "", |world: &World<'_, Asker>| {
        world.seed == 1 || world.peers().all(|peer| peer.state.is_waiting || peer.seat.peerid == 1)
    });
    let verdict = check(settings("plain", 2), &[in_one_seed], "").threads(1).run().unwrap();
    assert!(verdict.is_found_by_cross_check && verdict.completed.is_empty() && verdict.proved.is_empty(), "{verdict}");
    assert!(verdict.to_string().contains("but the search that cross-checks them did"), "{verdict}");
    assert_eq!(verdict.counterexample.unwrap().report.violations[0].property, "one_seed");
    // With enough loss the third timeout breaks the property, which is beyond the budgets.
    assert!(with_plan("retry, and give up", Plan::default().with_loss(0.9), &[right()], "timeouts=2").is_proof());
}
