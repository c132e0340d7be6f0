//! Checks that calls succeed again after the last fault.

use rumormill_core::facts::health::DIAGNOSIS;
use rumormill_core::facts::{ClientCall, Complaint};
use rumormill_core::plan::words::span;
use rumormill_core::property::{Evidence, Monitor, Property};
use rumormill_core::trace::{COMPLETED, Event, GAVE_UP, Kind};
use rumormill_core::{Duration, Instant, Protocol};

use super::success_of;

/// The name of the property that [`recovers`] creates.
pub const RECOVERS: &str = "recovers";

/// The maximum number of characters that a violation quotes of a call or a reply.
const QUOTED_MAX: usize = 120;

/// Creates the liveness property `recovers`: once the faults have ended, the system answers its clients again.
///
/// It is violated if the run ends with a period of at least `within` in which no fault began or ended, the clients kept
/// calling, and no call succeeded. A call fails if its reply is `{"type":"fail"}`, `{"type":"info"}` or an `Err`.
///
/// The clients must keep calling for longer than `within` after the last fault. A fault that has its own duration, such
/// as [`DropFor`](rumormill_core::plan::Intercept::DropFor), counts only when it begins. A plan with
/// [`FinalReads`](rumormill_core::plan::FinalReads) takes care of both, and checks this property by itself.
#[must_use]
pub fn recovers<P: Protocol>(within: Duration) -> Property<P> {
    let monitor = move || Recovery::new(within);
    Property::on_trace(RECOVERS, "calls succeed again once the faults have ended", monitor)
}

/// Like [`recovers`], but ignores all that precedes the final reads, which know whether the faults have really ended.
#[doc(hidden)]
#[must_use]
pub fn recovers_finally<P: Protocol>(within: Duration) -> Property<P> {
    let monitor = move || Recovery { has_final_reads: true, is_waiting: true, ..Recovery::new(within) };
    Property::on_trace(RECOVERS, "calls succeed again once the faults have ended", monitor)
}

#[derive(Clone, Default)]
struct Recovery {
    within: Duration,
    /// The times of the first and the last call since the last fault or success.
    unanswered: Option<(Instant, Instant)>,
    /// Whether a call has succeeded since the last fault.
    has_succeeded: bool,
    has_final_reads: bool,
    /// Whether calls do not count yet, because the final reads are still to come.
    is_waiting: bool,
    /// The text of the first unanswered call, and of the last reply since.
    call: String,
    /// The peer that was asked, if all unanswered calls had the same callee.
    callee: Option<u32>,
    refusal: Option<String>,
    /// Why the latest call has failed, in the words of a client that knows.
    diagnosis: String,
    /// The id of that call, if a violation cites it.
    cited: Option<u64>,
}

impl Recovery {
    fn new(within: Duration) -> Self {
        Self { within, ..Self::default() }
    }

    fn called(&mut self, time: Instant, call: ClientCall<&str>, callee: Option<u32>) {
        if self.unanswered.is_none() {
            // A violation that cites a call lets shrinking remove the other calls, which only final reads make up for.
            self.cited = self.has_final_reads.then_some(call.id);
            self.call = if self.has_final_reads { quoted(&call.to_string()) } else { quoted(call.operation) };
            self.callee = callee;
            self.refusal = None;
        }
        self.callee.take_if(|known| Some(*known) != callee);
        self.unanswered.get_or_insert((time, time)).1 = time;
    }
}

fn quoted(text: &str) -> String {
    text.chars().take(QUOTED_MAX).collect()
}

impl Monitor for Recovery {
    fn event(&mut self, event: &Event) -> Result<(), String> {
        let call = || ClientCall::in_event(event);
        match (event.kind, &*event.name) {
            (Kind::Note, COMPLETED) if success_of(&event.text) == Some(true) => {
                (self.unanswered, self.has_succeeded) = (None, true);
            }
            (Kind::Note, COMPLETED | GAVE_UP) => self.refusal = Some(quoted(&event.text)),
            (Kind::Note, DIAGNOSIS) => self.diagnosis = event.text.to_string(),
            (Kind::Fault, "wait" | "retime") => {}
            (Kind::Fault, "convergence") => self.unanswered = None,
            (Kind::Fault, _) if self.is_waiting && call().is_some() => {}
            (Kind::Fault, _) if let Some((call, callee)) = call() => self.called(event.time, call, callee),
            (Kind::Fault | Kind::Crashed | Kind::Restarted, name) => {
                self.is_waiting &= name != "final_reads";
                (self.unanswered, self.has_succeeded) = (None, false);
            }
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self) -> Result<(), String> {
        Ok(self.conclude()?)
    }

    fn conclude(&mut self) -> Result<(), Complaint> {
        let Some((first, last)) = self.unanswered.filter(|&(first, last)| first + self.within <= last) else {
            return Ok(());
        };
        if !self.diagnosis.is_empty() {
            return Err(Complaint::anomaly(
                "",
                self.cited,
                format!("no request succeeds any more: {}", self.diagnosis),
            ));
        }
        let [first, last] = [first, last].map(|instant| span(Duration::from_nanos(instant.as_nanos())));
        let reply = self.refusal.as_ref().map(|reply| format!(" (the last reply: {reply})")).unwrap_or_default();
        let callee = self.callee.as_ref().map(|callee| format!(" at peer {callee}")).unwrap_or_default();
        let text = format!(
            "the service never recovered, and left {} unanswered{reply}. The faults had ended, but no call succeeded\
             {callee} from {first} on, although the clients called until {last}",
            self.call
        );
        Err(Complaint::anomaly("", self.cited, text))
    }

    fn evidence(&self) -> Evidence {
        Evidence::seen_if(self.has_succeeded)
    }

    fn is_liveness(&self) -> bool {
        true
    }

    fn reads(&self, kind: Kind) -> bool {
        matches!(kind, Kind::Note | Kind::Fault | Kind::Crashed | Kind::Restarted)
    }

    fn fork(&self) -> Option<Box<dyn Monitor + Send>> {
        Some(Box::new(self.clone()))
    }
}

#[cfg(test)]
mod tests {
    use rumormill_core::PeerId;
    use rumormill_core::plan::{Fault, Peers};
    use rumormill_core::trace::EventId;

    use super::*;

    /// Checks a run given as one word per second: `call`, `heal`, `wait`, `restart`, or else the reply to a call.
    fn check(events: &str) -> Result<Evidence, String> {
        let mut monitor = Recovery::new(Duration::from_secs(2));
        for (second, word) in (0..).zip(events.split(' ')) {
            let event =
                |kind| Event::new(EventId(second), Instant::ZERO + Duration::from_secs(second), PeerId(1), kind);
            let fault =
                |fault: Fault| Event { name: fault.name().into(), text: fault.to_string(), ..event(Kind::Fault) };
            monitor.event(&match word {
                "call" => fault(Fault::Request { peers: Peers::Numbers(vec![1]), text: format!("#{second} \"read\"") }),
                "heal" => fault(Fault::Heal),
                "wait" => fault(Fault::Wait),
                "restart" => event(Kind::Restarted),
                reply => Event { name: COMPLETED.into(), text: reply.into(), ..event(Kind::Note) },
            })?;
        }
        monitor.end().map(|()| monitor.evidence())
    }

    #[test]
    fn recovery_is_violated_only_if_an_outage_outlasts_the_faults() {
        assert_eq!(check("call call call heal call call call 7"), Ok(Evidence::Seen));
        assert_eq!(check("call 7 call call call heal call call"), Ok(Evidence::Absent));
        assert_eq!(check("call call call restart call"), Ok(Evidence::Absent));
        let violation = check("heal call 7 call call call wait").unwrap_err();
        assert!(violation.ends_with("from 3 s on, although the clients called until 5 s"), "{violation}");
    }

    #[test]
    fn error_replies_do_not_count_as_recovery() {
        for refusal in [r#"{"type":"fail"}"#, r#"{"type":"info"}"#, r#"{"Err":"busy"}"#] {
            assert!(check(&format!("call {refusal} call {refusal}")).is_err(), "{refusal}");
        }
        assert_eq!(check(r#"call call call {"Ok":1}"#), Ok(Evidence::Seen));
    }
}
