//! Envelope encryption of large payloads: the network key encrypts a fresh key, which encrypts the payload.
//!
//! Fernet is slow on large input because it takes two passes and encodes in Base64, so the token holds only a
//! single-use key, as in JWE (RFC 7516, section 2). Key rotation and expiry work as for any other token.

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};

use crate::Keys;

/// The length of the Fernet token at the end of an envelope.
const TOKEN: usize = 140;

/// The size overhead of an envelope: the token and the GCM tag.
pub(crate) const OVERHEAD: usize = TOKEN + 16;

/// Encrypts bytes, or returns `None` if the system provides no randomness.
pub(crate) fn seal(keys: &Keys, mut bytes: Vec<u8>) -> Option<Vec<u8>> {
    let mut key = [0; 32];
    getrandom::fill(&mut key).ok()?;
    bytes.reserve_exact(OVERHEAD);
    cipher(&key)?.seal_in_place_append_tag(nonce(), Aad::empty(), &mut bytes).ok()?;
    bytes.extend(keys.seal(&key).into_bytes());
    Some(bytes)
}

/// Decrypts an envelope. Returns `None` if its token or ciphertext fails verification.
pub(crate) fn open(keys: &Keys, mut sealed: Vec<u8>) -> Option<Vec<u8>> {
    let token = sealed.split_off(sealed.len().checked_sub(TOKEN)?);
    let length = cipher(&keys.open(&token)?)?.open_in_place(nonce(), Aad::empty(), &mut sealed).ok()?.len();
    sealed.truncate(length);
    Some(sealed)
}

fn cipher(key: &[u8]) -> Option<LessSafeKey> {
    UnboundKey::new(&AES_256_GCM, key).ok().map(LessSafeKey::new)
}

/// A constant nonce is safe because each key is used only once.
fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; 12])
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn decryption_rejects_a_modified_envelope_or_a_wrong_key() {
        let [old, new] = [Keys::generate(), Keys::generate()];
        let [only_old, only_new, both]: [Keys; 3] =
            [&old, &new, &format!("{new},{old}")].map(|keys| keys.parse().unwrap());
        for bytes in [Vec::new(), b"a word".to_vec(), vec![7; 100_000]] {
            let sealed = seal(&only_old, bytes.clone()).unwrap();
            assert_eq!(sealed.len(), bytes.len() + OVERHEAD);
            assert_eq!(open(&both, sealed.clone()), Some(bytes));
            assert_eq!(open(&only_new, sealed.clone()), None);
            for index in [0, sealed.len() - TOKEN - 1, sealed.len() - 2] {
                let mut other = sealed.clone();
                other[index] ^= 1;
                assert_eq!(open(&only_old, other), None, "byte {index}");
            }
            assert_eq!(open(&only_old, sealed[1..].to_vec()), None);
        }
        assert_eq!(open(&only_old, b"short".to_vec()), None);
    }

    #[test]
    fn max_age_rejects_an_old_envelope() {
        let keys: Keys = Keys::generate().parse().unwrap();
        let sealed = seal(&keys, b"a word".to_vec()).unwrap();
        std::thread::sleep(Duration::from_millis(2_100));
        assert_eq!(open(&keys.clone().max_age(Duration::from_secs(1)), sealed.clone()), None);
        assert!(open(&keys.max_age(Duration::from_secs(3_600)), sealed).is_some());
    }
}
