//! A single-peer register that can be configured to ignore calls.

use rumormill::check::workload::{Call, Register, RegisterOp, linearizable};
use rumormill::core::Rng;
use rumormill::prelude::*;

pub struct Single(Option<u64>);

impl Protocol for Single {
    /// Which calls to ignore: `reads`, `all` or `none`. With `until-exit`, a fault point ends the process.
    type Config = String;
    type Message = Never;
    type Timer = Never;
    type Request = Call<Register>;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        cx.done();
    }

    fn on_message(&mut self, _: &mut Context<'_, Self>, _: PeerId, _: Never) {}

    fn on_request(&mut self, cx: &mut Context<'_, Self>, call: Call<Register>) {
        match (cx.config.as_str(), call.operation) {
            ("all", _) | ("reads", RegisterOp::Read) => {}
            ("until-exit", _) if cx.fault_point("exit") => std::process::exit(7),
            (_, RegisterOp::Read) => call.complete(cx, &self.0),
            (_, RegisterOp::Write(value)) => {
                self.0 = Some(value);
                call.complete(cx, &self.0);
            }
        }
    }
}

impl Launch for Single {
    fn config(parameters: &Parameters) -> Result<String, ParameterError> {
        parameters.text("ignores").map(String::from)
    }

    fn peer(_: &String, _: Seat) -> Self {
        Self(None)
    }

    fn request(text: &str) -> Option<Call<Register>> {
        Call::parse(text)
    }

    fn operation(_: &String, rng: &mut Rng, id: u64) -> Option<String> {
        Call::<Register>::draw(rng, id)
    }

    fn properties() -> Vec<Property<Self>> {
        vec![linearizable::<_, Register>()]
    }
}
