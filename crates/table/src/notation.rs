//! Reads numbers with decimal points or decimal commas, and with thousands separators.

/// Why a cell is not a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NumberError {
    /// The cell is not a number in any notation.
    Invalid,
    /// The cell has a form such as `1,234`, where the comma could be a decimal mark or a thousands separator.
    Ambiguous,
}

/// A table's number format. It matters only for ambiguous numbers such as `1,234` and `1.234`.
#[derive(Clone, Copy, Debug, Default)]
pub struct Notation {
    has_semicolons: bool,
    has_decimal_point: bool,
    has_decimal_comma: bool,
}

/// Thousands separators other than `.` and `,`.
const GROUPING: [char; 6] = [' ', '\u{a0}', '\u{202f}', '\u{2009}', '\'', '’'];

impl Notation {
    pub(crate) fn new(has_semicolons: bool) -> Self {
        Self { has_semicolons, ..Self::default() }
    }

    /// Infers the decimal mark from a cell, if the cell is unambiguous.
    pub fn learn(&mut self, cell: &str) {
        if cell.contains(['.', ',']) {
            match (parse(cell, '.'), parse(cell, ',')) {
                (Some(_), None) => self.has_decimal_point = true,
                (None, Some(_)) => self.has_decimal_comma = true,
                _ => {}
            }
        }
    }

    /// Reads a finite number.
    ///
    /// # Errors
    /// When the cell is not a number, or is ambiguous.
    pub fn number(self, cell: &str) -> Result<f64, NumberError> {
        let is_comma = self.has_decimal_comma && !self.has_decimal_point;
        match (parse(cell, '.'), if cell.contains(',') || is_comma { parse(cell, ',') } else { None }) {
            (None, None) => Err(NumberError::Invalid),
            (Some(number), None) | (None, Some(number)) => Ok(number),
            (Some(point), Some(comma)) => match (self.has_decimal_point, self.has_decimal_comma) {
                (true, false) => Ok(point),
                (false, true) => Ok(comma),
                (false, false) if self.has_semicolons => Ok(comma),
                _ => Err(NumberError::Ambiguous),
            },
        }
    }
}

/// Reads a number whose decimal mark is `mark`. Digits may be grouped only in threes.
fn parse(cell: &str, mark: char) -> Option<f64> {
    if mark == '.'
        && let Ok(number) = cell.parse::<f64>()
    {
        return Some(number).filter(|number| number.is_finite());
    }
    let (sign, cell) = cell.strip_prefix(['-', '−']).map_or(("", cell), |rest| ("-", rest));
    let (whole, fraction) = cell.split_once(mark).unwrap_or((cell, ""));
    let groups: Vec<&str> = whole.split(|c| c == '.' || c == ',' || GROUPING.contains(&c)).collect();
    if let [first, others @ ..] = &groups[..]
        && !others.is_empty()
        && (!(1..=3).contains(&first.len()) || first.starts_with('0') || others.iter().any(|group| group.len() != 3))
    {
        return None;
    }
    format!("{sign}{}.{fraction}", groups.concat()).parse().ok().filter(|number: &f64| number.is_finite())
}
