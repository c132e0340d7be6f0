//! The movie ratings application: a catalogue of movies and each user's star ratings.
//!
//! Movies are identified by id, because titles repeat, some have no year, and some movies have no ratings.
//!
//! **Convergence.** The state is that of all updates executed in HLC timestamp order. A user's latest rating or
//! deletion wins. An imported rating applies only if the user has neither rated the movie nor deleted a rating, so
//! repeated imports never undo a user's changes. Among imported ratings, the highest `Row::time` wins. A user's rating
//! is refused if it precedes the movie's first import, whereas an imported rating becomes visible once the movie
//! exists. If a movie is imported twice, the later import wins.
//!
//! **Results** describe the state of one replica at one moment; see [`kv`](super::kv).
//!
//! **Cost.** Each rating is a row, and a deleted rating leaves a tombstone. Tombstones are never dropped, because they
//! keep imports from restoring the rating. Averages are maintained incrementally, as integers.

mod display;
mod operation;
mod part;
mod query;
pub mod rows;
#[cfg(test)]
mod tests;
mod titles;
mod workload;

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize, Serializer};

use self::titles::Titles;
use crate::{Application, Changed, HlcTimestamp, PartError};

pub use operation::{Answer, Average, Counts, Movie, MovieId, Query, Row, Score, ScoreError, Update, UserId};
pub use titles::matching;

/// Maximum number of movies that one [`Query::Find`] returns.
pub const MAX_FOUND: usize = 50;

/// Maximum number of titles that one [`Query::Titles`] returns.
pub const MAX_TITLES: usize = 100;

/// The maximum number of movies and ratings that one call of [`Application::compact`] examines.
const MAX_COMPACTED: usize = 10_000;

/// The movie ratings application.
#[derive(Clone, Debug, Default)]
pub struct Ratings {
    movies: BTreeMap<MovieId, Known>,
    ratings: BTreeMap<(MovieId, UserId), Rating>,
    titles: Titles,
    /// Counts of the visible movies and ratings.
    counts: Counts,
    /// The compaction queue: one item per movie or rating, with the time of one of its uncompacted timestamps.
    due: VecDeque<(u64, Due)>,
}

/// A movie in the catalogue.
#[derive(Clone, Debug, PartialEq)]
struct Known {
    row: Listed,
    average: Average,
}

/// A movie's row in the catalogue. Each is stored as a separate part of the state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Listed {
    movie: Movie,
    /// The HLC timestamp of the movie's newest import, or `None` once compacted.
    newest: Option<HlcTimestamp>,
    /// The HLC timestamp of the movie's first import, or `None` once compacted.
    since: Option<HlcTimestamp>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Rating {
    /// The imported rating and its `Row::time`. Ties go to the higher score.
    imported: Option<(u64, Score)>,
    /// The latest rating or deletion that the user made directly, as opposed to an imported one.
    own: Option<Own>,
}

/// A rating or deletion that a user made in this store.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Own {
    /// The HLC timestamp of the change, or `None` once compacted.
    #[serde(rename = "stamp")]
    hlc: Option<Box<HlcTimestamp>>,
    /// `None` for a deletion.
    score: Option<Score>,
}

#[derive(Clone, Copy, Debug)]
enum Due {
    Movie(MovieId),
    Rating(MovieId, UserId),
}

impl Rating {
    /// Returns the visible score. `since` is the timestamp of the movie's first import, or `None` for an unknown movie.
    fn seen(&self, since: Option<Option<HlcTimestamp>>) -> Option<Score> {
        let since = since?;
        match &self.own {
            Some(own) if own.counts(since) => own.score,
            _ => self.imported.map(|(_, score)| score),
        }
    }
}

impl Own {
    /// Returns whether the movie was in the catalogue at the time of this change.
    fn counts(&self, since: Option<HlcTimestamp>) -> bool {
        self.hlc.as_ref().is_none_or(|hlc| since.is_none_or(|since| since < **hlc))
    }
}

impl Application for Ratings {
    const REQUESTS: &'static [(&'static str, &'static str)] =
        &[("rate 1 4.5", "Rate a movie"), ("average 1", "Read a movie's average rating")];

    type Update = Update;
    type Query = Query;
    type Answer = Answer;

    fn update(&mut self, hlc: HlcTimestamp, update: &Update, changed: &mut Changed) -> Answer {
        match update {
            Update::Import { movies, ratings } => {
                let movies = movies.iter().filter(|movie| self.import_movie(hlc, movie, changed)).count();
                let ratings = ratings.iter().filter(|row| self.import_row(row, changed)).count();
                Answer::Imported { movies: movies as u32, ratings: ratings as u32 }
            }
            Update::Rate { user, movie, score } => match self.own(hlc, *user, *movie, Some(*score), changed) {
                Some(before) => Answer::Rated { before },
                None => Answer::UnknownMovie,
            },
            Update::Delete { user, movie } => match self.own(hlc, *user, *movie, None, changed) {
                Some(before) => Answer::Deleted { before },
                None => Answer::UnknownMovie,
            },
        }
    }

    fn query(&self, query: &Query) -> Answer {
        self.answer(query)
    }

    fn compact(&mut self, low_watermark: u64, changed: &mut Changed) {
        for _ in 0..MAX_COMPACTED {
            let Some((_, due)) = self.due.pop_front_if(|(time, _)| *time < low_watermark) else { return };
            let next = match due {
                Due::Movie(id) => self.compact_movie(id, low_watermark, changed),
                Due::Rating(movie, user) => self.compact_rating(movie, user, low_watermark, changed),
            };
            if let Some(hlc) = next {
                self.due.push_back((hlc.time, due));
            }
        }
    }

    fn part(&self, key: &[u8]) -> Option<Vec<u8>> {
        self.encoded_part(key)
    }

    fn next_part(&self, after: Option<&[u8]>) -> Option<Vec<u8>> {
        self.part_after(after)
    }

    fn restore(&mut self, key: &[u8], value: &[u8]) -> Result<(), PartError> {
        self.restore_part(key, value)
    }

    fn name_of_update(update: &Update) -> &'static str {
        match update {
            Update::Import { .. } => "import",
            Update::Rate { .. } => "rate",
            Update::Delete { .. } => "delete",
        }
    }

    fn name_of_query(query: &Query) -> &'static str {
        match query {
            Query::Find(_) => "find",
            Query::Movie(_) => "movie",
            Query::View { .. } => "view",
            Query::Average(_) => "average",
            Query::Titles { .. } => "titles",
            Query::Counts => "counts",
        }
    }

    /// Hashes only the visible state, so that the digest does not depend on compaction.
    fn digest(&self) -> u64 {
        let hash = |digest: u64, bytes: Result<Vec<u8>, _>| {
            let bytes: Result<Vec<u8>, rumormill_core::wire::EncodeError> = bytes;
            rumormill_core::rng::mix(digest ^ crate::application::fingerprint(&bytes.unwrap_or_default()))
        };
        let movies = self.movies.values();
        let digest = movies.fold(0, |digest, known| hash(digest, postcard::to_vec(&known.row.movie)));
        let seen = self.ratings.iter().map(|(&(movie, user), rating)| (movie, user, rating.seen(self.since(movie))));
        seen.filter(|(.., score)| score.is_some()).fold(digest, |digest, row| hash(digest, postcard::to_vec(&row)))
    }
}

impl Ratings {
    /// Returns the timestamp of a movie's first import, or `None` if the movie is unknown.
    fn since(&self, movie: MovieId) -> Option<Option<HlcTimestamp>> {
        self.movies.get(&movie).map(|known| known.row.since)
    }

    /// Imports a catalogue row and returns whether the movie is new.
    fn import_movie(&mut self, hlc: HlcTimestamp, movie: &Movie, changed: &mut Changed) -> bool {
        let mut row = Listed { movie: movie.clone(), newest: Some(hlc), since: Some(hlc) };
        if let Some(Known { row: old, .. }) = self.movies.get(&movie.id) {
            row.since = old.since.min(row.since);
            if old.newest > row.newest {
                (row.movie, row.newest) = (old.movie.clone(), old.newest);
            }
        }
        changed.part(&part::movie_key(movie.id));
        self.put_movie(row)
    }

    /// Inserts or replaces a catalogue row, and returns whether the movie is new.
    fn put_movie(&mut self, row: Listed) -> bool {
        let id = row.movie.id;
        let old = self.movies.remove(&id);
        let is_due = |row: &Listed| row.newest.or(row.since);
        if let (Some(hlc), None) = (is_due(&row), old.as_ref().and_then(|old| is_due(&old.row))) {
            self.due.push_back((hlc.time, Due::Movie(id)));
        }
        if old.as_ref().is_none_or(|old| old.row.movie != row.movie) {
            old.iter().for_each(|old| self.titles.remove(&old.row.movie));
            self.titles.insert(&row.movie);
        }
        // Recompute the average if the time of the first import has changed, since it determines which ratings count.
        let mut average = old.as_ref().map_or_else(Average::default, |old| old.average);
        if old.as_ref().is_none_or(|old| old.row.since != row.since) {
            let (first, last) = ((id, UserId(0)), (id, UserId(u64::MAX)));
            let scores = self.ratings.range(first..=last).filter_map(|(_, rating)| rating.seen(Some(row.since)));
            average = scores.fold(Average::default(), |all, score| Average {
                sum: all.sum + u64::from(score.hundredths()),
                count: all.count + 1,
            });
        }
        let before = old.as_ref().map_or_else(Average::default, |old| old.average);
        self.counts.movies += u64::from(old.is_none());
        self.count(before, average);
        self.movies.insert(id, Known { row, average });
        old.is_none()
    }

    fn import_row(&mut self, row: &Row, changed: &mut Changed) -> bool {
        let newer = Some((row.time, row.score));
        if self.ratings.get(&(row.movie, row.user)).is_some_and(|rating| rating.imported >= newer) {
            return false;
        }
        changed.part(&part::rating_key(row.movie, row.user));
        let (before, after) = self.change(row.movie, row.user, |rating| rating.imported = newer);
        before.is_none() && after.is_some()
    }

    /// Applies a user's rating or deletion. Returns the previous score, or `None` if the movie was unknown.
    fn own(
        &mut self,
        hlc: HlcTimestamp,
        user: UserId,
        movie: MovieId,
        score: Option<Score>,
        changed: &mut Changed,
    ) -> Option<Option<Score>> {
        changed.part(&part::rating_key(movie, user));
        let (before, _) = self.change(movie, user, |rating| {
            let newest = rating.own.as_ref().and_then(|own| own.hlc.as_deref());
            if newest.is_none_or(|newest| *newest <= hlc) {
                rating.own = Some(Own { hlc: Some(Box::new(hlc)), score });
            }
        });
        let is_known = self.since(movie).is_some_and(|since| since.is_none_or(|since| since < hlc));
        is_known.then_some(before)
    }

    /// Changes a rating and updates the aggregates. Returns the visible scores before and after.
    fn change(
        &mut self,
        movie: MovieId,
        user: UserId,
        change: impl FnOnce(&mut Rating),
    ) -> (Option<Score>, Option<Score>) {
        let since = self.since(movie);
        let rating = self.ratings.entry((movie, user)).or_default();
        let hlc = |rating: &Rating| rating.own.as_ref().and_then(|own| own.hlc.as_ref().map(|hlc| hlc.time));
        let (was_due, before) = (hlc(rating).is_some(), rating.seen(since));
        change(rating);
        let after = rating.seen(since);
        if let (false, Some(time)) = (was_due, hlc(rating)) {
            self.due.push_back((time, Due::Rating(movie, user)));
        }
        if *rating == Rating::default() {
            self.ratings.remove(&(movie, user));
        }
        if before != after
            && let Some(known) = self.movies.get_mut(&movie)
        {
            let old = known.average;
            let sum = |score: Option<Score>| score.map_or(0, |score| u64::from(score.hundredths()));
            known.average.sum = old.sum + sum(after) - sum(before);
            known.average.count = old.count + u64::from(after.is_some()) - u64::from(before.is_some());
            let new = known.average;
            self.count(old, new);
        }
        (before, after)
    }

    /// Updates the counts after a movie's average has changed.
    fn count(&mut self, before: Average, after: Average) {
        self.counts.ratings = self.counts.ratings + after.count - before.count;
        self.counts.rated = self.counts.rated + u64::from(after.count > 0) - u64::from(before.count > 0);
    }

    /// Compacts a movie by dropping its timestamps below the low watermark. Returns a timestamp that remains, if any.
    fn compact_movie(&mut self, id: MovieId, low_watermark: u64, changed: &mut Changed) -> Option<HlcTimestamp> {
        let is_old = |hlc: &HlcTimestamp| hlc.time < low_watermark;
        let row = &mut self.movies.get_mut(&id)?.row;
        changed.part(&part::movie_key(id));
        if let Some(since) = row.since.take_if(|since| is_old(since)) {
            // Drop user changes that precede the movie's first import. This must happen now, before the import's
            // timestamp is forgotten.
            let (first, last) = ((id, UserId(0)), (id, UserId(u64::MAX)));
            let mut vacant = Vec::new();
            for (&(_, user), rating) in self.ratings.range_mut(first..=last) {
                if rating.own.take_if(|own| !own.counts(Some(since))).is_some() {
                    changed.part(&part::rating_key(id, user));
                    if rating.imported.is_none() {
                        vacant.push(user);
                    }
                }
            }
            vacant.into_iter().for_each(|user| drop(self.ratings.remove(&(id, user))));
        }
        let row = &mut self.movies.get_mut(&id)?.row;
        row.newest.take_if(|newest| is_old(newest));
        row.newest.or(row.since)
    }

    /// Like [`Self::compact_movie`], for a rating.
    fn compact_rating(
        &mut self,
        movie: MovieId,
        user: UserId,
        low_watermark: u64,
        changed: &mut Changed,
    ) -> Option<HlcTimestamp> {
        let since = self.since(movie);
        let rating = self.ratings.get_mut(&(movie, user))?;
        let hlc = **rating.own.as_ref()?.hlc.as_ref()?;
        if hlc.time >= low_watermark {
            return Some(hlc);
        }
        changed.part(&part::rating_key(movie, user));
        match (&mut rating.own, since) {
            (Some(own), Some(since)) if own.counts(since) => own.hlc = None,
            // The change precedes the movie's first import, and no older import can arrive to make it valid.
            _ => rating.own = None,
        }
        if *rating == Rating::default() {
            self.ratings.remove(&(movie, user));
        }
        None
    }
}

/// Serializes the movies with their averages, for display.
impl Serialize for Ratings {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.movies.iter().map(|(id, known)| {
            let Average { count, .. } = known.average;
            (format!("{} {}", id.0, known.row.movie), format!("{} from {count}", known.average))
        }))
    }
}
