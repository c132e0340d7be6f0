//! Checks that calls succeed again after the last fault.

use rumormill_core::plan::words::{REQUEST, span};
use rumormill_core::property::{Evidence, Monitor, Property};
use rumormill_core::trace::{COMPLETED, Event, Kind};
use rumormill_core::{Duration, Instant, Protocol};
use serde_json::Value;

/// Creates the liveness property `recovers`: once the faults have ended, the system answers its clients again.
///
/// It is violated if the run ends with a period of at least `within` in which no fault began or ended, the clients kept
/// calling, and no call succeeded. A call fails if its reply is `{"type":"fail"}`, `{"type":"info"}` or an `Err`.
///
/// The clients must keep calling for longer than `within` after the last fault. A fault that has its own duration, such
/// as [`DropFor`](rumormill_core::plan::Intercept::DropFor), counts only when it begins.
#[must_use]
pub fn recovers<P: Protocol>(within: Duration) -> Property<P> {
    let monitor = move || Recovery { within, unanswered: None, has_succeeded: false };
    Property::on_trace("recovers", "calls succeed again once the faults have ended", monitor)
}

#[derive(Clone)]
struct Recovery {
    within: Duration,
    /// The times of the first and the last call since the last fault or success.
    unanswered: Option<(Instant, Instant)>,
    /// Whether a call has succeeded since the last fault.
    has_succeeded: bool,
}

fn is_success(reply: &str) -> bool {
    let object = reply.starts_with('{').then(|| serde_json::from_str::<Value>(reply).ok()).flatten();
    object.is_none_or(|reply| reply["type"] != "fail" && reply["type"] != "info" && reply.get("Err").is_none())
}

impl Monitor for Recovery {
    fn event(&mut self, event: &Event) -> Result<(), String> {
        let is_call = || event.text.split_once(REQUEST).is_some_and(|(_, request)| request.starts_with('#'));
        match event.kind {
            Kind::Note if event.name == COMPLETED && is_success(&event.text) => {
                (self.unanswered, self.has_succeeded) = (None, true);
            }
            Kind::Fault if is_call() => self.unanswered.get_or_insert((event.time, event.time)).1 = event.time,
            Kind::Fault if event.name == "wait" => {}
            Kind::Fault | Kind::Crashed | Kind::Restarted => (self.unanswered, self.has_succeeded) = (None, false),
            _ => {}
        }
        Ok(())
    }

    fn end(&mut self) -> Result<(), String> {
        let time = |instant: Instant| span(Duration::from_nanos(instant.as_nanos()));
        match self.unanswered {
            Some((first, last)) if first + self.within <= last => Err(format!(
                "the faults had ended, but no call succeeded from {} on, although the clients called until {}",
                time(first),
                time(last)
            )),
            _ => Ok(()),
        }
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
        let mut monitor = Recovery { within: Duration::from_secs(2), unanswered: None, has_succeeded: false };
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
