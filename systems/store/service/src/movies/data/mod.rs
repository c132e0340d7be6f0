//! Reads any edition of the MovieLens data set from a folder or a zip archive.
//!
//! A title may end with its year in parentheses; genres are separated by `|`. Errors name the file and line.

mod files;
mod rows;
mod spool;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use rumormill_store_protocol::apps::ratings::{Movie, MovieId, Row, UserId};

use files::Files;
pub(crate) use spool::{Need, Spool};

/// The name of the catalogue file.
pub const MOVIES: &str = "movies.csv";
/// The name of the ratings file.
pub const RATINGS: &str = "ratings.csv";

/// A catalogue and its ratings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Data {
    /// The movies, in file order.
    pub movies: Vec<Movie>,
    /// The ratings, in file order.
    pub ratings: Vec<Row>,
}

/// Summary statistics of a data set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct Summary {
    /// Number of movies.
    pub movies: usize,
    /// Number of movies without a year.
    pub without_year: usize,
    /// Number of movies without a rating.
    pub unrated: usize,
    /// Number of ratings.
    pub ratings: usize,
    /// Number of users with at least one rating.
    pub users: usize,
    /// Number of ratings of unknown movies. Such a rating becomes visible once its movie is added.
    pub strangers: usize,
}

/// Why a data set cannot be read.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum DataError {
    /// A file cannot be opened or read.
    #[error("{file}: {error}; name a folder or a zip archive with {MOVIES} and {RATINGS}, as MovieLens has them")]
    File {
        /// The file's path.
        file: String,
        /// The underlying error.
        error: io::Error,
    },
    /// The header lacks a required column.
    #[error("{file}, line 1: expected a column named {column}; the columns are {found}")]
    Column {
        /// The file's path.
        file: String,
        /// The column that is missing.
        column: &'static str,
        /// The header that was found.
        found: String,
    },
    /// A line is invalid.
    #[error("{file}, line {line}: expected {expected}, found {found}")]
    Line {
        /// The file's path.
        file: String,
        /// The 1-based line number.
        line: u64,
        /// The expected content.
        expected: &'static str,
        /// The actual content.
        found: String,
    },
}

impl Data {
    /// Reads a folder or a zip archive into memory. `progress` receives the bytes of ratings read, and their total.
    ///
    /// # Errors
    /// When a file is missing or a line is invalid.
    pub fn read(folder: &Path, progress: &mut dyn FnMut(u64, u64)) -> Result<Self, DataError> {
        let mut files = Files::open(folder)?;
        let (movies, mut ratings) = (files.movies()?, Vec::new());
        files.ratings(progress, &mut |_| true, &mut |row| {
            ratings.push(row);
            Ok(())
        })?;
        Ok(Self { movies, ratings })
    }

    /// The built-in sample: well-known and invented titles, with generated ratings.
    ///
    /// # Errors
    /// Never: it is parsed like any other data, and a test checks it.
    pub fn sample() -> Result<Self, DataError> {
        let (movies, mut ratings) = (rows::movies(&include_bytes!("../sample/movies.csv")[..], MOVIES)?, Vec::new());
        rows::ratings(&include_bytes!("../sample/ratings.csv")[..], RATINGS, &mut |_| true, &mut |row| {
            ratings.push(row);
            Ok(())
        })?;
        Ok(Self { movies, ratings })
    }

    /// Counts the movies, ratings and users.
    #[must_use]
    pub fn summary(&self) -> Summary {
        let known: BTreeSet<MovieId> = self.movies.iter().map(|movie| movie.id).collect();
        let rated: BTreeSet<MovieId> = self.ratings.iter().map(|row| row.movie).collect();
        Summary {
            movies: self.movies.len(),
            without_year: self.movies.iter().filter(|movie| movie.year.is_none()).count(),
            unrated: known.difference(&rated).count(),
            ratings: self.ratings.len(),
            users: self.ratings.iter().map(|row| row.user).collect::<BTreeSet<UserId>>().len(),
            strangers: self.ratings.iter().filter(|row| !known.contains(&row.movie)).count(),
        }
    }
}
