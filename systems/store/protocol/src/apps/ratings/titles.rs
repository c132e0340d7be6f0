//! An index of movies by title.

use std::collections::{BTreeMap, BTreeSet};

use unicode_normalization::UnicodeNormalization;

use super::{Movie, MovieId};

/// An index of movies by title. Titles are [folded], so lookups ignore case and accents.
#[derive(Clone, Debug, Default)]
pub(super) struct Titles {
    /// Movies by full title, both with and without the year.
    whole: BTreeMap<String, BTreeSet<MovieId>>,
    /// Movies by each word of their title.
    words: BTreeMap<String, BTreeSet<MovieId>>,
}

impl Titles {
    pub(super) fn insert(&mut self, movie: &Movie) {
        for title in whole(movie) {
            self.whole.entry(title).or_default().insert(movie.id);
        }
        for word in words(&movie.to_string()) {
            self.words.entry(word).or_default().insert(movie.id);
        }
    }

    pub(super) fn remove(&mut self, movie: &Movie) {
        whole(movie).into_iter().for_each(|title| remove(&mut self.whole, &title, movie.id));
        words(&movie.to_string()).iter().for_each(|word| remove(&mut self.words, word, movie.id));
    }

    /// Returns the movies with this title, ignoring case, with or without the year.
    pub(super) fn titled(&self, text: &str) -> impl Iterator<Item = MovieId> {
        self.whole.get(&folded(text.trim())).into_iter().flatten().copied()
    }

    /// Returns the movies whose titles contain all these words, or none if there are no words.
    pub(super) fn with_words(&self, text: &str) -> Vec<MovieId> {
        let nobody = BTreeSet::new();
        let words = words(text);
        let mut sets: Vec<_> = words.iter().map(|word| self.words.get(word).unwrap_or(&nobody)).collect();
        sets.sort_by_key(|set| set.len());
        let Some((fewest, others)) = sets.split_first() else { return Vec::new() };
        fewest.iter().filter(|id| others.iter().all(|set| set.contains(id))).copied().collect()
    }

    /// Returns the normalized titles that start with `prefix`, in order, both with and without years.
    pub(super) fn beginning(&self, prefix: &str) -> impl Iterator<Item = (&String, &BTreeSet<MovieId>)> {
        let prefix = folded(prefix.trim_start());
        self.whole.range(prefix.clone()..).take_while(move |(title, _)| title.starts_with(&prefix))
    }
}

/// Returns the movies that a search for `text` chooses among. For one search, that is cheaper than an index of all.
#[must_use]
pub fn matching(movies: &[Movie], text: &str) -> Vec<Movie> {
    let (title, wanted) = (folded(text.trim()), words(text));
    let mut found = Vec::new();
    for movie in movies {
        // Most titles fail this test, which needs no set of their words.
        let shown = folded(&movie.to_string());
        if !wanted.iter().all(|word| shown.contains(word)) {
            continue;
        }
        let has_words = !wanted.is_empty() && wanted.is_subset(&words(&movie.to_string()));
        if has_words || whole(movie).contains(&title) {
            found.push(movie.clone());
        }
    }
    found
}

/// Returns a movie's normalized title, both with and without the year.
fn whole(movie: &Movie) -> BTreeSet<String> {
    [folded(&movie.to_string()), folded(&movie.title)].into()
}

/// Splits a text into its distinct words, normalized for searching.
fn words(text: &str) -> BTreeSet<String> {
    folded(text).split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty()).map(Into::into).collect()
}

/// Folds a text for searching: lowercases it, strips accents and transliterates letters such as `ß`.
pub(super) fn folded(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let bare: String = text.nfkd().filter(|c| !('\u{300}'..='\u{36f}').contains(c)).nfc().collect();
    let letters = [('ß', "ss"), ('æ', "ae"), ('œ', "oe"), ('ø', "o"), ('ł', "l"), ('đ', "d"), ('ı', "i"), ('’', "'")];
    letters.into_iter().fold(bare.to_lowercase(), |text, (letter, plain)| text.replace(letter, plain))
}

fn remove(index: &mut BTreeMap<String, BTreeSet<MovieId>>, key: &str, id: MovieId) {
    if let Some(ids) = index.get_mut(key) {
        ids.remove(&id);
        if ids.is_empty() {
            index.remove(key);
        }
    }
}
