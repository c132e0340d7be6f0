//! The messages that a browser client sends on a run's WebSocket.

use rumormill_core::Instant;
use rumormill_core::trace::EventId;
use serde::Deserialize;
use std::time::Duration;

use crate::playback::{Player, Target};
use crate::view::FOCUS_MAX;

/// The range of playback speeds, in seconds of run time per wall-clock second.
const SPEED: std::ops::RangeInclusive<f64> = 0.01..=1000.0;

/// A request from a browser client that watches a run.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum ClientMessage {
    /// Seeks or steps to a position.
    Seek(Target),
    /// Plays at this speed.
    Play(f64),
    Pause,
    /// Leaves playback and follows the live run.
    Live,
    /// Expands these peer groups to show their individual peers.
    Focus(Vec<u32>),
}

/// The wire form of a client message. Which fields are set depends on the message type.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawMessage {
    r#type: String,
    t: Option<f64>,
    event: Option<String>,
    by: Option<i64>,
    speed: Option<f64>,
    groups: Option<Vec<u32>>,
}

/// The hint for a malformed message.
const TYPES: &str = "expected seek (t or event), step (by), play (speed), pause, live or focus (groups)";

impl ClientMessage {
    pub fn parse(text: &str) -> Result<Self, String> {
        let sent: RawMessage = serde_json::from_str(text).map_err(|error| format!("{error}; {TYPES}"))?;
        Ok(match (sent.r#type.clone().as_str(), sent) {
            ("seek", RawMessage { t: Some(t), event: None, .. }) => Self::Seek(Target::Time(time(t)?)),
            ("seek", RawMessage { t: None, event: Some(event), .. }) => {
                let id = event.parse().map_err(|_| format!("event: \"{event}\" is not an event id"))?;
                Self::Seek(Target::Event(EventId(id)))
            }
            ("seek", _) => return Err("seek: expected either t or event".into()),
            ("step", RawMessage { by: Some(by), .. }) => Self::Seek(Target::Step(by)),
            ("play", RawMessage { speed: Some(speed), .. }) if SPEED.contains(&speed) => Self::Play(speed),
            ("play", RawMessage { speed: Some(speed), .. }) => {
                return Err(format!("speed: {speed} is not between {} and {}", SPEED.start(), SPEED.end()));
            }
            ("pause", _) => Self::Pause,
            ("live", _) => Self::Live,
            ("focus", RawMessage { groups: Some(groups), .. }) if groups.len() <= FOCUS_MAX => Self::Focus(groups),
            ("focus", RawMessage { groups: Some(_), .. }) => {
                return Err(format!("groups: at most {FOCUS_MAX} can be expanded"));
            }
            _ => return Err(TYPES.into()),
        })
    }

    /// Whether the message moves to an absolute position.
    pub fn is_jump(&self) -> bool {
        matches!(self, Self::Seek(Target::Time(_) | Target::Event(_) | Target::Count(_)) | Self::Live)
    }

    /// Whether the message moves relative to the current position.
    pub fn is_step(&self) -> bool {
        matches!(self, Self::Seek(Target::Step(_)))
    }

    /// Applies the message to a player.
    pub fn apply(self, player: &mut Player) -> Result<(), String> {
        match self {
            Self::Seek(target) => player.seek(target)?,
            Self::Play(speed) => player.play(speed),
            Self::Pause => player.play(0.0),
            Self::Live | Self::Focus(_) => {}
        }
        Ok(())
    }
}

fn time(t: f64) -> Result<Instant, String> {
    if !t.is_finite() || t < 0.0 {
        return Err(format!("t: {t} is not a valid time in seconds"));
    }
    Ok(Instant::ZERO + Duration::try_from_secs_f64(t).unwrap_or(Duration::from_nanos(u64::MAX)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn client_messages_are_parsed_and_validated() {
        let parse = |text: &str| ClientMessage::parse(text);
        let second = Instant::ZERO + Duration::from_millis(1500);
        assert_eq!(parse(r#"{"type":"seek","t":1.5}"#), Ok(ClientMessage::Seek(Target::Time(second))));
        let id = u64::MAX;
        assert_eq!(
            parse(&format!(r#"{{"type":"seek","event":"{id}"}}"#)),
            Ok(ClientMessage::Seek(Target::Event(EventId(id))))
        );
        assert_eq!(parse(r#"{"type":"step","by":-3}"#), Ok(ClientMessage::Seek(Target::Step(-3))));
        assert_eq!(parse(r#"{"type":"play","speed":0.5}"#), Ok(ClientMessage::Play(0.5)));
        assert_eq!(parse(r#"{"type":"live"}"#), Ok(ClientMessage::Live));
        assert_eq!(parse(r#"{"type":"focus","groups":[1,2]}"#), Ok(ClientMessage::Focus(vec![1, 2])));
        let huge = parse(r#"{"type":"seek","t":1e300}"#).unwrap();
        assert_eq!(huge, ClientMessage::Seek(Target::Time(Instant::from_nanos(u64::MAX))));
        for (wrong, field) in [
            (r#"{"type":"seek"}"#, "t or event"),
            (r#"{"type":"seek","t":-1}"#, "t:"),
            (r#"{"type":"seek","t":1,"event":"2"}"#, "either"),
            (r#"{"type":"seek","event":"x"}"#, "event:"),
            (r#"{"type":"play","speed":0}"#, "speed:"),
            (r#"{"type":"play","speed":1e9}"#, "speed:"),
            (r#"{"type":"play","speed":NaN}"#, "expected seek"),
            (r#"{"type":"jump"}"#, "expected seek"),
            (r#"{"type":"focus","groups":[1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17]}"#, "groups:"),
            ("", "expected seek"),
        ] {
            let error = parse(wrong).unwrap_err();
            assert!(error.contains(field), "{wrong}: {error}");
        }
    }

    proptest! {
        #[test]
        fn parsing_arbitrary_text_never_panics(text: String, t: f64, by: i64) {
            let _ = ClientMessage::parse(&text);
            let _ = ClientMessage::parse(&format!(r#"{{"type":"seek","t":{t}}}"#));
            let _ = ClientMessage::parse(&format!(r#"{{"type":"step","by":{by}}}"#));
        }
    }
}
