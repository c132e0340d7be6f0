//! Detects the layout of a latency file, and extracts its round-trip times and site names.

use std::collections::{BTreeMap, BTreeSet};

use super::SITES_MAX;
use super::cells::{Cell, Row, Time};

pub(super) struct Grid {
    pub(super) sites: usize,
    /// The site names; empty if the file has none.
    pub(super) names: Vec<String>,
    /// The round-trip times, in row-major order.
    pub(super) times: Vec<Option<Time>>,
}

pub(super) fn grid(mut rows: Vec<Row>) -> Result<Grid, String> {
    if let Some(edges) = named_edges(&rows) {
        return list(&edges?);
    }
    let has_number = |row: &Row| row.cells.iter().any(|cell| matches!(cell, Cell::Number(_)));
    // Detect title rows. They are mostly words, but may contain a number such as a year.
    let is_prose = |row: &Row| {
        let count = |is: fn(&Cell) -> bool| row.cells.iter().filter(|cell| is(cell)).count();
        let (words, numbers) = (count(|cell| cell.text().is_some()), count(|cell| matches!(cell, Cell::Number(_))));
        words > 0 && numbers == 0 && count(|cell| *cell == Cell::Gap) == 0 || words > 2 && words > numbers
    };
    let titles: Vec<Row> = rows.drain(..rows.iter().take_while(|row| is_prose(row)).count()).collect();
    while rows.pop_if(|row| is_prose(row)).is_some() {}
    if !rows.iter().any(has_number) {
        return Err("there are no numbers; expected one row of round-trip times for each site".into());
    }
    let header = titles.last().map_or(&[][..], |title| &title.cells);
    let header: Vec<&str> = header.iter().filter_map(Cell::text).collect();
    let mut column = 0;
    while rows.iter().any(|row| column < row.cells.len()) {
        if rows.iter().all(|row| row.cells.get(column).is_none_or(|cell| *cell == Cell::Empty)) {
            for row in rows.iter_mut().filter(|row| column < row.cells.len()) {
                row.cells.remove(column);
            }
        } else {
            column += 1;
        }
    }
    if is_list(&rows) { list(&rows) } else { matrix(rows, &header) }
}

/// Returns the rows of an edge list whose header names the columns `from`, `to` and `time`, reduced to those columns.
fn named_edges(rows: &[Row]) -> Option<Result<Vec<Row>, String>> {
    for (index, header) in rows.iter().enumerate() {
        let [Some(from), Some(to), Some(time)] = ["from", "to", "time"].map(|name| column_named(header, name)) else {
            continue;
        };
        let mut body = &rows[index + 1..];
        while let [rest @ .., last] = body
            && is_note(last, header, [from, to, time])
        {
            body = rest;
        }
        // The title of a matrix whose cells are separated by spaces can have these words among others.
        let is_title = header.cells.len() > 3 && body.iter().all(|row| could_be_matrix_row(row, body.len()));
        if !body.is_empty() && !is_title {
            return Some(body.iter().map(|row| edge(row, [from, to, time])).collect());
        }
    }
    None
}

/// Whether a last row is a note below the list: it has no time, and not the shape of the other rows.
fn is_note(row: &Row, header: &Row, columns @ [.., time]: [usize; 3]) -> bool {
    let has_time = matches!(row.cells.get(time), Some(Cell::Number(_)));
    !has_time && (row.cells.len() != header.cells.len() || edge(row, columns).is_err())
}

fn could_be_matrix_row(row: &Row, sites: usize) -> bool {
    let times = row.cells.iter().filter(|cell| cell.text().is_none()).count();
    times == sites && row.cells.len() - times <= 1
}

fn column_named(header: &Row, name: &str) -> Option<usize> {
    header.cells.iter().position(|cell| cell.text().is_some_and(|text| text.eq_ignore_ascii_case(name)))
}

/// Reduces a row to the cells of its two sites and its time.
fn edge(row: &Row, columns: [usize; 3]) -> Result<Row, String> {
    let cells = columns.map(|column| row.cells.get(column).cloned().unwrap_or(Cell::Empty));
    if !cells[..2].iter().all(is_site) {
        return Err(format!("line {}: the columns from and to must each name a site", row.line));
    }
    Ok(Row { line: row.line, cells: cells.into() })
}

fn is_site(cell: &Cell) -> bool {
    cell.text().is_some() || cell.integer().is_some()
}

/// Whether the file is an edge list, with rows of the form `from, to, time`.
fn is_list(rows: &[Row]) -> bool {
    if !rows.iter().all(|row| matches!(&row.cells[..], [from, to, _] if is_site(from) && is_site(to))) {
        return false;
    }
    let pairs = rows.iter().map(|row| BTreeSet::from([label(&row.cells[0]), label(&row.cells[1])]));
    let pairs: BTreeSet<_> = pairs.filter(|pair| pair.len() == 2).collect();
    // A file with three columns and two to four rows could also be a small matrix.
    let is_triangle = pairs.len() == 3 && pairs.iter().flatten().collect::<BTreeSet<_>>().len() == 3;
    let has_zero_diagonal = rows.iter().zip(0..3).all(|(row, column)| row.cells[column].integer() == Some(0));
    !(2..=4).contains(&rows.len())
        || is_triangle && !has_zero_diagonal
        || rows.iter().all(|row| row.cells[1].text().is_some())
}

/// Returns a site's sort key. Numbers sort numerically, and before names.
fn label(cell: &Cell) -> (Option<&str>, Option<u64>) {
    (cell.text(), cell.integer())
}

fn list(rows: &[Row]) -> Result<Grid, String> {
    let mut seen = BTreeSet::new();
    let mut labels: Vec<_> =
        rows.iter().flat_map(|row| &row.cells[..2]).map(label).filter(|it| seen.insert(*it)).collect();
    let sites = within_limit(labels.len())?;
    let has_names = labels.iter().any(|(name, _)| name.is_some());
    if !has_names {
        labels.sort_unstable();
    }
    let indices: BTreeMap<_, _> = labels.iter().copied().zip(0..).collect();
    let mut times = vec![None; sites * sites];
    for row in rows {
        let Some(time) = time(row, &row.cells[2])? else { continue };
        let index: usize = indices[&label(&row.cells[0])] * sites + indices[&label(&row.cells[1])];
        if times[index].replace(time).is_some_and(|earlier| earlier != time) {
            return Err(format!("line {}: this pair already has another round-trip time; keep one", row.line));
        }
    }
    let name = |(name, number): &(Option<&str>, Option<u64>)| name.map_or(number.unwrap_or(0).to_string(), Into::into);
    Ok(Grid { sites, names: labels.iter().filter(|_| has_names).map(name).collect(), times })
}

fn matrix(mut rows: Vec<Row>, header: &[&str]) -> Result<Grid, String> {
    // The first all-text column, wherever it is, holds the site names. Later text columns are ignored.
    let mut text_columns = (0..rows[0].cells.len())
        .filter(|&column| rows.iter().all(|row| row.cells.get(column).and_then(Cell::text).is_some()));
    if let (Some(names), remarks) = (text_columns.next(), text_columns.rev().collect::<Vec<_>>()) {
        for row in &mut rows {
            for &column in &remarks {
                row.cells.remove(column);
            }
            row.cells[..=names].rotate_right(1);
        }
    }
    let numbered = if has_numbered_header(&rows) { Some(rows.remove(0)) } else { None };
    let sites = within_limit(rows.len())?;
    let width = rows.iter().map(|row| row.cells.len()).max().unwrap_or(0);
    let firsts: Vec<Cell> = rows.iter().map(|row| row.cells.first().cloned().unwrap_or(Cell::Empty)).collect();
    let mut names: Vec<String> =
        firsts.iter().map(|cell| cell.text().map(Into::into)).collect::<Option<_>>().unwrap_or_default();
    let is_numbered = is_sequence(&firsts) || numbered.is_some_and(|header| header.cells.ends_with(&firsts));
    if !names.is_empty() || width == sites + 1 && is_numbered {
        for row in &mut rows {
            row.cells.remove(0);
        }
    }
    let is_lower = rows.iter().zip(1..).all(|(row, width)| row.cells.len() == width);
    let mut times = Vec::new();
    for row in &rows {
        for cell in &row.cells {
            times.push(time(row, cell)?);
        }
        if row.cells.len() != sites && !is_lower {
            let (line, count) = (row.line, row.cells.len());
            return Err(format!(
                "line {line} has {count} times, but there are {sites} rows; the matrix must be square"
            ));
        }
        times.extend((row.cells.len()..sites).map(|_| None));
    }
    if names.is_empty() && header.len() == sites {
        names = header.iter().map(ToString::to_string).collect();
    }
    // Reorder the columns to match the rows, because a spreadsheet may have been sorted by row only.
    let columns: Vec<&str> = header.iter().copied().filter(|column| names.iter().any(|name| name == column)).collect();
    let order: Vec<usize> = names.iter().filter_map(|name| columns.iter().position(|column| column == name)).collect();
    if columns.len() == sites && order.iter().collect::<BTreeSet<_>>().len() == sites {
        times = times.chunks(sites).flat_map(|row| order.iter().map(|&column| row[column])).collect();
    }
    Ok(Grid { sites, names, times })
}

/// Whether the first row is a header of column numbers.
fn has_numbered_header(rows: &[Row]) -> bool {
    let [header, rows @ ..] = rows else { return false };
    let Some(corner) = header.cells.len().checked_sub(rows.len()).filter(|corner| *corner <= 1 && rows.len() > 1)
    else {
        return false;
    };
    let columns = &header.cells[corner..];
    let is_repeated =
        rows.iter().zip(columns).all(|(row, cell)| cell.integer().is_some() && row.cells.first() == Some(cell));
    let inner = |from: usize, to: usize| match rows[from].cells.get(to + 1) {
        Some(Cell::Number(time)) => Some(time.0),
        _ => None,
    };
    match &header.cells[..corner] {
        [] => is_sequence(columns) || is_repeated,
        [Cell::Text(_)] if rows.iter().all(|row| row.cells.first().and_then(Cell::text).is_some()) => {
            is_sequence(columns)
        }
        [Cell::Text(_)] => is_repeated,
        [Cell::Empty] if rows.iter().all(|row| row.cells.first().and_then(Cell::text).is_some()) => {
            is_sequence(columns)
        }
        [Cell::Empty] if inner(0, 0).is_some() => is_repeated,
        // A row like `0,1,2,3` could also be latencies. Treat it as a header only if those latencies would grossly
        // violate the triangle inequality.
        _ => {
            let is_detour = |from, to| inner(from, to).is_some_and(|time| time > 2.0 * (from + to + 2) as f64);
            is_repeated && is_sequence(columns) && (0..rows.len()).any(|from| (0..from).any(|to| is_detour(from, to)))
        }
    }
}

/// Whether the cells count up from 0 or 1.
fn is_sequence(cells: &[Cell]) -> bool {
    (0..=1).any(|first| cells.iter().zip(first..).all(|(cell, number)| cell.integer() == Some(number)))
}

fn time(row: &Row, cell: &Cell) -> Result<Option<Time>, String> {
    match cell {
        Cell::Number(time) => Ok(Some(*time)),
        Cell::Empty | Cell::Gap => Ok(None),
        Cell::Text(text) => Err(format!("line {}: {text:?} is not a round-trip time", row.line)),
    }
}

fn within_limit(sites: usize) -> Result<usize, String> {
    if sites > SITES_MAX { Err(format!("there are more than {SITES_MAX} sites")) } else { Ok(sites) }
}
