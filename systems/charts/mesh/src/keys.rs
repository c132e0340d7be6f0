//! Network keys in Fernet's format: 32 bytes, encoded as 44 Base64 characters.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use fernet::Fernet;

/// The number of characters in a key.
const KEY_LENGTH: usize = 44;

/// The text is not a valid key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a key is 44 letters, digits, - and _, ending in =; `rumormill keygen` generates one")]
pub struct KeyError;

/// A network's keys. To allow rotation, encryption uses the first key and decryption tries them all.
#[derive(Clone)]
pub struct Keys {
    all: Arc<[Fernet]>,
    max_age: Option<Duration>,
}

impl Keys {
    /// Generates a random key.
    #[must_use]
    pub fn generate() -> String {
        Fernet::generate_key()
    }

    /// Rejects tokens older than `age`, in whole seconds, which limits replays. Time spent waiting for a broker counts
    /// towards the age.
    #[must_use]
    pub fn max_age(self, age: Duration) -> Self {
        Self { max_age: Some(age), ..self }
    }

    /// Encrypts bytes into a Fernet token.
    #[must_use]
    pub fn seal(&self, bytes: &[u8]) -> String {
        // Parsing always yields at least one key.
        self.all.first().map(|key| key.encrypt(bytes)).unwrap_or_default()
    }

    /// Decrypts a token. Returns `None` if no key fits, the token has expired, or its timestamp is more than a minute
    /// ahead of the local clock.
    #[must_use]
    pub fn open(&self, token: &[u8]) -> Option<Vec<u8>> {
        let token = std::str::from_utf8(token).ok()?;
        self.all.iter().find_map(|key| {
            // Decrypt without a TTL first, to reject a far-future timestamp that could overflow when the TTL is added.
            let opened = key.decrypt(token).ok()?;
            let is_young = |age: Duration| key.decrypt_with_ttl(token, age.as_secs().min(u32::MAX.into())).is_ok();
            self.max_age.is_none_or(is_young).then_some(opened)
        })
    }

    /// Returns the reason to report for a token that cannot be decrypted.
    pub(crate) const fn refusal(&self) -> &'static str {
        match self.max_age {
            None => "it was encrypted with another key, or its timestamp is far in the future",
            Some(_) => "it was encrypted with another key, or has expired",
        }
    }
}

/// Parses one key, or several separated by commas. A key may be spelled as Python prints it: `b'...'`.
impl FromStr for Keys {
    type Err = KeyError;

    fn from_str(text: &str) -> Result<Self, KeyError> {
        let keys: Option<Vec<Fernet>> = text.split(',').map(|key| Fernet::new(unquoted(key.trim()))).collect();
        Ok(Self { all: keys.ok_or(KeyError)?.into(), max_age: None })
    }
}

/// Returns the content of a Python string or bytes literal, and any other text unchanged.
fn unquoted(key: &str) -> &str {
    let rest = key.strip_prefix('b').unwrap_or(key);
    let content = ['\'', '"'].into_iter().find_map(|quote| rest.strip_prefix(quote)?.strip_suffix(quote));
    // A shell removes the quotes of `b'...'`, and leaves the `b`.
    content.unwrap_or(if rest.len() == KEY_LENGTH { rest } else { key })
}

/// Never prints the keys.
impl fmt::Debug for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} keys", self.all.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_can_be_rotated() {
        let [old, new] = [Keys::generate(), Keys::generate()];
        let [only_old, only_new, both]: [Keys; 3] =
            [&old, &new, &format!("{new}, {old}")].map(|keys| keys.parse().unwrap());
        assert_eq!(both.open(only_old.seal(b"before").as_bytes()).unwrap(), b"before");
        assert_eq!(only_new.open(both.seal(b"after").as_bytes()).unwrap(), b"after");
        assert_eq!(only_old.open(both.seal(b"after").as_bytes()), None);
    }

    #[test]
    fn python_spellings_name_the_same_key() {
        for first in ['b', 'u'] {
            let key = format!("{first}{}", &Keys::generate()[1..]);
            let token = key.parse::<Keys>().unwrap().seal(b"text");
            for text in [format!("b'{key}'"), format!("b\"{key}\""), format!("'{key}'"), format!("b{key}")] {
                assert!(text.parse::<Keys>().unwrap().open(token.as_bytes()).is_some(), "{text}");
            }
            assert!(format!("b'{key}").parse::<Keys>().is_err());
        }
    }

    #[test]
    fn max_age_rejects_an_old_token() {
        let keys: Keys = "u3Uc-qAi9iiCv3fkBfRUAKrM1gH8w51-nVU8M8A73Jg=".parse().unwrap();
        // A token from 20 November 2026.
        let old = b"gAAAAABq_7h9N3EUCG59pBgCJQCPJKhd305JQyio52YAj0eoDFjlMKNoVr1GUmBxSnRLRylGeFsEiyn58nHw5lylfQ_yfzPsZ7uz-ZCm8f51LePFAgVGG78=";
        assert!(keys.open(old).is_some());
        let strict = keys.clone().max_age(Duration::from_secs(3_600));
        assert_eq!(strict.open(old), None);
        assert_eq!(strict.open(keys.seal(b"new").as_bytes()).unwrap(), b"new");
    }

    #[test]
    fn invalid_keys_are_rejected_and_debug_output_is_redacted() {
        for text in [
            "",
            "short",
            "u3Uc-qAi9iiCv3fkBfRUAKrM1gH8w51-nVU8M8A73Jg=,",
            "u3Uc qAi9iiCv3fkBfRUAKrM1gH8w51-nVU8M8A73Jg=",
        ] {
            assert_eq!(text.parse::<Keys>().unwrap_err(), KeyError, "{text}");
        }
        let keys: Keys = Keys::generate().parse().unwrap();
        assert_eq!(format!("{keys:?}"), "1 keys");
    }
}
