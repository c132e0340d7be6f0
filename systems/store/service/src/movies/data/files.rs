//! Finds the catalogue and the ratings in a folder or a zip archive.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use rumormill_store_protocol::apps::ratings::Movie;
use zip::ZipArchive;

use super::rows::{self, EachRating};
use super::{DataError, MOVIES, RATINGS};

/// The names of the movie and rating files in each MovieLens layout. In order: ml-latest, ml-20m, ml-25m and ml-32m;
/// ml-1m and ml-10m; ml-100k; and Kaggle's copy of ml-20m.
const LAYOUTS: [[&str; 2]; 4] =
    [[MOVIES, RATINGS], ["movies.dat", "ratings.dat"], ["u.item", "u.data"], ["movie.csv", "rating.csv"]];

/// Returns the catalogue, and passes each rating to `each`.
pub(super) fn read(
    path: &Path,
    progress: &mut dyn FnMut(u64, u64),
    each: EachRating<'_>,
) -> Result<Vec<Movie>, DataError> {
    let failed = |file: &Path, error| DataError::File { file: file.display().to_string(), error };
    let missing = || failed(&path.join(MOVIES), io::ErrorKind::NotFound.into());
    let mut source = Source::open(path).map_err(|error| failed(path, error))?;
    let [movies, ratings] = source.find().ok_or_else(missing)?.map(|name| (path.join(&name), name));
    let mut size = |(path, name): &(PathBuf, PathBuf)| {
        source.file(name).map(|(size, _)| size).map_err(|error| failed(path, error))
    };
    let (all, mut done) = (size(&movies)?.saturating_add(size(&ratings)?), 0);
    let mut count = |bytes: u64| {
        done += bytes;
        progress(done.min(all), all);
    };
    let (_, inner) = source.file(&movies.1).map_err(|error| failed(&movies.0, error))?;
    let movies = rows::movies(Counted { inner, count: &mut count }, &movies.0.display().to_string())?;
    let (_, inner) = source.file(&ratings.1).map_err(|error| failed(&ratings.0, error))?;
    rows::ratings(Counted { inner, count: &mut count }, &ratings.0.display().to_string(), each)?;
    Ok(movies)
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
    count: &'a mut dyn FnMut(u64),
}

impl<R: Read> Read for Counted<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.inner.read(buffer)?;
        (self.count)(read as u64);
        Ok(read)
    }
}
