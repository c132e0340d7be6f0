//! A reproduction's results: tables that compare our measurements with the paper's, and the claims they test.

use serde::Serialize;

/// The results of a reproduction.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Findings {
    /// The tables, in display order.
    pub tables: Vec<Table>,
    /// Notes needed to interpret the tables.
    pub notes: Vec<String>,
}

impl Findings {
    /// Whether every claim of every table holds.
    pub fn holds(&self) -> bool {
        self.tables.iter().flat_map(|table| &table.claims).all(|claim| claim.holds)
    }

    /// Formats the tables as long-form CSV (RFC 4180), one line per cell, because their columns may differ.
    pub fn csv(&self) -> String {
        let mut csv = String::from("table,row,column,value\r\n");
        for table in &self.tables {
            for (row_number, cells) in (1..).zip(&table.rows) {
                for (column, cell) in table.columns.iter().zip(cells) {
                    let [title, heading, value] = [&table.title, &column.name, &cell.plain()]
                        .map(|text| rumormill_core::escape::csv(text).to_string());
                    csv += &format!("{title},{row_number},{heading},{value}\r\n");
                }
            }
        }
        csv
    }
}

/// A table of results and the claims that it tests.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Table {
    /// The table's title.
    pub title: String,
    /// The column definitions.
    pub columns: Vec<Column>,
    /// The rows, each with one cell per column.
    pub rows: Vec<Vec<Cell>>,
    /// The claims that the table tests.
    pub claims: Vec<Claim>,
}

/// A column of a table.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Column {
    /// The column's heading.
    pub name: String,
    /// The unit of the column's numbers.
    pub unit: Unit,
}

/// The unit of a column, which determines how its numbers are formatted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Unit {
    /// Text or integers.
    Plain,
    /// A real-valued quantity.
    Number,
    /// A signed percentage: the deviation of our result from the paper's.
    Deviation,
    /// Seconds on the run's clock.
    Seconds,
}

/// A cell of a table.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(untagged)]
pub enum Cell {
    /// A text label.
    Text(String),
    /// An integer count.
    Count(u64),
    /// A quantity in the column's unit.
    Number(f64),
    /// No value: the column does not apply to this row.
    Nothing,
}

impl Cell {
    /// Formats the cell's value at full precision.
    pub fn plain(&self) -> String {
        match self {
            Self::Text(text) => text.clone(),
            Self::Count(count) => count.to_string(),
            Self::Number(number) => number.to_string(),
            Self::Nothing => String::new(),
        }
    }
}

/// A claim that a table tests.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Claim {
    /// The statement of the claim.
    pub claim: String,
    /// Whether the results support it.
    pub holds: bool,
}

impl Table {
    /// Creates an empty table from a title and the name and unit of each column.
    pub fn new(title: &str, columns: &[(&str, Unit)]) -> Self {
        let columns = columns.iter().map(|&(name, unit)| Column { name: name.into(), unit }).collect();
        Self { title: title.into(), columns, rows: Vec::new(), claims: Vec::new() }
    }

    /// Adds a row.
    pub fn row(&mut self, cells: impl IntoIterator<Item = Cell>) {
        let cells: Vec<Cell> = cells.into_iter().collect();
        debug_assert_eq!(cells.len(), self.columns.len(), "a cell for each column of {}", self.title);
        self.rows.push(cells);
    }

    /// Adds a claim and whether the results support it.
    pub fn claim(&mut self, claim: &str, holds: bool) {
        self.claims.push(Claim { claim: claim.into(), holds });
    }
}

impl From<&str> for Cell {
    fn from(text: &str) -> Self {
        Self::Text(text.into())
    }
}

impl From<u64> for Cell {
    fn from(count: u64) -> Self {
        Self::Count(count)
    }
}

impl From<f64> for Cell {
    fn from(number: f64) -> Self {
        Self::Number(number)
    }
}

/// Returns the signed deviation of `ours` from `expected`, in percent of `expected`.
pub fn deviation(ours: f64, expected: f64) -> f64 {
    (ours / expected - 1.0) * 100.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_failed_claim_fails_the_reproduction() {
        let mut table = Table::new("Costs", &[("replicas", Unit::Plain), ("ours", Unit::Number)]);
        table.row([Cell::from(3), Cell::from(2.5)]);
        table.claim("they fall", true);
        let mut findings = Findings { tables: vec![table.clone()], notes: Vec::new() };
        assert!(findings.holds());
        table.claim("they vanish", false);
        findings.tables.push(table);
        assert!(!findings.holds());
    }

    #[test]
    fn csv_has_a_line_for_each_cell() {
        let mut table = Table::new("Costs, \"all\"", &[("of", Unit::Plain), ("ours", Unit::Number)]);
        table.row([Cell::from("a query"), Cell::from(2.5)]);
        table.row([Cell::from(3), Cell::Nothing]);
        let findings = Findings { tables: vec![table], notes: Vec::new() };
        let title = "\"Costs, \"\"all\"\"\"";
        let expected = [
            "table,row,column,value\r\n".to_string(),
            format!("{title},1,of,a query\r\n"),
            format!("{title},1,ours,2.5\r\n"),
            format!("{title},2,of,3\r\n"),
            format!("{title},2,ours,\r\n"),
        ];
        assert_eq!(findings.csv(), expected.concat());
    }

    #[test]
    fn deviation_is_a_signed_percentage() {
        assert_eq!([deviation(3.0, 2.0), deviation(1.0, 2.0)], [50.0, -50.0]);
    }
}
