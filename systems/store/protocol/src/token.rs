//! Session tokens: a session's label as text, which a client carries from one front end to another.

use std::fmt;
use std::str::FromStr;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};

use super::Timestamp;

/// Identifies the token format and its version.
const PREFIX: &str = "rm1.";

/// Maximum length of a token's text: enough for a label with [`MAX_SLOTS`](super::MAX_SLOTS) entries of maximum size.
pub const MAX_TOKEN_BYTES: usize = 8 << 10;

/// A session token, which records the updates that a session has seen.
///
/// Its text is `rm1.` followed by letters, digits, `-` and `_`, so it is safe in a header, a URL or a cookie. It is
/// neither a secret nor a credential: a client that forges one harms only its own session.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    /// The updates that the session may have seen.
    pub label: Timestamp,
    /// Upper bound on the HLC times of the updates in `label`, in nanoseconds.
    pub time: u64,
}

impl Token {
    /// Converts the token for [`ClientCall::seen`](super::ClientCall::seen): boxed, or `None` if it is empty.
    #[must_use]
    pub fn into_seen(self) -> Option<Box<Self>> {
        (self.time > 0 || !self.label.is_empty()).then(|| Box::new(self))
    }
}

/// Why a token could not be parsed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TokenError {
    /// The text is too long.
    #[error("session token: {bytes} bytes exceed the limit of {MAX_TOKEN_BYTES}; send a token unchanged")]
    Long {
        /// The length of the text.
        bytes: usize,
    },
    /// The text lacks the token prefix.
    #[error("session token: it does not begin with \"rm1.\"; send a token unchanged, or none")]
    Prefix,
    /// The text has invalid characters, or is incomplete.
    #[error("session token: it is damaged; send a token unchanged, or none")]
    Damaged,
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Encoding numbers and lists of known length cannot fail.
        let bytes = postcard::to_vec(self).map_err(|_| fmt::Error)?;
        write!(f, "{PREFIX}{}", URL_SAFE_NO_PAD.encode(bytes))
    }
}

impl FromStr for Token {
    type Err = TokenError;

    fn from_str(text: &str) -> Result<Self, TokenError> {
        if text.len() > MAX_TOKEN_BYTES {
            return Err(TokenError::Long { bytes: text.len() });
        }
        let body = text.strip_prefix(PREFIX).ok_or(TokenError::Prefix)?;
        let bytes = URL_SAFE_NO_PAD.decode(body).map_err(|_| TokenError::Damaged)?;
        match postcard::take_from_bytes(&bytes) {
            Ok((token, [])) => Ok(token),
            _ => Err(TokenError::Damaged),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rumormill_core::PeerId;

    use super::*;
    use crate::{MAX_SLOTS, Slot};

    fn tokens() -> impl Strategy<Value = Token> {
        let parts = prop::collection::vec((any::<u64>(), any::<u32>(), any::<u64>()), 0..MAX_SLOTS);
        (parts, any::<u64>()).prop_map(|(parts, time)| {
            let slot = |(replica, incarnation, count)| (Slot { replica: PeerId(replica), incarnation }, count);
            Token { label: parts.into_iter().map(slot).collect(), time }
        })
    }

    proptest! {
        #[test]
        fn token_round_trips_through_string(token in tokens()) {
            let text = token.to_string();
            prop_assert!(text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte)), "{text}");
            prop_assert_eq!(text.parse(), Ok(token));
        }

        #[test]
        fn token_parsing_never_panics(text in ".{0,300}", body in "[A-Za-z0-9_-]{0,300}") {
            let _ = text.parse::<Token>();
            let _ = format!("rm1.{body}").parse::<Token>();
        }
    }

    #[test]
    fn a_token_with_the_longest_label_round_trips() {
        let slot = |place| Slot { replica: PeerId(u64::MAX - place), incarnation: u32::MAX };
        let label = (0..MAX_SLOTS as u64).map(|place| (slot(place), u64::MAX)).collect();
        let token = Token { label, time: u64::MAX };
        assert_eq!(token.to_string().parse(), Ok(token));
    }

    #[test]
    fn malformed_tokens_are_rejected() {
        let whole = Token { label: Timestamp::new(), time: 7 }.to_string();
        assert_eq!(whole, "rm1.AAc");
        let refused = [
            ("", TokenError::Prefix),
            ("rm2.AAc", TokenError::Prefix),
            ("rm1.", TokenError::Damaged),
            ("rm1.AA", TokenError::Damaged),
            ("rm1.AAcA", TokenError::Damaged),
            ("rm1.AA=", TokenError::Damaged),
            ("rm1.AA c", TokenError::Damaged),
        ];
        for (text, why) in refused {
            assert_eq!(text.parse::<Token>(), Err(why), "{text}");
        }
        let long = format!("rm1.{}", "A".repeat(MAX_TOKEN_BYTES));
        assert_eq!(long.parse::<Token>(), Err(TokenError::Long { bytes: long.len() }));
    }
}
