//! Parses human-readable byte sizes.

/// The error for a text that is not a size in the accepted range.
#[derive(Debug, thiserror::Error)]
#[error("write for example 500MB or 2GB, and at least 1MB")]
pub struct InvalidSize;

/// Parses a recording's size limit, such as `500MB`. The minimum is 1 MB; below that, segment headers would dominate.
pub fn recording(text: &str) -> Result<u64, InvalidSize> {
    let text = text.trim();
    let (number, factor) = if let Some(number) = text.strip_suffix("GB") {
        (number, 1e9)
    } else if let Some(number) = text.strip_suffix("MB") {
        (number, 1e6)
    } else {
        (text, 1.0)
    };
    let bytes = number.trim().parse::<f64>().map_err(|_| InvalidSize)? * factor;
    if !(1e6..=1e15).contains(&bytes) {
        return Err(InvalidSize);
    }
    Ok(bytes as u64)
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
