//! A mistake in an experiment is no bug and no pass, and shrinking keeps the bug that a search has found.

use crate::python::write;
use crate::support::{CommandOutput, folder, run};

fn with_protocol(body: &str, more: &str, words: &str) -> CommandOutput {
    let folder = folder();
    write(folder.path(), body, &format!("topology = full(), {more}"));
    run(folder.path(), words.split(' '))
}

#[test]
fn a_missing_stop_rule_is_an_error_but_a_fault_that_keeps_peers_from_ending_is_a_finding() {
    let endless = "def on_start(self, cx): cx.set_timer(9)\ndef on_timer(self, cx, timer): cx.set_timer(9)";
    for command in ["run e", "explore e --seeds 1..2"] {
        let output = with_protocol(endless, "faults = [at('1s', pause(1)), at('2s', resume(1))]", command);
        output.expect(2).expect_stderr(&["no stop rule", "time_limit"]);
    }
    let greets =
        "def on_start(self, cx): cx.send_all(cx.neighbors, 1)\ndef on_message(self, cx, sender, message): cx.done()";
    with_protocol(greets, "network = loss(1.0)", "explore e --seeds 1..2").expect(1);
}

#[test]
fn shrinking_keeps_the_size_that_a_property_is_about() {
    let counts_duplicates = "\
has = committed = acks = 0
def on_start(self, cx):
    self.has = self.acks = int(cx.me == 1)
    if cx.me == 1: cx.send_all(cx.neighbors, 'store'); self.committed = len(cx.peers) == 1
    cx.set_timer(1)
def on_timer(self, cx, timer): cx.done()
def on_message(self, cx, sender, message):
    if message == 'store': self.has = 1; cx.send(sender, 'ack')
    else: self.acks += 1; self.committed = self.acks > len(cx.peers) // 2
@always
def three_copies(peers): return not any(it.committed for it in peers.values()) or sum(it.has for it in peers.values()) >= 3";
    let network = "network = latency(uniform = ('5ms', '50ms')) + loss(0.5) + duplicate(0.5)";
    let found = with_protocol(counts_duplicates, network, "explore e --peers 5 --seeds 1..500 --json").expect(1).json();
    assert_eq!(found["failure"]["peers"], 5, "{found:#}");
}

#[test]
fn the_update_of_the_final_reads_must_spread() {
    let gossip = |condition: &str| {
        format!(
            "\
workload = 'set-full'
def on_start(self, cx):
    self.items = set(cx.stored('items', []))
    if {condition}: cx.set_timer(1)
    cx.persist('started', True); cx.done()
def on_timer(self, cx, timer): cx.send_all(cx.neighbors, sorted(self.items)); cx.set_timer(1)
def on_message(self, cx, sender, items): self.items.update(items); cx.persist('items', sorted(self.items))
def on_request(self, cx, call):
    if call.f == 'add': self.on_message(cx, 0, [call.value])
    cx.complete(call, sorted(self.items) if call.f == 'read' else None)"
        )
    };
    let faults = "faults = [at('0s', clients(1, '200ms')), at('4s', crash(all_peers())), at('5s', restart(all_peers())), \
                  at('0s', final_reads())]";
    with_protocol(&gossip("True"), faults, "explore e --seeds 1..3").expect(0);
    let found = with_protocol(&gossip("not cx.stored('started', False)"), faults, "explore e --seeds 1..3").expect(1);
    assert!(found.out.contains("a final read lacks") && !found.out.contains("not be explained"), "{found:#?}");
}
