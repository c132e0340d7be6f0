//! HTTP handlers for movies and their ratings.

use axum::Json;
use axum::body::Bytes as Body;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Path, Query as Address, State};
use rumormill_store_protocol::apps::bundle::{Answer as BundleAnswer, Query as BundleQuery, Update as BundleUpdate};
use rumormill_store_protocol::apps::ratings::{Answer, Average, Movie, MovieId, Query, Row, Score, Update, UserId};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::channel::RequestChannel;
use super::failure::{BadBody, NotFound};
use super::kv::parsed;
use super::session::{Session, WithToken};
use rumormill_service::problem::Problem;

type Reply<T> = Result<WithToken<Json<T>>, Problem>;

/// The query parameters of a search.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Search {
    title: Option<String>,
    prefix: Option<String>,
    most: Option<u32>,
}

/// A rating to write.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewRating {
    #[schema(minimum = 0, maximum = 5)]
    stars: f64,
}

/// Movies and ratings to import.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct Data {
    #[serde(default)]
    movies: Vec<NewMovie>,
    #[serde(default)]
    ratings: Vec<NewRow>,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewMovie {
    id: u32,
    title: String,
    #[serde(default)]
    year: Option<u16>,
    #[serde(default)]
    genres: Vec<String>,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewRow {
    user: u64,
    movie: u32,
    #[schema(minimum = 0, maximum = 5)]
    stars: f64,
    /// Seconds since 1970. Of two rows for the same user and movie, the later one wins.
    time: u64,
}

#[derive(Serialize, ToSchema)]
pub(super) struct RatedMovie {
    id: u32,
    title: String,
    year: Option<u16>,
    genres: Vec<String>,
    /// Null if the movie has no ratings.
    average: Option<f64>,
    ratings: u64,
    /// The sum of all ratings in hundredths of a star, for exact averages.
    sum: u64,
}

#[derive(Serialize, ToSchema)]
#[serde(untagged)]
pub(super) enum Found {
    Movies { found: Vec<RatedMovie>, total: u32 },
    Counts { movies: u64, rated: u64, ratings: u64 },
}

#[derive(Serialize, ToSchema)]
pub(super) struct Imported {
    /// Always true.
    ok: bool,
    movies: u32,
    ratings: u32,
}

#[derive(Serialize, ToSchema)]
pub(super) struct Rating {
    /// Null if the user has not rated the movie.
    stars: Option<f64>,
}

#[derive(Serialize, ToSchema)]
pub(super) struct Replaced {
    /// Always true.
    ok: bool,
    /// The user's earlier rating; null if there was none.
    before: Option<f64>,
}

#[derive(Serialize, ToSchema)]
pub(super) struct Titles {
    titles: Vec<String>,
}

/// Find movies by title, or count them if no title is given.
///
/// A title matches exactly, ignoring case, or by containing all the words.
#[utoipa::path(
    get, path = "/v1/movies", tag = "movies", operation_id = "findMovies", params(("title" = Option<String>, Query)),
    responses((status = 200, description = "Movies, or counts.", body = Found)),
)]
pub(super) async fn find(
    State(channel): State<RequestChannel>,
    session: Session,
    wanted: Result<Address<Search>, QueryRejection>,
) -> Reply<Found> {
    let Address(wanted) = wanted.map_err(|error| Problem::address(&error))?;
    let Some(title) = wanted.title else {
        return ask(&channel, session, Query::Counts, |answer| match answer {
            Answer::Counts(counts) => {
                Some(Found::Counts { movies: counts.movies, rated: counts.rated, ratings: counts.ratings })
            }
            _ => None,
        })
        .await;
    };
    ask(&channel, session, Query::Find(title), |answer| match answer {
        Answer::Movies { found, total } => Some(Found::Movies { found: found.iter().map(shown).collect(), total }),
        _ => None,
    })
    .await
}

/// Import movies and ratings. The import is idempotent.
#[utoipa::path(
    post, path = "/v1/movies", tag = "movies", operation_id = "importMovies", request_body = Data,
    responses((status = 200, description = "How many were new.", body = Imported), BadBody),
)]
pub(super) async fn import(State(channel): State<RequestChannel>, session: Session, body: Body) -> Reply<Imported> {
    let data: Data = parsed(&body)?;
    let movies = data.movies.into_iter().map(|new| {
        let NewMovie { id, title, year, genres } = new;
        Movie { id: MovieId(id), title, year, genres }
    });
    let row = |new: NewRow| {
        Ok(Row { user: UserId(new.user), movie: MovieId(new.movie), score: score(new.stars)?, time: new.time })
    };
    let ratings = data.ratings.into_iter().map(row).collect::<Result<_, Problem>>()?;
    let update = Update::Import { movies: movies.collect(), ratings };
    change(&channel, session, update, |answer| match answer {
        Answer::Imported { movies, ratings } => Some(Imported { ok: true, movies, ratings }),
        _ => None,
    })
    .await
}

/// Read a movie and its average rating.
#[utoipa::path(
    get, path = "/v1/movies/{movie}", tag = "movies", params(("movie" = u32, Path)),
    responses((status = 200, description = "The movie.", body = RatedMovie), NotFound),
)]
pub(super) async fn movie(
    State(channel): State<RequestChannel>,
    Path(movie): Path<String>,
    session: Session,
) -> Reply<RatedMovie> {
    let query = Query::Movie(movie_id(&movie)?);
    ask(&channel, session, query, |answer| match answer {
        Answer::Movies { found, .. } => found.first().map(shown),
        _ => None,
    })
    .await
}

/// Read a user's rating of a movie.
#[utoipa::path(
    get, path = "/v1/movies/{movie}/ratings/{user}", tag = "movies", operation_id = "viewRating",
    params(("movie" = u32, Path), ("user" = u64, Path)),
    responses((status = 200, description = "The rating.", body = Rating), NotFound),
)]
pub(super) async fn view(
    State(channel): State<RequestChannel>,
    Path((movie, user)): Path<(String, String)>,
    session: Session,
) -> Reply<Rating> {
    let query = Query::View { user: user_id(&user)?, movie: movie_id(&movie)? };
    ask(&channel, session, query, |answer| match answer {
        Answer::Rating(score) => Some(Rating { stars: score.map(Score::stars) }),
        _ => None,
    })
    .await
}

/// Rate a movie, replacing any earlier rating.
#[utoipa::path(
    put, path = "/v1/movies/{movie}/ratings/{user}", tag = "movies",
    params(("movie" = u32, Path), ("user" = u64, Path)), request_body = NewRating,
    responses((status = 200, description = "Done.", body = Replaced), NotFound, BadBody),
)]
pub(super) async fn rate(
    State(channel): State<RequestChannel>,
    Path((movie, user)): Path<(String, String)>,
    session: Session,
    body: Body,
) -> Reply<Replaced> {
    let score = score(parsed::<NewRating>(&body)?.stars)?;
    let update = Update::Rate { user: user_id(&user)?, movie: movie_id(&movie)?, score };
    change(&channel, session, update, |answer| match answer {
        Answer::Rated { before } => Some(Replaced { ok: true, before: before.map(Score::stars) }),
        _ => None,
    })
    .await
}

/// Delete a rating.
#[utoipa::path(
    delete, path = "/v1/movies/{movie}/ratings/{user}", tag = "movies", operation_id = "deleteRating",
    params(("movie" = u32, Path), ("user" = u64, Path)),
    responses((status = 200, description = "Done.", body = Replaced), NotFound),
)]
pub(super) async fn delete(
    State(channel): State<RequestChannel>,
    Path((movie, user)): Path<(String, String)>,
    session: Session,
) -> Reply<Replaced> {
    let update = Update::Delete { user: user_id(&user)?, movie: movie_id(&movie)? };
    change(&channel, session, update, |answer| match answer {
        Answer::Deleted { before } => Some(Replaced { ok: true, before: before.map(Score::stars) }),
        _ => None,
    })
    .await
}

/// List the titles that have a prefix, ignoring case.
#[utoipa::path(
    get, path = "/v1/titles", tag = "movies",
    params(("prefix" = Option<String>, Query), ("most" = Option<u32>, Query, description = "20 by default.")),
    responses((status = 200, description = "Titles with their years.", body = Titles)),
)]
pub(super) async fn titles(
    State(channel): State<RequestChannel>,
    session: Session,
    wanted: Result<Address<Search>, QueryRejection>,
) -> Reply<Titles> {
    const USUAL: u32 = 20;
    let Address(wanted) = wanted.map_err(|error| Problem::address(&error))?;
    let query = Query::Titles { prefix: wanted.prefix.unwrap_or_default(), most: wanted.most.unwrap_or(USUAL) };
    ask(&channel, session, query, |answer| match answer {
        Answer::Titles(titles) => Some(Titles { titles }),
        _ => None,
    })
    .await
}

async fn ask<T>(
    channel: &RequestChannel,
    session: Session,
    query: Query,
    shape: impl FnOnce(Answer) -> Option<T>,
) -> Reply<T> {
    let (token, answer) = session.query(channel, BundleQuery::Ratings(query)).await?;
    reply(token, answer, shape)
}

async fn change<T>(
    channel: &RequestChannel,
    session: Session,
    update: Update,
    shape: impl FnOnce(Answer) -> Option<T>,
) -> Reply<T> {
    let (token, answer) = session.update(channel, BundleUpdate::Ratings(update)).await?;
    reply(token, answer, shape)
}

fn reply<T>(
    token: rumormill_store_protocol::Token,
    answer: BundleAnswer,
    shape: impl FnOnce(Answer) -> Option<T>,
) -> Reply<T> {
    match answer {
        BundleAnswer::Ratings(Answer::UnknownMovie) => {
            Err(Problem::not_found("no such movie; GET /v1/movies?title=... finds them"))
        }
        BundleAnswer::Ratings(answer) => {
            shape(answer).map(|body| WithToken(token, Json(body))).ok_or_else(super::failure::mismatched_response)
        }
        BundleAnswer::Kv(_) => Err(super::failure::mismatched_response()),
    }
}

fn shown((movie, average): &(Movie, Average)) -> RatedMovie {
    let Movie { id, title, year, genres } = movie.clone();
    RatedMovie { id: id.0, title, year, genres, average: average.stars(), ratings: average.count, sum: average.sum }
}

fn movie_id(text: &str) -> Result<MovieId, Problem> {
    text.parse()
        .map(MovieId)
        .map_err(|_| Problem::bad("movie", format!("movie: {text:?} is not an id; expected a whole number")))
}

fn user_id(text: &str) -> Result<UserId, Problem> {
    text.parse()
        .map(UserId)
        .map_err(|_| Problem::bad("user", format!("user: {text:?} is not an id; expected a whole number")))
}

fn score(stars: f64) -> Result<Score, Problem> {
    Score::new(stars).ok_or_else(|| Problem::bad("stars", format!("stars: {stars} is not between 0 and 5")))
}

/// For fuzzing: parses a body as each request type.
pub(super) fn fuzz(body: &[u8]) {
    let _ = (parsed::<NewRating>(body).is_ok(), parsed::<Data>(body).is_ok());
}
