//! Human-readable formatting of numbers.

/// Formats a count with thousands separators.
#[must_use]
pub fn count(count: u64) -> String {
    let digits = count.to_string();
    let mut text = String::with_capacity(digits.len() * 4 / 3);
    for (index, digit) in digits.char_indices() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// Formats a count with its noun, given in the singular: `1 peer`, `2 peers`.
#[must_use]
pub fn plural(number: u64, one: &str) -> String {
    format!("{} {one}{}", count(number), if number == 1 { "" } else { "s" })
}

/// Formats a time with three significant digits.
pub(crate) fn seconds(seconds: f64) -> String {
    scaled(seconds, "s", &[(1.0, ""), (1e-3, "m"), (1e-6, "µ"), (1e-9, "n")])
}

/// Formats a size with three significant digits.
#[must_use]
pub fn bytes(bytes: u64) -> String {
    if bytes < 1000 { format!("{bytes} B") } else { scaled(bytes as f64, "B", &LARGE) }
}

/// Formats a short axis label.
pub(crate) fn short(number: f64) -> String {
    if number < 1000.0 { trimmed(number) } else { scaled(number, "", &LARGE) }
}

const LARGE: [(f64, &str); 5] = [(1e12, "T"), (1e9, "G"), (1e6, "M"), (1e3, "k"), (1.0, "")];

fn scaled(number: f64, unit: &str, scales: &[(f64, &str)]) -> String {
    let (scale, prefix) = scales.iter().find(|(scale, _)| number >= *scale).or(scales.last()).unwrap_or(&(1.0, ""));
    if number == 0.0 {
        return format!("0 {unit}").trim_end().into();
    }
    format!("{} {prefix}{unit}", trimmed(number / scale)).trim_end().into()
}

/// Formats a number with up to three significant digits, at most two decimals and no trailing zeros.
fn trimmed(number: f64) -> String {
    let decimals = if number >= 100.0 {
        0
    } else if number >= 10.0 {
        1
    } else {
        2
    };
    let text = format!("{number:.decimals$}");
    if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.').into() } else { text }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_formatted_with_separators_and_units() {
        assert_eq!([0, 999, 1000, 1_234_567].map(count), ["0", "999", "1,000", "1,234,567"]);
        assert_eq!([0.0, 0.42, 12.34, 0.000_005, 123.4].map(seconds), ["0 s", "420 ms", "12.3 s", "5 µs", "123 s"]);
        assert_eq!([12, 1234, 5_000_000].map(bytes), ["12 B", "1.23 kB", "5 MB"]);
        assert_eq!([0.0, 2.5, 20_000.0].map(short), ["0", "2.5", "20 k"]);
    }
}
