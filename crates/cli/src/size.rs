//! Parses human-readable byte sizes.

/// Parses a recording's size limit, such as `500MB`. The minimum is 1 MB; below that, segment headers would dominate.
pub fn recording(text: &str) -> Result<u64, String> {
    let (number, factor) = [("GB", 1e9), ("MB", 1e6), ("", 1.0)]
        .into_iter()
        .find_map(|(unit, factor)| Some((text.trim().strip_suffix(unit)?.trim(), factor)))
        .unwrap_or_default();
    let bytes = number.parse::<f64>().map(|number| number * factor);
    let bytes = bytes.ok().filter(|bytes| (1e6..=1e15).contains(bytes));
    bytes.map(|bytes| bytes as u64).ok_or_else(|| "write for example 500MB or 2GB, and at least 1MB".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_parsed_with_their_units() {
        assert_eq!(
            [recording("500MB"), recording("1.5 GB"), recording("1000000")].map(Result::unwrap),
            [500_000_000, 1_500_000_000, 1_000_000]
        );
        for text in ["", "much", "5", "500kB", "-1GB", "NaNGB", "infGB"] {
            assert!(recording(text).is_err(), "{text}");
        }
    }
}
