//! The synthetic workload of the movie ratings, and the translation of its operations for the checkers.

use std::ops::Range;

use rumormill_check::history::{Kind, Value};
use rumormill_core::Rng;

use super::{Answer, Movie, MovieId, Query, Ratings, Score, Update, UserId};
use crate::apps::text;
use crate::{Op, OpOf, SessionId, Workload};

/// Number of users, to which clients are assigned round-robin.
const USERS: u64 = 8;

/// Up to this many clients can share a user and still write distinct scores.
const CLIENTS: u64 = 16;

/// Maximum number of movies that a client imports.
const MOVIES: u32 = 2_000;

/// A client first imports `Movie 0`, `Movie 1`…, which is idempotent. It then rates them and reads other users'
/// ratings. With only 501 scores, the values written per movie and user are unique for up to 128 clients with 31 calls
/// each, and mostly unique beyond. Nothing is deleted, because a read could not be matched to a particular deletion.
impl Workload for Ratings {
    fn draw(rng: &mut Rng, session: SessionId, nth: u64, updates: f64, keys: Range<u32>) -> OpOf<Self> {
        if nth == 1 {
            // Import twice as many movies, because immediate calls use a second key range of at most the same size.
            let count = keys.end.saturating_mul(2).clamp(1, MOVIES);
            return Op::Update(Update::Import { movies: (0..count).map(movie).collect(), ratings: Vec::new() });
        }
        let movie = MovieId(keys.start + rng.below(u64::from((keys.end - keys.start).max(1))) as u32);
        if !rng.chance(updates) {
            let user = UserId(rng.below(USERS) + 1);
            return Op::Query(match rng.chance(0.8) {
                true => Query::View { user, movie },
                false => Query::Average(movie),
            });
        }
        let session = session.0 as u64;
        let hundredths = (nth * CLIENTS + session / USERS % CLIENTS) % u64::from(Score::MAX.hundredths() + 1);
        let score = Score::try_from(hundredths as u16).unwrap_or_default();
        Op::Update(Update::Rate { user: UserId(session % USERS + 1), movie, score })
    }

    fn survey(keys: Range<u32>) -> Vec<Query> {
        let users = |movie| (1..=USERS).map(move |user| Query::View { user: UserId(user), movie: MovieId(movie) });
        keys.flat_map(users).collect()
    }

    fn recorded(op: &OpOf<Self>, answer: Option<&Answer>) -> Vec<Kind> {
        let key = |user: &UserId, movie: &MovieId| format!("{}/{}", user.0, movie.0);
        let value = |score: &Score| Value(score.to_string());
        vec![match (op, answer) {
            // Record a write to a dummy key: the update changed no rating, but was still executed.
            (Op::Update(Update::Import { .. }), _) | (Op::Update(_), Some(Answer::UnknownMovie)) => {
                Kind::Write { key: "catalogue".into(), value: None }
            }
            (Op::Update(Update::Rate { user, movie, score }), _) => {
                Kind::Write { key: key(user, movie), value: Some(value(score)) }
            }
            (Op::Update(Update::Delete { user, movie }), _) => Kind::Write { key: key(user, movie), value: None },
            (Op::Query(Query::View { user, movie }), Some(Answer::Rating(score))) => {
                Kind::Read { key: key(user, movie), value: score.as_ref().map(value), from: None }
            }
            _ => return Vec::new(),
        }]
    }

    fn parse(text: &str) -> Option<OpOf<Self>> {
        text::movies(text).ok()
    }
}

fn movie(number: u32) -> Movie {
    let year = (number % 10 != 9).then_some(1990 + (number % 30) as u16);
    Movie { id: MovieId(number), title: format!("Movie {number}"), year, genres: Vec::new() }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn clients_import_movies_and_then_write_unique_ratings() {
        let (mut rng, mut written) = (Rng::new(7), BTreeSet::new());
        for session in (0..128).map(SessionId) {
            let Op::Update(Update::Import { movies, .. }) = Ratings::draw(&mut rng, session, 1, 0.0, 3..6) else {
                panic!("no import");
            };
            let known: BTreeSet<MovieId> = movies.iter().map(|movie| movie.id).collect();
            for nth in 2..=31 {
                let op = Ratings::draw(&mut rng, session, nth, 1.0, 0..6);
                let Op::Update(Update::Rate { user, movie, score }) = op else { panic!("{op:?}") };
                assert!(known.contains(&movie));
                assert!(written.insert((user, movie, score)), "{user:?} rates {movie:?} with {score} twice");
            }
        }
        assert_eq!(Ratings::survey(0..6).len(), 48);
    }
}
