//! The updates, queries and results of the ratings application.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// Identifies a movie. Titles are not unique.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MovieId(pub u32);

/// Identifies a user.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct UserId(pub u64);

/// A rating of 0 to 5 stars, stored in hundredths of a star so that sums are exact.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "u16", into = "u16")]
pub struct Score(u16);

impl Score {
    /// Five stars.
    pub const MAX: Self = Self(500);

    /// Rounds a number of stars to hundredths. Returns `None` unless it is between 0 and 5.
    #[must_use]
    pub fn new(stars: f64) -> Option<Self> {
        (0.0..=5.0).contains(&stars).then(|| Self((stars * 100.0).round() as u16))
    }

    /// Returns the score in hundredths of a star, from 0 to 500.
    #[must_use]
    pub fn hundredths(self) -> u16 {
        self.0
    }

    /// Returns the score in stars, from 0 to 5.
    #[must_use]
    pub fn stars(self) -> f64 {
        f64::from(self.0) / 100.0
    }
}

/// The error for an invalid number of stars.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a rating is a number from 0 to 5, for example 4.5")]
pub struct ScoreError;

impl FromStr for Score {
    type Err = ScoreError;

    fn from_str(text: &str) -> Result<Self, ScoreError> {
        text.trim().parse().ok().and_then(Self::new).ok_or(ScoreError)
    }
}

impl TryFrom<u16> for Score {
    type Error = ScoreError;

    fn try_from(hundredths: u16) -> Result<Self, ScoreError> {
        if hundredths <= Self::MAX.0 { Ok(Self(hundredths)) } else { Err(ScoreError) }
    }
}

impl From<Score> for u16 {
    fn from(score: Score) -> Self {
        score.0
    }
}

/// Formats the score in stars, for readable traces.
impl fmt::Debug for Score {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Uses one decimal place, or two if needed: `4.5`, `3.25`.
impl fmt::Display for Score {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (stars, rest) = (self.0 / 100, self.0 % 100);
        if rest % 10 == 0 { write!(f, "{stars}.{}", rest / 10) } else { write!(f, "{stars}.{rest:02}") }
    }
}

/// A movie's entry in the catalogue.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Movie {
    /// Its id.
    pub id: MovieId,
    /// Its title, without the year.
    pub title: String,
    /// Its release year, if known.
    pub year: Option<u16>,
    /// Its genres; may be empty.
    pub genres: Vec<String>,
}

/// Formats the title, followed by the year if it is known: `Toy Story (1995)`.
impl fmt::Display for Movie {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.year {
            Some(year) => write!(f, "{} ({year})", self.title),
            None => f.write_str(&self.title),
        }
    }
}

/// A rating from imported data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    /// The user.
    pub user: UserId,
    /// The movie.
    pub movie: MovieId,
    /// The rating.
    pub score: Score,
    /// When the rating was given, in Unix seconds. For the same user and movie, the latest row wins.
    pub time: u64,
}

/// An update of the movie ratings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Update {
    /// Imports data, idempotently. Users' own changes in this store take precedence over earlier and later imports.
    /// Answer: [`Answer::Imported`].
    Import {
        /// Rows of the catalogue.
        movies: Vec<Movie>,
        /// Rows of ratings.
        ratings: Vec<Row>,
    },
    /// Rates a movie, replacing any earlier rating. Answer: [`Answer::Rated`] or [`Answer::UnknownMovie`].
    Rate {
        /// The user.
        user: UserId,
        /// The movie.
        movie: MovieId,
        /// The rating.
        score: Score,
    },
    /// Deletes a rating. Answer: [`Answer::Deleted`] or [`Answer::UnknownMovie`].
    Delete {
        /// The user.
        user: UserId,
        /// The movie.
        movie: MovieId,
    },
}

/// A query of the movie ratings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Query {
    /// Finds movies by title, with or without the year: exact matches, or else case-insensitive matches, or else titles
    /// that contain all these words. Answer: [`Answer::Movies`].
    Find(String),
    /// Looks up a movie by ID. Answer: [`Answer::Movies`] with one entry, or [`Answer::UnknownMovie`].
    Movie(MovieId),
    /// A user's rating of a movie. Answer: [`Answer::Rating`] or [`Answer::UnknownMovie`].
    View {
        /// The user.
        user: UserId,
        /// The movie.
        movie: MovieId,
    },
    /// The average of all ratings of a movie. Answer: [`Answer::Average`] or [`Answer::UnknownMovie`].
    Average(MovieId),
    /// Titles with this prefix, ignoring case. Answer: [`Answer::Titles`].
    Titles {
        /// The prefix.
        prefix: String,
        /// Maximum number of titles, capped at [`MAX_TITLES`](super::MAX_TITLES).
        most: u32,
    },
    /// The numbers of movies and ratings. Answer: [`Answer::Counts`].
    Counts,
}

/// The result of a ratings update or query.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Answer {
    /// The rows were imported.
    Imported {
        /// Number of new movies.
        movies: u32,
        /// Number of new ratings.
        ratings: u32,
    },
    /// The rating was stored.
    Rated {
        /// The user's earlier rating.
        before: Option<Score>,
    },
    /// The user's rating, if there was one, was deleted.
    Deleted {
        /// The rating that was deleted.
        before: Option<Score>,
    },
    /// There is no such movie.
    UnknownMovie,
    /// Movies that were found.
    Movies {
        /// The first matches, at most [`MAX_FOUND`](super::MAX_FOUND), each with its average rating.
        found: Vec<(Movie, Average)>,
        /// Total number of matches.
        total: u32,
    },
    /// A user's rating, or `None` if the user has not rated the movie.
    Rating(Option<Score>),
    /// The average of a movie's ratings.
    Average(Average),
    /// Titles with their years, in order.
    Titles(Vec<String>),
    /// The numbers of movies and ratings.
    Counts(Counts),
}

/// The numbers of movies and ratings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    /// Movies in the catalogue.
    pub movies: u64,
    /// Movies with at least one rating.
    pub rated: u64,
    /// Ratings of all movies.
    pub ratings: u64,
}

/// The exact sum and number of a movie's ratings. Without ratings there is no mean.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Average {
    /// Sum of all ratings, in hundredths of a star.
    pub sum: u64,
    /// Number of ratings.
    pub count: u64,
}

impl Average {
    /// Returns the mean in hundredths of a star, rounded half up, or `None` without ratings.
    #[must_use]
    pub fn hundredths(self) -> Option<u64> {
        // Widen to `u128`, because values from a peer could overflow.
        let (sum, count) = (u128::from(self.sum), u128::from(self.count));
        (2 * sum + count).checked_div(2 * count).map(|mean| u64::try_from(mean).unwrap_or(u64::MAX))
    }

    /// Returns the mean in stars, or `None` without ratings.
    #[must_use]
    pub fn stars(self) -> Option<f64> {
        (self.count > 0).then(|| self.sum as f64 / self.count as f64 / 100.0)
    }
}

/// Formats the mean with two decimal places, or as `not rated`.
impl fmt::Display for Average {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.hundredths() {
            Some(mean) => write!(f, "{}.{:02}", mean / 100, mean % 100),
            None => f.write_str("not rated"),
        }
    }
}
