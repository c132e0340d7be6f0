//! Decoders for the Parquet encodings that Rumormill writes
//! (<https://parquet.apache.org/docs/file-format/data-pages/encodings/>). Each reads `count` values and returns `None`
//! on malformed input.

use super::thrift::Thrift;

/// Decodes 64-bit integers in the `PLAIN` encoding.
pub(super) fn plain(reader: &mut Thrift<'_>, count: usize, values: &mut Vec<u64>) -> Option<()> {
    let bytes = reader.take(count.checked_mul(8)?)?;
    let (numbers, _) = bytes.as_chunks::<8>();
    values.extend(numbers.iter().map(|&number| u64::from_le_bytes(number)));
    Some(())
}

/// Decodes length-prefixed strings in the `PLAIN` encoding, as ranges in `bytes`.
pub(super) fn plain_texts(bytes: &[u8], start: usize, count: usize, ranges: &mut Vec<(u32, u32)>) -> Option<()> {
    let mut reader = Thrift(bytes.get(start..)?);
    for _ in 0..count {
        let length = reader.length()?;
        let start = bytes.len() - reader.0.len();
        reader.take(length)?;
        ranges.push((u32::try_from(start).ok()?, u32::try_from(start + length).ok()?));
    }
    Some(())
}

/// Decodes `width`-bit integers in the hybrid of run-length encoding and bit packing.
pub(super) fn hybrid(reader: &mut Thrift<'_>, width: u32, count: usize, values: &mut Vec<u32>) -> Option<()> {
    let end = values.len() + count;
    while values.len() < end {
        let head = reader.varint()?;
        let left = end - values.len();
        let length = usize::try_from(head >> 1).ok()?;
        if head & 1 == 0 {
            let bytes = reader.take(width.div_ceil(8) as usize)?;
            let value = bytes.iter().rev().fold(0, |value, &byte| value << 8 | u32::from(byte));
            values.extend(std::iter::repeat_n(value, length.min(left)));
        } else {
            let bytes = reader.take(length.checked_mul(width as usize)?)?;
            let taken = length.checked_mul(8)?.min(left);
            // Our own dictionary indices have these widths.
            match width {
                8 => values.extend(bytes[..taken].iter().map(|&byte| u32::from(byte))),
                16 => {
                    values.extend(bytes.as_chunks().0[..taken].iter().map(|&pair| u32::from(u16::from_le_bytes(pair))))
                }
                _ => values.extend(Bits::new(bytes, width).take(taken).map(|value| value as u32)),
            }
        }
    }
    Some(())
}

/// Decodes 64-bit integers in the `DELTA_BINARY_PACKED` encoding.
pub(super) fn delta(reader: &mut Thrift<'_>, count: usize, values: &mut Vec<u64>) -> Option<()> {
    let block = usize::try_from(reader.varint()?).ok()?;
    let parts = usize::try_from(reader.varint()?).ok()?;
    let total = usize::try_from(reader.varint()?).ok()?;
    let mut value = reader.signed()? as u64;
    let per_part = block.checked_div(parts)?;
    // The format requires a multiple of 32 values in each miniblock, so that it ends at a byte boundary.
    if total != count || per_part == 0 || !per_part.is_multiple_of(32) || per_part * parts != block {
        return None;
    }
    if count > 0 {
        values.push(value);
    }
    let mut left = count.saturating_sub(1);
    while left > 0 {
        let least = reader.signed()? as u64;
        for &width in reader.take(parts)? {
            if left == 0 {
                break;
            }
            if width > 64 {
                return None;
            }
            let packed = Bits::new(reader.take((per_part / 8).checked_mul(usize::from(width))?)?, width.into());
            let taken = per_part.min(left);
            values.extend(packed.take(taken).map(|difference| {
                value = value.wrapping_add(least).wrapping_add(difference);
                value
            }));
            left -= taken;
        }
    }
    Some(())
}

/// Unpacks integers of up to 64 bits, least significant bit first. Yields zeros indefinitely after the input ends.
struct Bits<'a> {
    bytes: &'a [u8],
    width: u32,
    mask: u128,
    /// The bit offset of the next integer.
    next: usize,
}

impl<'a> Bits<'a> {
    fn new(bytes: &'a [u8], width: u32) -> Self {
        Self { bytes, width, mask: (1 << width) - 1, next: 0 }
    }
}

impl Iterator for Bits<'_> {
    type Item = u64;

    #[inline]
    fn next(&mut self) -> Option<u64> {
        let rest = self.bytes.get(self.next / 8..).unwrap_or_default();
        // Read 16 bytes, because a 64-bit value that is not byte-aligned spans nine.
        let window = match rest.first_chunk::<16>() {
            Some(window) => *window,
            None => {
                let mut window = [0; 16];
                window[..rest.len()].copy_from_slice(rest);
                window
            }
        };
        let number = u128::from_le_bytes(window) >> (self.next % 8) & self.mask;
        self.next += self.width as usize;
        Some(number as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn decodes_parquet_spec_examples() {
        let mut values = Vec::new();
        hybrid(&mut Thrift(&[0x03, 0b1000_1000, 0b1100_0110, 0b1111_1010]), 3, 8, &mut values).unwrap();
        assert_eq!(values, [0, 1, 2, 3, 4, 5, 6, 7]);
        values.clear();
        hybrid(&mut Thrift(&[0x0a, 0x07]), 3, 4, &mut values).unwrap();
        assert_eq!(values, [7, 7, 7, 7], "four values from a run of five");

        // 1, 2, 3, 4, 5: the first value is 1, the minimum delta is 1, and the bit width is 0.
        let mut values = Vec::new();
        delta(&mut Thrift(&[0x80, 0x01, 0x04, 0x05, 0x02, 0x02, 0, 0, 0, 0]), 5, &mut values).unwrap();
        assert_eq!(values, [1, 2, 3, 4, 5]);
        // 7, 5, 3, 1, 2, 3, 4, 5: the minimum delta is -2, and the bit width is 2.
        let bytes = [0x80, 0x01, 0x04, 0x08, 0x0e, 0x03, 2, 0, 0, 0, 0b1100_0000, 0b0011_1111, 0, 0, 0, 0, 0, 0];
        let mut values = Vec::new();
        delta(&mut Thrift(&bytes), 8, &mut values).unwrap();
        assert_eq!(values, [7, 5, 3, 1, 2, 3, 4, 5]);
    }

    proptest! {
        #[test]
        fn decoders_respect_bounds_on_arbitrary_input(bytes: Vec<u8>, width in 0_u32..=32, count in 0_usize..5000) {
            let (mut small, mut large, mut ranges) = (Vec::new(), Vec::new(), Vec::new());
            if hybrid(&mut Thrift(&bytes), width, count, &mut small).is_some() {
                prop_assert_eq!(small.len(), count);
            }
            if delta(&mut Thrift(&bytes), count, &mut large).is_some() {
                prop_assert_eq!(large.len(), count);
            }
            if plain_texts(&bytes, 0, count, &mut ranges).is_some() {
                prop_assert!(ranges.iter().all(|&(start, end)| start <= end && end as usize <= bytes.len()));
            }
        }
    }
}
