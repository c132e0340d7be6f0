//! What `rumormill movies` says about its catalogue: titles to try, and whether the ratings are generated.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use rumormill_store_protocol::apps::ratings::{Answer, MAX_TITLES, Query};

use super::action::quoted;
use super::retry_briefly;
use crate::movies::Servers;
use crate::movies::data::Data;

pub(super) const GENERATED: &str = "the sample's ratings are generated; --data DIR loads a MovieLens data set";

/// Titles of the sample that most people know.
pub(super) const WELL_KNOWN: [&str; 3] = ["Toy Story", "Jumanji", "The Matrix"];

const SUGGESTIONS_MAX: usize = 3;

/// The least [`similarity`] of a suggested title. It allows one mistake in a word of three letters.
const SIMILARITY_MIN: f64 = 0.65;

/// Maximum number of typed characters that are compared with titles.
const TYPED_MAX: usize = 80;

/// Maximum number of typed words that are looked up.
const WORDS_MAX: usize = 4;

/// Whether the servers hold the built-in sample. Its first movie is invented, so no real data set has it.
pub(super) fn is_sample(servers: &mut dyn Servers) -> bool {
    let Some(first) = Data::sample().ok().and_then(|sample| sample.movies.into_iter().next()) else { return false };
    let query = Query::Titles { prefix: first.to_string(), most: 1 };
    matches!(retry_briefly(|| servers.query(query.clone())), Ok(Answer::Titles(titles)) if !titles.is_empty())
}

/// Says what to try instead of a title that matches no movie.
pub(super) fn for_unknown(servers: &mut dyn Servers, typed: &str) -> String {
    let typed: String = typed.chars().take(TYPED_MAX).collect();
    let titles = candidates(servers, &typed);
    let mut similar: Vec<(f64, &String)> = titles.iter().map(|title| (similarity(&typed, title), title)).collect();
    similar.retain(|(score, _)| *score >= SIMILARITY_MIN);
    similar.sort_by(|one, other| other.0.total_cmp(&one.0).then(one.1.len().cmp(&other.1.len())));
    if !similar.is_empty() {
        format!("did you mean {}?", listed(similar.iter().map(|(_, title)| title)))
    } else if is_sample(servers) {
        format!("the sample is small: try {}, or load MovieLens with --data DIR", listed(WELL_KNOWN))
    } else if titles.is_empty() {
        "`store up` loads movies with --sample or --data DIR".into()
    } else {
        format!("try {}", listed(&titles))
    }
}

/// Quotes the first few titles as alternatives.
pub(super) fn listed(titles: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let titles: Vec<String> = titles.into_iter().take(SUGGESTIONS_MAX).map(|title| quoted(title.as_ref())).collect();
    titles.join(" or ")
}

/// Returns titles that share a prefix or a word with `typed`. The empty prefix covers all of a small catalogue.
fn candidates(servers: &mut dyn Servers, typed: &str) -> BTreeSet<String> {
    let mut titles = BTreeSet::new();
    let mut words = words(typed);
    let mut prefixes: BTreeSet<String> = BTreeSet::new();
    // MovieLens often moves the article to the end, as in "Matrix, The".
    for text in [typed.to_lowercase(), words.join(" ")] {
        prefixes.extend([0, 2, 3, 4, 6, 8].map(|length| text.chars().take(length).collect::<String>()));
    }
    for prefix in prefixes {
        let query = Query::Titles { prefix, most: MAX_TITLES as u32 };
        if let Ok(Answer::Titles(found)) = retry_briefly(|| servers.query(query.clone())) {
            titles.extend(found);
        }
    }
    words.sort_by_key(|word| Reverse(word.len()));
    for word in words.iter().take(WORDS_MAX) {
        titles.extend(retry_briefly(|| servers.matching_titles(word)).unwrap_or_default());
    }
    titles
}

/// Returns how well the typed words match those of the title on average, from 0 to 1.
fn similarity(typed: &str, title: &str) -> f64 {
    let typed = words(typed);
    let mut known = words(title);
    // Adjacent words may be typed as one, as in "toystory".
    let joined: Vec<String> = known.windows(2).map(|pair| pair.concat()).collect();
    known.extend(joined);
    let best_match = |word: &String| {
        let scores = known.iter().map(|other| strsim::normalized_damerau_levenshtein(word, other));
        scores.fold(0.0, f64::max)
    };
    typed.iter().map(best_match).sum::<f64>() / typed.len().max(1) as f64
}

/// Splits a text into lowercase words. Articles are omitted, because they would make unrelated titles similar.
fn words(text: &str) -> Vec<String> {
    let words = text.split(|letter: char| !letter.is_alphanumeric());
    words.map(str::to_lowercase).filter(|word| !matches!(word.as_str(), "" | "a" | "an" | "the")).collect()
}
