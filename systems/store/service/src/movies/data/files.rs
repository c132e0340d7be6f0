//! Finds the catalogue and the ratings in a folder or a zip archive.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use rumormill_store_protocol::apps::ratings::Movie;
use zip::ZipArchive;

use super::rows::{self, EachRating, IsWanted};
use super::{DataError, MOVIES, RATINGS};

/// The names of the movie and rating files in each MovieLens layout. In order: ml-latest, ml-20m, ml-25m and ml-32m;
/// ml-1m and ml-10m; ml-100k; and Kaggle's copy of ml-20m.
const LAYOUTS: [[&str; 2]; 4] =
    [[MOVIES, RATINGS], ["movies.dat", "ratings.dat"], ["u.item", "u.data"], ["movie.csv", "rating.csv"]];

/// The two files of a data set.
pub(super) struct Files<'a> {
    path: &'a Path,
    source: Source<'a>,
    /// Their paths, relative to `path`.
    movies: PathBuf,
    ratings: PathBuf,
}

impl<'a> Files<'a> {
    pub(super) fn open(path: &'a Path) -> Result<Self, DataError> {
        let source = Source::open(path).map_err(|error| unreadable(path, error))?;
        let Some([movies, ratings]) = source.find() else {
            return Err(unreadable(&path.join(MOVIES), io::ErrorKind::NotFound.into()));
        };
        Ok(Self { path, source, movies, ratings })
    }

    pub(super) fn movies(&mut self) -> Result<Vec<Movie>, DataError> {
        let path = self.path.join(&self.movies);
        let (_, reader) = self.source.file(&self.movies).map_err(|error| unreadable(&path, error))?;
        rows::movies(reader, &path.display().to_string())
    }

    /// Passes the ratings of the wanted movies to `each`. `progress` receives the bytes read so far, and the file's size.
    pub(super) fn ratings(
        &mut self,
        progress: &mut dyn FnMut(u64, u64),
        is_wanted: IsWanted<'_>,
        each: EachRating<'_>,
    ) -> Result<(), DataError> {
        let path = self.path.join(&self.ratings);
        let (size, inner) = self.source.file(&self.ratings).map_err(|error| unreadable(&path, error))?;
        rows::ratings(Counted { inner, done: 0, size, progress }, &path.display().to_string(), is_wanted, each)
    }
}

fn unreadable(file: &Path, error: io::Error) -> DataError {
    DataError::File { file: file.display().to_string(), error }
}

enum Source<'a> {
    Folder(&'a Path),
    Zip(ZipArchive<File>),
}

impl<'a> Source<'a> {
    fn open(path: &'a Path) -> io::Result<Self> {
        if path.is_file() { Ok(Self::Zip(ZipArchive::new(File::open(path)?)?)) } else { Ok(Self::Folder(path)) }
    }

    /// Finds the relative paths of the catalogue and ratings, at the root or in the only subfolder with a catalogue.
    fn find(&self) -> Option<[PathBuf; 2]> {
        let entries = |folder: &Path| folder.read_dir().into_iter().flatten().flatten().map(|entry| entry.path());
        let paths: Vec<PathBuf> = match self {
            Self::Zip(archive) => archive.file_names().flatten().map(|name| PathBuf::from(&*name)).collect(),
            Self::Folder(folder) => {
                let all = entries(folder).flat_map(|path| entries(&path).chain([path]));
                all.filter_map(|path| Some(path.strip_prefix(folder).ok()?.into())).collect()
            }
        };
        let is_named = |path: &Path, name| path.file_name().is_some_and(|own| own.eq_ignore_ascii_case(name));
        let mut found = Vec::new();
        for [movies, ratings] in LAYOUTS {
            for catalogue in paths.iter().filter(|path| is_named(path, movies)) {
                let beside = paths.iter().find(|path| path.parent() == catalogue.parent() && is_named(path, ratings));
                found.push([catalogue.clone(), beside.cloned().unwrap_or_else(|| catalogue.with_file_name(ratings))]);
            }
        }
        let top = found.iter().position(|[catalogue, _]| catalogue.components().count() == 1);
        top.or((found.len() == 1).then_some(0)).map(|nth| found.swap_remove(nth))
    }

    /// Opens a file and returns its size and a reader.
    fn file(&mut self, name: &Path) -> io::Result<(u64, Box<dyn Read + '_>)> {
        match self {
            Self::Folder(folder) => {
                let file = File::open(folder.join(name))?;
                Ok((file.metadata()?.len(), Box::new(file)))
            }
            Self::Zip(archive) => {
                let file = archive.by_name(&name.to_string_lossy())?;
                Ok((file.size(), Box::new(file)))
            }
        }
    }
}

/// A reader that reports how many bytes it has read.
struct Counted<'a, R> {
    inner: R,
    done: u64,
    size: u64,
    progress: &'a mut dyn FnMut(u64, u64),
}

impl<R: Read> Read for Counted<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.inner.read(buffer)?;
        self.done += read as u64;
        (self.progress)(self.done.min(self.size), self.size);
        Ok(read)
    }
}
