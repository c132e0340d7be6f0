//! A validated data set whose ratings are spooled to a temporary file to bound memory use.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;

use ahash::AHashMap;
use rumormill_store_protocol::apps::ratings::{Movie, MovieId, Row, matching};

use super::{Data, DataError, Files};

/// Ratings are partitioned by movie into this many buckets, so a lookup reads only one bucket.
const BUCKETS: usize = 256;

/// Number of rows per block in the temporary file.
const BLOCK_ROWS: usize = 1_024;

/// The part of a data set that a command needs. A text is a title, or `#` and an id.
#[derive(Clone, Copy)]
pub(crate) enum Need<'a> {
    All,
    /// The movies that a text can mean, without ratings.
    Movies(&'a str),
    /// Those movies and their ratings.
    Ratings(&'a str),
}

#[derive(Default)]
pub(crate) struct Spool {
    pub(crate) movies: Vec<Movie>,
    /// The number of ratings.
    pub(crate) count: u64,
    /// The number of ratings of movies that are not in the catalogue.
    pub(crate) unknown: u64,
    buckets: Vec<Bucket>,
    file: Option<File>,
    written: u64,
}

#[derive(Default)]
struct Bucket {
    /// The offset and length of each block in the file.
    blocks: Vec<(u64, usize)>,
    rest: Vec<Row>,
}

fn bucket(movie: MovieId) -> usize {
    movie.0 as usize % BUCKETS
}

/// Returns the movies that a title, or `#` and an id, can mean.
fn meant_by(text: &str, catalogue: &[Movie]) -> Vec<Movie> {
    match text.trim().strip_prefix('#') {
        Some(id) => catalogue.iter().filter(|movie| id.parse() == Ok(movie.id.0)).cloned().collect(),
        None => matching(catalogue, text),
    }
}

impl Spool {
    /// Reads what is needed of a folder or zip archive, or the whole built-in sample if `path` is `None`.
    pub(crate) fn read(
        path: Option<&Path>,
        need: Need<'_>,
        progress: &mut dyn FnMut(u64, u64),
    ) -> Result<Self, DataError> {
        let mut spool = Self { buckets: (0..BUCKETS).map(|_| Bucket::default()).collect(), ..Self::default() };
        let Some(path) = path else {
            let Data { movies, ratings } = Data::sample()?;
            let count = ratings.len() as u64;
            ratings.into_iter().for_each(|row| spool.buckets[bucket(row.movie)].rest.push(row));
            return Ok(Self { movies, count, ..spool });
        };
        let mut files = Files::open(path)?;
        spool.movies = files.movies()?;
        // Whether the ratings of each movie in the catalogue are needed.
        let mut is_kept = AHashMap::from_iter(spool.movies.iter().map(|movie| (movie.id, false)));
        if let Need::Movies(text) | Need::Ratings(text) = need {
            let meant = meant_by(text, &spool.movies);
            if meant.is_empty() {
                // The whole catalogue stays, to suggest other titles.
                return Ok(spool);
            }
            spool.movies = meant;
        }
        if let Need::Movies(_) = need {
            return Ok(spool);
        }

        is_kept.extend(spool.movies.iter().map(|movie| (movie.id, true)));
        let mut unknown = 0;
        let mut is_wanted = |movie| match is_kept.get(&movie) {
            Some(&is_kept) => is_kept,
            None => {
                unknown += 1;
                matches!(need, Need::All)
            }
        };
        files.ratings(progress, &mut is_wanted, &mut |row| spool.push(row))?;
        Ok(Self { unknown, ..spool })
    }

    fn push(&mut self, row: Row) -> io::Result<()> {
        self.count += 1;
        let bucket = &mut self.buckets[bucket(row.movie)];
        bucket.rest.push(row);
        if bucket.rest.len() == BLOCK_ROWS {
            let block = postcard::to_vec(&bucket.rest).map_err(io::Error::other)?;
            let file = self.file.take().map_or_else(tempfile::tempfile, Ok)?;
            self.file.insert(file).write_all(&block)?;
            bucket.blocks.push((self.written, block.len()));
            bucket.rest.clear();
            self.written += block.len() as u64;
        }
        Ok(())
    }

    /// Iterates in batches over the ratings of `movie`, or over all ratings if it is `None`.
    pub(crate) fn ratings(&self, movie: Option<MovieId>) -> impl Iterator<Item = io::Result<Vec<Row>>> {
        let read = move |&(offset, length): &(u64, usize)| {
            let mut block = vec![0; length];
            self.file.iter().try_for_each(|file| file.read_exact_at(&mut block, offset))?;
            postcard::from_bytes::<Vec<Row>>(&block).map_err(io::Error::other)
        };
        let buckets = &self.buckets[movie.map(bucket).map_or(0..BUCKETS, |only| only..only + 1)];
        let blocks = buckets.iter().flat_map(move |it| it.blocks.iter().map(read).chain([Ok(it.rest.clone())]));
        blocks
            .map(move |rows| Ok(rows?.into_iter().filter(|row| movie.is_none_or(|movie| movie == row.movie)).collect()))
    }
}
