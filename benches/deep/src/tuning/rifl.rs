//! Exactly-once calls to a register (Lee, Park, Kejriwal, Matsushita, Ousterhout, "Implementing Linearizability at Large
//! Scale and Low Latency", SOSP 2015).
//!
//! Peer 1 is the server. Each other peer leases a client id, numbers its requests, and repeats one request at a time
//! until it has a reply. The server keeps a durable completion record for each client until its lease expires, and
//! rejects the client from then on.

use crate::common::*;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// After a restart, the server derives its last client id from the live leases, so it can issue an expired id again.
    ReusesClientIds,
    /// A client accepts a lease without checking that it answers its current registration.
    IgnoresNonce,
}

pub const BUGS: [(Bug, &str); 2] = [(Bug::ReusesClientIds, "reuses-client-ids"), (Bug::IgnoresNonce, "ignores-nonce")];

const SERVER: u32 = 1;
const TICK: Duration = Duration::from_millis(100);
/// A lease expires after this many ticks without a renewal.
const LEASE_TICKS: u32 = 6;
/// A client ignores further calls while this many are waiting.
const QUEUE_MAX: usize = 8;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Message {
    Register { nonce: u64 },
    Registered { nonce: u64, client: u32 },
    Renew { client: u32 },
    Expired { client: u32 },
    Request { client: u32, sequence: u32, operation: RegisterOp },
    Reply { client: u32, sequence: u32, value: Option<u64> },
}

impl Wire for Message {
    fn kind(&self) -> &'static str {
        variant_name(self)
    }
}

/// A client's lease, with the completion record of its last request.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Lease {
    sequence: u32,
    value: Option<u64>,
    /// The ticks since the last renewal. A restart of the server renews all leases.
    #[serde(skip)]
    age: u32,
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Server {
    value: Option<u64>,
    last_client: u32,
    leases: BTreeMap<u32, Lease>,
}

#[derive(Clone, Default, Serialize)]
pub struct Rifl {
    number: u32,
    /// The server's durable state. The remaining fields are a client's volatile state.
    server: Server,
    nonce: u64,
    client: Option<u32>,
    /// The sequence number of the first call in `calls`.
    sequence: u32,
    calls: VecDeque<Call<Register>>,
}

impl Protocol for Rifl {
    type Config = Option<Bug>;
    type Message = Message;
    type Timer = ();
    type Request = Call<Register>;
    type Indication = Never;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        if self.number == SERVER {
            self.server = cx.load(b"server").unwrap_or_default();
            if *cx.config == Some(Bug::ReusesClientIds) {
                self.server.last_client = self.server.leases.keys().copied().max().unwrap_or(0);
            }
            cx.enter("server");
        } else {
            cx.enter("registering");
            self.register(cx);
        }
        cx.set_timer(first_tick(TICK, self.number), ());
        cx.done();
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, call: Call<Register>) {
        if self.number == SERVER {
            let value = execute(&mut self.server.value, call.operation);
            cx.save(b"server", &self.server);
            call.complete(cx, &value);
        } else if self.calls.len() < QUEUE_MAX {
            self.calls.push_back(call);
            if self.calls.len() == 1 {
                self.send_request(cx);
            }
        }
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, (): ()) {
        cx.set_timer(TICK, ());
        if self.number == SERVER {
            self.server.leases.values_mut().for_each(|lease| lease.age += 1);
            if self.server.leases.extract_if(.., |_, lease| lease.age >= LEASE_TICKS).count() > 0 {
                cx.save(b"server", &self.server);
            }
        } else if let Some(client) = self.client {
            cx.send_to(SERVER, Message::Renew { client });
            self.send_request(cx);
        } else {
            self.register(cx);
        }
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message) {
        let server = &mut self.server;
        match message {
            Message::Register { nonce } => {
                server.last_client += 1;
                server.leases.insert(server.last_client, Lease::default());
                cx.save(b"server", server);
                cx.send(from, Message::Registered { nonce, client: server.last_client });
            }
            Message::Renew { client } => match server.leases.get_mut(&client) {
                Some(lease) => lease.age = 0,
                None => cx.send(from, Message::Expired { client }),
            },
            Message::Request { client, sequence, operation } => match server.leases.get_mut(&client) {
                Some(lease) if sequence < lease.sequence => {}
                Some(lease) if sequence == lease.sequence => {
                    cx.send(from, Message::Reply { client, sequence, value: lease.value });
                }
                Some(lease) => {
                    let value = execute(&mut server.value, operation);
                    (lease.sequence, lease.value) = (sequence, value);
                    cx.save(b"server", server);
                    cx.send(from, Message::Reply { client, sequence, value });
                }
                None => cx.send(from, Message::Expired { client }),
            },
            Message::Registered { nonce, .. } if nonce != self.nonce && *cx.config != Some(Bug::IgnoresNonce) => {}
            Message::Registered { client, .. } if self.client.is_none() => {
                (self.client, self.sequence) = (Some(client), 1);
                change_role(cx, "registering", "registered");
                self.send_request(cx);
            }
            Message::Reply { client, sequence, value } if self.client == Some(client) && sequence == self.sequence => {
                let Some(call) = self.calls.pop_front() else { return };
                call.complete(cx, &value);
                self.sequence += 1;
                self.send_request(cx);
            }
            Message::Expired { client } if self.client == Some(client) => {
                // The outcome of the first call is unknown, so it must not be repeated under a new id.
                self.calls.pop_front();
                change_role(cx, "registered", "registering");
                self.register(cx);
            }
            _ => {}
        }
    }
}

fn execute(value: &mut Option<u64>, operation: RegisterOp) -> Option<u64> {
    if let RegisterOp::Write(new) = operation {
        *value = Some(new);
    }
    *value
}

impl Rifl {
    fn register(&mut self, cx: &mut Context<'_, Self>) {
        (self.client, self.nonce) = (None, cx.rng.next_u64());
        cx.send_to(SERVER, Message::Register { nonce: self.nonce });
    }

    fn send_request(&self, cx: &mut Context<'_, Self>) {
        if let Some((client, call)) = self.client.zip(self.calls.front()) {
            cx.send_to(SERVER, Message::Request { client, sequence: self.sequence, operation: call.operation });
        }
    }
}

impl Launch for Rifl {
    fn config(parameters: &Parameters) -> Result<Option<Bug>, ParameterError> {
        choice(parameters, "bug", &BUGS)
    }

    fn peer(_: &Option<Bug>, seat: Seat) -> Self {
        Self { number: seat.peerid, ..Self::default() }
    }

    fn request(text: &str) -> Option<Call<Register>> {
        Call::parse(text)
    }

    fn operation(_: &Option<Bug>, rng: &mut Rng, id: u64) -> Option<String> {
        Call::<Register>::draw(rng, id)
    }

    fn properties() -> Vec<Property<Self>> {
        vec![linearizable::<_, Register>()]
    }
}

#[cfg(test)]
mod tests {
    use super::Rifl;
    use crate::aimed::{DuplicateNext, Schedule};

    /// Peer 3, which has the highest id, misses a reply and is isolated until its lease expires. The server restarts, and
    /// issues that id to the restarted peer 2. Peer 3 then repeats its write, which takes effect a second time.
    #[test]
    fn aimed_faults_trigger_reuses_client_ids() {
        let faults = Schedule::new(3).isolate(3, 95..1000).crash(1, 850..851).crash(2, 850..851);
        let schedule = faults.write(3, 90).read(1, 150).write(1, 200).read(1, 1200);
        schedule.assert_triggers::<Rifl>("reuses-client-ids", "linearizable");
    }

    /// A duplicate of its old lease reaches a client just after its restart. The server answers the client's next write
    /// from the old completion record.
    #[test]
    fn aimed_faults_trigger_ignores_nonce() {
        let faults = Schedule::new(3).first("Registered", 2, DuplicateNext, 290).crash(2, 300..301);
        faults.write(2, 100).write(2, 350).read(1, 450).assert_triggers::<Rifl>("ignores-nonce", "linearizable");
    }
}
