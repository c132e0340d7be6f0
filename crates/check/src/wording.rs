//! What each anomaly means to the owner of a service, who need not know its name in the literature.

/// The names of anomalies, as the checkers give them, and what a service with that anomaly has done.
const WORDS: &[(&[&str], &str)] = &[
    (&["lost", "lost-write", "Lost"], "lost an acknowledged write"),
    (&["duplicate", "duplicate-elements", "Twice"], "applied one operation twice"),
    (&["unexpected", "garbage-read", "ThinAirRead", "NobodyAsked"], "returned a value that nobody had written"),
    (&["future-read"], "returned a value before it was written"),
    (&["nonlinearizable", "NotLinearizable"], "gave an answer that no order of the operations explains"),
    (&["out-of-bounds", "WrongTotal"], "returned a count that the additions cannot give"),
    (&["wrong-total"], "created or destroyed money in a transfer"),
    (&["negative-value"], "let an account fall below zero"),
    (&["nil-balance", "wrong-count"], "lost an account"),
    (&["G0"], "mixed the writes of two transactions"),
    (&["G1a"], "showed a write of an aborted transaction"),
    (&["G1b"], "showed a transaction's write that it later replaced"),
    (&["G1c"], "let transactions each see what the other wrote"),
    (&["G-single"], "let a transaction miss a write that must have come before it"),
    (&["G2-item", "G-nonadjacent"], "let transactions each miss what another wrote (write skew)"),
    (&["lost-update"], "let two transactions update the same version, which loses one update"),
    (&["internal"], "let a transaction contradict its own reads or writes"),
    (&["incompatible-order", "cyclic-versions"], "showed the same writes in two orders"),
    (&["duplicate-id"], "gave out the same id twice"),
    (&["unseen"], "never delivered an acknowledged message"),
    (&["inconsistent-offsets"], "gave one offset to two messages"),
    (&["nonmonotonic-send", "nonmonotonic-poll"], "let an offset go backwards"),
    (&["poll-skip"], "skipped a message"),
    (&["unavailable"], "failed too many operations"),
    (&["missing-echo", "wrong-echo"], "did not echo a message"),
    (&["bad-output", "bad-reply"], "broke the protocol"),
    (&["CyclicCO", "ForcedOrder", "ForcedAgainstCausal"], "showed writes against their causal order"),
    (&["Divergence"], "left its replicas with different states"),
];

/// Returns the predicate of a sentence about the service, if the anomaly is one of our checkers'.
#[must_use]
pub fn plain_words(anomaly: &str) -> Option<&'static str> {
    // These only say which kind of order the cycle or the poll needs.
    let name = anomaly.trim_end_matches("-realtime").trim_end_matches("-process").trim_start_matches("int-");
    WORDS.iter().find(|(names, _)| names.contains(&name)).map(|(_, words)| *words)
}
