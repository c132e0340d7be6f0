//! Finds a known secret where nothing marks it as one: in another text of a host, or in a program's output.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD_NO_PAD;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use rumormill_core::secrets::{MASK, Masked, RARE_BYTES_MIN, Scope};
use serde_json::Value as Json;

use super::credentials;
use super::parts::{self, Part};

/// The passwords of examples that are also words of any log.
const COMMON_WORDS: &str = "admin default dev development example guest local localhost mysql pass password postgres \
    production redis root secret test testing token user";

/// A variable whose name ends with one of these words has a name as its value.
const NAMES: [&str; 5] = ["DATABASE", "DB", "NAME", "USER", "USERNAME"];

/// A shorter value occurs by chance within other words.
const UNIQUE_BYTES_MIN: usize = 6;

/// What programs escape in a URL.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Returns the fields of a host whose texts its programs get.
pub(super) fn passed_on(host: &mut Json) -> Vec<&mut Json> {
    const KEYS: &str = "command entrypoint environment files post_start ready requests setup test";
    let mut fields = Vec::new();
    for (key, field) in host.as_object_mut().into_iter().flatten() {
        if key == "mounts" {
            fields.extend(field.as_array_mut().into_iter().flatten().filter_map(|mount| mount.get_mut("text")));
        } else if KEYS.split(' ').any(|known| known == key) {
            fields.push(field);
        }
    }
    fields
}

/// The words that a project shows anyway: the names of its hosts, images, users and databases.
///
/// A password that is such a word is concealed only where it stands as a password. Elsewhere the gap would give it away.
pub(super) struct Ordinary(BTreeSet<String>);

impl Ordinary {
    pub(super) fn of(hosts: &[Json]) -> Self {
        let mut words = BTreeSet::from_iter(COMMON_WORDS.split(' '));
        for host in hosts {
            words.extend(host["name"].as_str());
            words.extend(host["image"].as_str().unwrap_or_default().split(['/', ':']));
            words.extend(host["aliases"].as_array().into_iter().flatten().filter_map(Json::as_str));
            for (name, value) in host["environment"].as_object().into_iter().flatten() {
                if credentials::words_of(name).last().is_some_and(|last| NAMES.contains(&last.as_str())) {
                    words.extend(value.as_str());
                }
            }
        }
        Self(words.into_iter().map(str::to_lowercase).collect())
    }

    fn scope_of(&self, value: &str) -> Scope {
        if value.len() < RARE_BYTES_MIN || self.0.contains(&value.to_lowercase()) {
            Scope::AsPassword
        } else if value.len() < UNIQUE_BYTES_MIN {
            Scope::AsWord
        } else {
            Scope::Anywhere
        }
    }

    /// Whether a text that has this secret can be taken to have a copy of it.
    pub(super) fn is_distinct(&self, value: &str) -> bool {
        self.scope_of(value) != Scope::AsPassword
    }

    /// Returns the forms in which a program may print or send a secret: by lines, in parts, and encoded.
    pub(super) fn forms_of(&self, value: &str) -> Vec<Masked> {
        let mut pieces = Vec::from_iter(value.lines().map(str::trim));
        pieces.extend(credentials::find(value).into_iter().map(|found| &value[found.range]));
        // `user:password` and `user/password` are the forms of variables such as NEO4J_AUTH.
        if let [_, password] = Vec::from_iter(value.trim().split([':', '/']))[..] {
            pieces.push(password);
        }
        let mut forms = Vec::new();
        for piece in pieces.into_iter().filter(|piece| !piece.is_empty()) {
            let scope = self.scope_of(piece);
            let decoded = percent_decode_str(piece).decode_utf8_lossy().into_owned();
            let in_json = Json::from(piece).to_string();
            let in_json = in_json[1..in_json.len() - 1].to_owned();
            let mut texts = vec![piece.into(), in_json, utf8_percent_encode(piece, RESERVED).to_string()];
            if scope == Scope::Anywhere {
                texts.extend(within_base64(&decoded));
                texts.extend(within_base64(piece));
            }
            texts.push(decoded);
            forms.extend(texts.into_iter().map(|text| Masked { text, scope }));
        }
        forms
    }
}

/// Returns the characters that a text alone decides within Base64, as of HTTP's basic authentication, at each alignment.
fn within_base64(text: &str) -> [String; 3] {
    [0_usize, 1, 2].map(|shift| {
        let encoded = BASE64_STANDARD_NO_PAD.encode([&"  "[..shift], text].concat());
        encoded.get((4 * shift).div_ceil(3)..4 * (shift + text.len()) / 3).unwrap_or_default().into()
    })
}

/// Replaces the copies of secrets in all texts of a field. `references` has the reference of each secret.
pub(super) fn replace(field: &mut Json, references: &BTreeMap<String, String>, ordinary: &Ordinary) {
    match field {
        Json::String(text) => {
            let mut secrets = Vec::from_iter(references.iter().filter(|(value, _)| ordinary.is_distinct(value)));
            secrets.sort_by_key(|(value, _)| std::cmp::Reverse(value.len()));
            for (value, reference) in secrets {
                *text = replaced(text, value, reference, ordinary);
            }
        }
        Json::Array(items) => {
            for item in items {
                replace(item, references, ordinary);
            }
        }
        Json::Object(fields) => {
            for field in fields.values_mut() {
                replace(field, references, ordinary);
            }
        }
        _ => {}
    }
}

/// Replaces the copies of one secret, apart from those within references.
fn replaced(text: &str, secret: &str, replacement: &str, ordinary: &Ordinary) -> String {
    let masked = Masked { text: secret.into(), scope: ordinary.scope_of(secret) };
    let mut replaced = String::new();
    for part in parts::around_references(text) {
        match part {
            Part::Plain(plain) => {
                let mut end = 0;
                for (start, _) in plain.match_indices(secret) {
                    if masked.is_at(plain.as_bytes(), start) {
                        replaced.extend([&plain[end..start], replacement]);
                        end = start + secret.len();
                    }
                }
                replaced += &plain[end..];
            }
            Part::Hole { text, .. } => replaced += &text,
            Part::Secret { .. } | Part::Border => {}
        }
    }
    replaced
}

/// Masks secrets in the source of an experiment, where they may have escapes.
pub(super) fn mask<'a>(source: &str, secrets: impl Iterator<Item = &'a String>, ordinary: &Ordinary) -> String {
    let mut secrets = Vec::from_iter(secrets);
    secrets.sort_by_key(|value| std::cmp::Reverse(value.len()));
    let mut source = source.to_owned();
    for secret in secrets {
        let in_json = Json::from(secret.as_str()).to_string();
        source = replaced(&source, &in_json[1..in_json.len() - 1], MASK, ordinary);
        source = replaced(&source, secret, MASK, ordinary);
    }
    source
}
