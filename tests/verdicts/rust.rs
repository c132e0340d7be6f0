//! The register as a Rust protocol.

use rumormill::check::workload::{Call, Register, RegisterOp, linearizable};
use rumormill::core::plan::{Clients, Fault, FinalReads, Peers, Plan};
use rumormill::prelude::*;
use rumormill::sim::Settings;
use rumormill::sim::search::Search;

use crate::{Defect, outcome_of};

#[derive(Clone, Default, Serialize)]
struct Server {
    value: Option<u64>,
    has_restarted: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Alarm(u64);

impl Wire for Alarm {}

impl Protocol for Server {
    type Config = String;
    type Message = Alarm;
    type Timer = ();
    type Request = Call<Register>;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.has_restarted = cx.stored(b"started").is_some();
        self.value = cx.load(b"value").filter(|_| cx.config != "forgets");
        cx.persist(b"started", b"");
        cx.done();
        assert!(!self.has_restarted || cx.config != "dies", "the server dies");
        if self.has_restarted && cx.config == "storms" {
            cx.send(cx.me, Alarm(0));
        }
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, _: PeerId, Alarm(count): Alarm) {
        cx.send(cx.me, Alarm(count + 1));
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, call: Call<Register>) {
        match (cx.config.as_str(), self.has_restarted) {
            ("nothingruns", _) | ("hangs", true) => return,
            ("errors", true) => return cx.complete(call.id, r#"{"type":"fail"}"#),
            _ => {}
        }
        if let RegisterOp::Write(value) = call.operation {
            self.value = Some(value);
            cx.save(b"value", &value);
        }
        call.complete(cx, &self.value);
    }
}

impl Launch for Server {
    fn config(parameters: &Parameters) -> Result<String, ParameterError> {
        parameters.text("defect").map(String::from)
    }

    fn peer(_: &String, _: Seat) -> Self {
        Self::default()
    }

    fn request(text: &str) -> Option<Self::Request> {
        Call::parse(text)
    }

    fn operation(_: &String, rng: &mut Rng, id: u64) -> Option<String> {
        Call::<Register>::draw(rng, id)
    }

    fn properties() -> Vec<Property<Self>> {
        vec![linearizable::<_, Register>()]
    }
}

fn settings(defect: Defect, plan: Plan) -> Settings {
    let parameters = Parameters([("defect".into(), Value::Text(defect.name()))].into());
    Settings { plan, parameters, ..Settings::new(1, 1) }
}

pub fn search(defect: Defect) -> (i32, String) {
    let ms = Duration::from_millis;
    let plan = Plan::default()
        .with_fault(ms(0), Fault::EventLimit { events: 800 })
        .with_fault(ms(60_000), Fault::Wait)
        .with_clients(Clients::new(1, ms(100)))
        .with_crash(ms(700)..ms(800), Peers::All)
        .with_final_reads(FinalReads::new(ms(2_000)));
    outcome_of(Search::new::<Server>(1..=2, |_| settings(defect, plan.clone())).check())
}
