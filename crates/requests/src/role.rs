//! The role of `http_client(..)`: it creates things by HTTP, and reads back which of them exist. Its rules are in
//! `docs/reference/requests.md`.

use std::sync::Arc;

use rumormill_core::Instant;
use rumormill_core::facts::health::{DIAGNOSIS, REQUEST};
use rumormill_core::trace::CLIENT;
use rumormill_kernel::net::Packet;
use rumormill_supervisor::{HttpSettings, Next, Role, Supervised};
use serde_json::{Value, json};

use super::Cx;
use super::client::{Client, Outcome};
use super::world::{Event, Tasks, World};

/// Returns the role for one life of the client's host.
#[must_use]
pub fn new_client(settings: HttpSettings) -> Box<dyn Role> {
    Box::new(ClientRole { settings, client: None, tasks: Tasks::default(), is_rehearsing: false })
}

struct ClientRole {
    settings: HttpSettings,
    /// Set once the host has booted.
    client: Option<Arc<Client>>,
    /// The calls in flight.
    tasks: Tasks,
    is_rehearsing: bool,
}

impl Role for ClientRole {
    fn on_boot(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) {
        let world = World::new(host.new_network(cx), host.known_names(cx.config), cx.rng.next_u64());
        match Client::new(world, &self.settings) {
            Ok(client) => self.client = Some(Arc::new(client)),
            Err(error) => host.refuse(cx.config, format!("has invalid requests: {error}")),
        }
        host.report_status(cx, CLIENT);
    }

    fn on_call(&mut self, host: &mut Supervised, cx: &mut Cx<'_>, id: u64, call: &Value) -> Option<Next> {
        let client = Arc::clone(self.client.as_ref()?);
        match (call["f"].as_str()?, call["value"].as_u64()) {
            ("add", Some(number)) => self.tasks.spawn(async move { client.add(id, number).await }),
            ("read", _) => {
                let within = host.time_to_catch_up(cx.config);
                self.tasks.spawn(async move { client.read(id, within).await });
            }
            _ => return None,
        }
        Some(Next::Resume)
    }

    fn takes_packet(&mut self, cx: &Cx<'_>, from: u32, packet: &Packet) -> bool {
        if let Some(client) = &self.client {
            client.world.receive(cx.monotonic(), from, packet);
        }
        true
    }

    fn step(&mut self, host: &mut Supervised, cx: &mut Cx<'_>) -> Option<Next> {
        let client = Arc::clone(self.client.as_ref()?);
        if self.settings.rehearsed.is_none() && !self.is_rehearsing && !host.is_awaited() {
            self.is_rehearsing = true;
            let client = Arc::clone(&client);
            self.tasks.spawn(async move { client.rehearse().await });
        }
        client.world.lock().absent = host.absent_addresses(cx.config);
        let effects = self.tasks.run(&client.world, cx.monotonic());
        host.send_packets(cx, effects.packets);
        if let Some(time) = effects.deadline {
            host.wake_at(cx, Instant::from_nanos(time));
        }
        for event in effects.events {
            match event {
                Event::Line(line) => host.log(cx, line),
                Event::FirstAttempt { has_failed } => cx.publish(REQUEST, has_failed.into(), format_args!("")),
                Event::Error(why) if !self.is_rehearsing && !host.is_run_disturbed(cx) => {
                    let advice = "If clients must expect that, set `allow_errors: true` beside `create`";
                    host.fail_without_log(cx.config, &format!("gets an error without any fault: {why}.\n{advice}."));
                }
                Event::Error(_) | Event::Restart(_) => {}
                Event::Completed(id, outcome) => complete(host, cx, id, outcome),
                Event::Rehearsed(verdict) => host.end_rehearsal(verdict),
            }
        }
        None
    }
}

/// Adds the outcome of a call to the history.
fn complete(host: &Supervised, cx: &mut Cx<'_>, id: u64, outcome: Outcome) {
    let (kind, value) = match outcome {
        Outcome::Created => ("ok", Value::Null),
        Outcome::Read { numbers, has_lost } => {
            if has_lost {
                cx.publish(DIAGNOSIS, 0, format_args!("{}", host.diagnosis(cx).unwrap_or_default()));
            }
            ("ok", json!(numbers))
        }
        // The final reads would accept a few refusals as an answer, if no call has succeeded before them.
        Outcome::TooEarly => ("info", Value::Null),
        Outcome::Unknown(why) => {
            if host.time_to_catch_up(cx.config).is_some() {
                let culprit = host.diagnosis(cx).map(|diagnosis| diagnosis + ".\n").unwrap_or_default();
                cx.publish(DIAGNOSIS, 0, format_args!("{culprit}{why}"));
            }
            ("info", Value::Null)
        }
        Outcome::Mistake(why) => host.refuse(cx.config, format!("cannot go on: {why}")),
    };
    cx.complete(id, &json!({ "type": kind, "value": value }).to_string());
}
