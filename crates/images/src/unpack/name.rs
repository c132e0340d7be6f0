//! Names such as `redis:7`, completed as Docker does, and the saved images that answer to them.

use std::fmt;

use super::catalogue::Offer;
use super::digest::Digest;

const DEFAULT_TAG: &str = "latest";
/// Docker abbreviates a digest to this many digits.
const SHORT_DIGITS: usize = 12;
const ARCHIVE_ENDINGS: [&str; 7] = [".tar.gz", ".tar.zst", ".tar.zstd", ".tgz", ".tzst", ".tar", ".oci"];

/// A valid name. It begins with a letter or a digit, so no program takes it for an option.
pub struct Name<'a> {
    repository: &'a str,
    tag: &'a str,
    digest: Option<Digest>,
}

/// How well an offer answers to a name, worst first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Match {
    FileName,
    FileNameAndTag,
    /// Podman calls what it builds `localhost/NAME`.
    Localhost,
    Exact,
}

pub fn without_archive_ending(file: &str) -> Option<&str> {
    ARCHIVE_ENDINGS.iter().find_map(|ending| file.strip_suffix(ending))
}

fn is_word(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter))
}

impl<'a> Name<'a> {
    pub fn parse(text: &'a str) -> Option<Self> {
        let (text, digest) = match text.split_once('@') {
            Some((text, digest)) => (text, Some(Digest::parse(digest)?)),
            None => (text, None),
        };
        // A colon before a slash is that of a registry's port.
        let (repository, tag) =
            text.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).unwrap_or((text, DEFAULT_TAG));
        let is_component =
            |part: &str| is_word(part) && part.starts_with(|letter: char| letter.is_ascii_alphanumeric());
        let is_valid = repository.split(['/', ':']).all(is_component) && is_word(tag);
        is_valid.then_some(Self { repository, tag, digest })
    }

    /// The repository without the parts that Docker would add.
    fn familiar(&self) -> &str {
        let on_hub = ["docker.io/", "index.docker.io/"].iter().find_map(|hub| self.repository.strip_prefix(hub));
        let path = on_hub.unwrap_or(self.repository);
        path.strip_prefix("library/").filter(|rest| !rest.contains('/')).unwrap_or(path)
    }

    /// The last part of the repository, such as `redis`.
    pub fn short(&self) -> &str {
        self.repository.rsplit('/').next().unwrap_or_default()
    }

    pub fn is_pinned(&self) -> bool {
        self.digest.is_some()
    }

    /// The tag, or the start of the digest. `docker save` can lose a digest, which only the file's name then states.
    pub fn version(&self) -> &str {
        self.digest.as_ref().map_or(self.tag, |digest| &digest.hex()[..SHORT_DIGITS])
    }

    /// Compares with an offer in the archive or layout called `file`.
    pub fn compare(&self, offer: &Offer, file: &str) -> Option<Match> {
        if self.digest.as_ref().is_some_and(|digest| offer.manifests.contains(digest)) {
            return Some(Match::Exact);
        }
        let mut full_names = offer.names.iter().filter(|name| !is_word(name)).peekable();
        if full_names.peek().is_some() {
            return full_names.filter_map(|name| self.compare_name(&Name::parse(name)?)).max();
        }
        let rest = without_archive_ending(file).unwrap_or(file).strip_prefix(self.short())?;
        let is_plain = rest.is_empty() && !self.is_pinned();
        if rest.strip_prefix(['-', '_', ':']) == Some(self.version()) || (is_plain && offer.names.contains(self.tag)) {
            return Some(Match::FileNameAndTag);
        }
        // `ref.name` is free text, so it may be the name instead of a tag.
        (is_plain && (offer.names.is_empty() || offer.names.contains(self.short()))).then_some(Match::FileName)
    }

    fn compare_name(&self, other: &Name<'_>) -> Option<Match> {
        let is_same_version = if self.digest.is_some() { self.digest == other.digest } else { self.tag == other.tag };
        if !is_same_version {
            return None;
        }
        if self.familiar() == other.familiar() {
            return Some(Match::Exact);
        }
        (other.repository.strip_prefix("localhost/") == Some(self.repository)).then_some(Match::Localhost)
    }
}

/// Always with a tag or a digest. Docker would otherwise take `db` for the start of an ID, and save every tag.
impl fmt::Display for Name<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.digest {
            Some(digest) => write!(formatter, "{}@{digest}", self.repository),
            None => write!(formatter, "{}:{}", self.repository, self.tag),
        }
    }
}
