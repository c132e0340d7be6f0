//! The subset of Python's pickle format that miros-rabbitmq uses: a string, and a pair of strings.
//!
//! A full unpickler would be unsafe: self-referential data grows without bound in some implementations, and in Python a
//! pickle can execute code. Other types are rejected. See Python's `Lib/pickletools.py`, protocols 2 to 5.

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Pickled {
    Text(String),
    Pair(String, String),
}

/// Maximum string length for a one-byte length prefix. Longer strings use four bytes.
const SHORT_MAX: usize = 255;

/// Decodes a pickled string or pair of strings. Returns `None` for anything else.
pub(crate) fn read(bytes: &[u8]) -> Option<Pickled> {
    let [0x80, 2..=5, rest @ ..] = bytes else { return None };
    let (mut rest, mut texts, mut is_pair) = (rest, Vec::new(), false);
    loop {
        let (&code, after) = rest.split_first()?;
        rest = after;
        match code {
            // FRAME, whose length is redundant.
            0x95 => rest = rest.get(8..)?,
            0x8c => {
                let (&length, after) = rest.split_first()?;
                texts.push(text(after, length.into(), &mut rest)?);
            }
            b'X' => {
                let (length, after) = rest.split_first_chunk::<4>()?;
                texts.push(text(after, u32::from_le_bytes(*length).try_into().ok()?, &mut rest)?);
            }
            // Memo opcodes, which are skipped because no supported value refers back to the memo.
            0x94 => {}
            b'q' => rest = rest.get(1..)?,
            b'r' => rest = rest.get(4..)?,
            0x86 if texts.len() == 2 && !is_pair => is_pair = true,
            b'.' if rest.is_empty() => {
                let (last, first) = (texts.pop()?, texts.pop());
                return match first {
                    Some(first) if is_pair && texts.is_empty() => Some(Pickled::Pair(first, last)),
                    None if !is_pair => Some(Pickled::Text(last)),
                    _ => None,
                };
            }
            _ => return None,
        }
    }
}

fn text<'a>(bytes: &'a [u8], length: usize, rest: &mut &'a [u8]) -> Option<String> {
    let (text, after) = bytes.split_at_checked(length)?;
    *rest = after;
    String::from_utf8(text.to_vec()).ok()
}

/// Encodes a pickle in protocol 4.
pub(crate) fn write(pickled: &Pickled) -> Vec<u8> {
    let mut bytes = vec![0x80, 4];
    let mut put = |text: &str| {
        match u8::try_from(text.len()) {
            Ok(length) if text.len() <= SHORT_MAX => bytes.extend([0x8c, length]),
            _ => {
                bytes.push(b'X');
                bytes.extend((text.len() as u32).to_le_bytes());
            }
        }
        bytes.extend(text.as_bytes());
        bytes.push(0x94);
    };
    match pickled {
        Pickled::Text(text) => put(text),
        Pickled::Pair(first, second) => {
            put(first);
            put(second);
            bytes.extend([0x86, 0x94]);
        }
    }
    bytes.push(b'.');
    bytes
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn pickles_round_trip(first in ".{0,300}", second in ".{0,300}") {
            for pickled in [Pickled::Text(first.clone()), Pickled::Pair(first, second)] {
                prop_assert_eq!(read(&write(&pickled)), Some(pickled));
            }
        }

        #[test]
        fn arbitrary_input_does_not_panic_the_decoder(bytes: Vec<u8>) {
            read(&[&[0x80, 4], &bytes[..]].concat());
        }
    }

    #[test]
    fn decoder_accepts_only_string_and_pair_pickles() {
        let third = b"\x80\x03X\x02\x00\x00\x00ipq\x00X\x02\x00\x00\x00{}q\x01\x86q\x02.";
        let fourth = b"\x80\x04\x95\x0c\x00\x00\x00\x00\x00\x00\x00\x8c\x02ip\x94\x8c\x02{}\x94\x86\x94.";
        for bytes in [&third[..], fourth] {
            assert_eq!(read(bytes), Some(Pickled::Pair("ip".into(), "{}".into())));
        }
        assert_eq!(read(b"\x80\x04cos\nsystem\n\x8c\x02ls\x85R."), None);
        assert_eq!(read(b"\x80\x04]\x94(K\x01K\x02e."), None);
        assert_eq!(read(b""), None);
    }
}
