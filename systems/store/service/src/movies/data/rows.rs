//! Parses the rows of a catalogue and of its ratings.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::time::UNIX_EPOCH;

use rumormill_store_protocol::apps::ratings::rows::title_and_year;
use rumormill_store_protocol::apps::ratings::{Movie, MovieId, Row, Score, UserId};
use rumormill_table::{Notation, Table};

use super::DataError;

pub(super) type EachRating<'a> = &'a mut dyn FnMut(Row) -> io::Result<()>;

pub(super) type IsWanted<'a> = &'a mut dyn FnMut(MovieId) -> bool;

/// The accepted names of a column. Case, spaces and punctuation are ignored.
type Column = &'static [&'static str];

const MOVIE_ID: Column = &["movieId", "itemId"];

/// The genres of ml-100k, which has one 0/1 column per genre, starting at [`FIRST_FLAG`].
const FLAGS: &str = "Action Adventure Animation Children's Comedy Crime Documentary Drama Fantasy Film-Noir Horror \
                     Musical Mystery Romance Sci-Fi Thriller War Western";
const FIRST_FLAG: usize = 6;

/// MovieLens's placeholder for an empty list of genres.
const NO_GENRES: &str = "(no genres listed)";

/// Maximum number of rows, such as titles, that may precede the header row.
const TITLE_ROWS_MAX: usize = 20;

pub(super) fn movies(reader: impl Read, file: &str) -> Result<Vec<Movie>, DataError> {
    let mut lines: BTreeMap<MovieId, u64> = BTreeMap::new();
    let mut movies = Vec::new();
    read(reader, file, [MOVIE_ID, &["title"], &["genres", "genre"]], |line, [id, title, genres]| {
        let id = MovieId(line.integer(id, "a movie's number")?);
        let (title, year) = title_and_year(title);
        if title.is_empty() {
            return Err(line.error("a title", "none"));
        }
        let genres = if file.ends_with(".item") {
            let flagged = FLAGS.split(' ').zip(line.row.cells().skip(FIRST_FLAG)).filter(|(_, flag)| *flag == "1");
            flagged.map(|(genre, _)| genre.into()).collect()
        } else {
            genres
                .split('|')
                .map(str::trim)
                .filter(|genre| !genre.is_empty() && *genre != NO_GENRES)
                .map(Into::into)
                .collect()
        };
        movies.push(Movie { id, title: title.into(), year, genres });
        match lines.insert(id, line.row.line) {
            Some(other) => Err(line.error("another number", &format!("movie {} of line {other} again", id.0))),
            None => Ok(()),
        }
    })?;
    Ok(movies)
}

/// Passes the ratings of the wanted movies to `each`. Of other rows, only the movie's number is parsed.
pub(super) fn ratings(
    reader: impl Read,
    file: &str,
    is_wanted: IsWanted<'_>,
    each: EachRating<'_>,
) -> Result<(), DataError> {
    let columns = [&["userId"], MOVIE_ID, &["rating"], &["timestamp", "time", "date"]];
    read(reader, file, columns, |line, [user, movie, score, time]| {
        let movie = MovieId(line.integer(movie, "a movie's number")?);
        if !is_wanted(movie) {
            return Ok(());
        }
        // Ratings are too small for thousands separators, so a comma is a decimal mark.
        let stars = score.parse().or_else(|_| score.replace(',', ".").parse()).ok().and_then(Score::new);
        let row = Row {
            user: UserId(line.integer(user, "a user's number")?),
            movie,
            score: stars.ok_or_else(|| line.error("a rating from 0 to 5", &format!("{score:?}")))?,
            time: line.time(time)?,
        };
        each(row).map_err(|error| DataError::File { file: "a temporary file".into(), error })
    })
}

struct Line<'a> {
    file: &'a str,
    row: &'a rumormill_table::Row,
}

impl Line<'_> {
    fn error(&self, expected: &'static str, found: &str) -> DataError {
        DataError::Line { file: self.file.into(), line: self.row.line, expected, found: short(found) }
    }

    fn integer<T: TryFrom<u64>>(&self, text: &str, expected: &'static str) -> Result<T, DataError> {
        let integer = integer(text).and_then(|integer| integer.try_into().ok());
        integer.ok_or_else(|| self.error(expected, &format!("{text:?}")))
    }

    fn time(&self, text: &str) -> Result<u64, DataError> {
        let parse = |text: &str| humantime::parse_rfc3339_weak(text).ok()?.duration_since(UNIX_EPOCH).ok();
        let date = || parse(text).or_else(|| parse(&format!("{text} 00:00:00"))).map(|since| since.as_secs());
        let time = if text.is_empty() { Some(0) } else { integer(text).or_else(date) };
        time.ok_or_else(|| self.error("a time in seconds since 1970", &format!("{text:?}")))
    }
}

/// Parses an integer, accepting spreadsheet formats such as `7.0` and `1,234`.
fn integer(text: &str) -> Option<u64> {
    text.parse().ok().or_else(|| {
        let mut notation = Notation::default();
        notation.learn("0.5");
        let number = notation.number(text).ok().filter(|number| number.fract() == 0.0 && (0.0..1e15).contains(number));
        // Reject `1.000`, which means one or a thousand depending on the locale.
        number.filter(|_| !text.ends_with(".000")).map(|number| number as u64)
    })
}

fn short(text: &str) -> String {
    let escaped = rumormill_core::escape::terminal(text).to_string();
    escaped.chars().take(60).chain(escaped.chars().nth(60).map(|_| '…')).collect()
}

/// Calls `each` for every row, with the cells of the given `columns`. The last column is optional. A file without a
/// header must list the columns in the same order.
fn read<const N: usize>(
    reader: impl Read,
    file: &str,
    columns: [Column; N],
    mut each: impl FnMut(&Line<'_>, [&str; N]) -> Result<(), DataError>,
) -> Result<(), DataError> {
    let failed = |error| match error {
        rumormill_table::Error::Io(error) => DataError::File { file: file.into(), error },
        rumormill_table::Error::Line { line, expected, found } => {
            DataError::Line { file: file.into(), line, expected, found: found.into() }
        }
    };
    let mut table = Table::open(reader).map_err(failed)?;
    let shown = |row: &rumormill_table::Row| row.cells().collect::<Vec<_>>().join(",");
    let is_data = |row: &rumormill_table::Row| row.cells().len() >= N - 1 && integer(row.cell(0)).is_some();
    let is_named = |cell: &str, name: &str| cell.replace(|c: char| !c.is_alphanumeric(), "").eq_ignore_ascii_case(name);
    // Track the best header candidate: its number of recognized columns, its first missing column, and its text.
    let (mut named, mut column, mut header, mut titles) = (0, columns[0][0], String::new(), 0);
    let (indices, width) = loop {
        let row = table.next_row().map_err(failed)?.filter(|_| titles <= TITLE_ROWS_MAX);
        // Fail if data follows an incomplete header, because the column order is then unknown.
        let Some(row) = row.filter(|row| header.is_empty() || !is_data(row)) else {
            return Err(DataError::Column { file: file.into(), column, found: short(&header) });
        };
        if is_data(row) {
            each(&Line { file, row }, std::array::from_fn(|place| row.cell(place)))?;
            let width = row.cells().len();
            break (std::array::from_fn(|place| (place < width).then_some(place)), width);
        }
        let indices = columns.map(|names| row.cells().position(|cell| names.iter().any(|name| is_named(cell, name))));
        let Some(absent) = indices[..N - 1].iter().position(Option::is_none) else {
            break (indices, row.cells().len());
        };
        let found = indices.iter().flatten().count();
        if !row.is_comment && (found > named || header.is_empty()) {
            (named, column, header) = (found, columns[absent][0], shown(row));
        }
        titles += usize::from(!row.is_comment);
    };
    while let Some(row) = table.next_row().map_err(failed)? {
        let (line, count) = (Line { file, row }, row.cells().len());
        if row.is_comment && (count != width || indices[0] == Some(0)) {
            continue;
        }
        let is_short = count < width && indices.iter().flatten().any(|place| *place >= count);
        if is_short || (width..count).any(|place| !row.cell(place).is_empty()) {
            return Err(line.error("as many fields as the header", &format!("{count} fields: {}", shown(row))));
        }
        each(&line, indices.map(|place| place.map_or("", |place| row.cell(place))))?;
    }
    Ok(())
}
