//! Compares replies without what differs between correct runs: new ids, tokens, times, and the order of lists.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use regex::{Captures, Regex};
use rumormill_core::plan::template_of;
use serde_json::Value;

use super::message::words;
use crate::reply::{Reply, pattern};

/// What stands for a new id or token, and for a time.
const NEW: &str = "<new>";
const TIME: &str = "<time>";

/// A larger number is taken for a time since 1970, or for a random id.
const NUMBER_MAX: f64 = 1e9;

/// A longer text without spaces is one token, although it may have other characters between its words.
const TOKEN_LENGTH: usize = 20;

static DATE_OR_TIME: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d[\d:.,]*|\b\d\d?:\d\d:\d\d[\d.]*"));
static UUID: LazyLock<Regex> = LazyLock::new(|| pattern(r"(?i-u)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"));
static WORD: LazyLock<Regex> = LazyLock::new(|| pattern("[0-9A-Za-z]+"));
static NUMBER_IN_URL: LazyLock<Regex> = LazyLock::new(|| pattern(r"/\d+\b"));
static MARKUP: LazyLock<Regex> = LazyLock::new(|| pattern(r"(?is)<script.*?</script>|<style.*?</style>|<[^>]*>"));

/// Whether a word looks random.
pub(super) fn is_token(word: &str) -> bool {
    let has = |is_of_kind: fn(&u8) -> bool| word.as_bytes().iter().any(is_of_kind);
    let is_mixed = word.len() >= 16 && has(u8::is_ascii_uppercase) && has(u8::is_ascii_lowercase);
    word.is_ascii() && (word.len() >= 8 && has(u8::is_ascii_digit) || is_mixed)
}

/// Whether the last name of a path such as `.order.userId` is that of an id.
pub(super) fn is_id_field(path: &str) -> bool {
    let name = path.rsplit('.').find(|name| name.parse::<usize>().is_err()).unwrap_or_default().trim_end_matches("[]");
    let singular = name.strip_suffix('s').unwrap_or(name);
    matches!(singular, "id" | "pk" | "uuid") || ["_id", "Id", "ID", "-id"].iter().any(|end| singular.ends_with(end))
}

/// A reply in the form in which it is compared. Lists and records are sorted.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Tree {
    Leaf(String),
    List(Vec<Tree>),
    Record(Vec<(String, Tree)>),
}

/// All values of a tree by their paths, such as `.items[].count`. The value of a list is its length.
pub(super) type Facts = BTreeMap<String, Vec<String>>;

impl Tree {
    /// `known` are the words that all compared runs have in common. Other tokens are new.
    pub fn of(answer: Option<&Reply>, known: &BTreeSet<String>) -> Self {
        let Some(reply) = answer else { return Self::record(vec![("status".into(), Self::Leaf("no reply".into()))]) };
        let status = ("status".into(), Self::Leaf(reply.status.as_u16().to_string()));
        // The text of an error may be a stack trace.
        if reply.status.as_u16() >= 400 {
            return Self::record(vec![status]);
        }
        let body = match &reply.document {
            Some(document) => Self::of_json(document, "", known),
            None => Self::of_text(&reply.text, known),
        };
        Self::record(vec![status, ("body".into(), body)])
    }

    fn record(mut fields: Vec<(String, Self)>) -> Self {
        fields.sort();
        Self::Record(fields)
    }

    fn list(mut items: Vec<Self>) -> Self {
        items.sort();
        Self::List(items)
    }

    fn of_json(document: &Value, name: &str, known: &BTreeSet<String>) -> Self {
        match document {
            Value::Object(fields) => {
                let field = |(name, value): (&String, &Value)| {
                    let key = if name.parse::<u64>().is_ok() { NEW.into() } else { masked(name, known) };
                    (key, Self::of_json(value, name, known))
                };
                Self::record(fields.iter().map(field).collect())
            }
            Value::Array(items) => {
                let mut trees = Vec::from_iter(items.iter().map(|item| Self::of_json(item, name, known)));
                // Ids are masked, which would hide that two entries have the same.
                let mut ids = BTreeSet::new();
                for (item, tree) in items.iter().zip(&mut trees) {
                    if let (Some(id), Self::Record(fields)) = (item.get("id"), tree)
                        && !ids.insert(id.to_string())
                    {
                        fields.push(("repeated id".into(), Self::Leaf("true".into())));
                    }
                }
                Self::list(trees)
            }
            Value::Number(_) if is_id_field(name) => Self::Leaf(NEW.into()),
            Value::Number(number) if number.as_f64() >= Some(NUMBER_MAX) => Self::Leaf(TIME.into()),
            Value::String(text) if is_id_field(name) && text.parse::<u64>().is_ok() => Self::Leaf(NEW.into()),
            Value::String(text) => Self::Leaf(Value::from(masked(text, known)).to_string()),
            other => Self::Leaf(other.to_string()),
        }
    }

    /// Groups the visible lines of a page by their form, so that one which varies leaves the others to be compared.
    fn of_text(text: &str, known: &BTreeSet<String>) -> Self {
        let mut by_form: BTreeMap<String, Vec<Self>> = BTreeMap::new();
        for line in MARKUP.replace_all(text, "\n").lines().map(str::trim).filter(|line| !line.is_empty()) {
            let line = masked(line, known);
            by_form.entry(template_of(&line)).or_default().push(Self::Leaf(Value::from(line).to_string()));
        }
        Self::record(by_form.into_iter().map(|(form, lines)| (form, Self::list(lines))).collect())
    }

    pub fn facts(&self) -> Facts {
        let mut facts = Facts::new();
        self.add_facts("", &mut facts);
        for values in facts.values_mut() {
            values.sort();
        }
        facts
    }

    fn add_facts(&self, path: &str, facts: &mut Facts) {
        match self {
            Self::Leaf(value) => facts.entry(path.into()).or_default().push(value.clone()),
            Self::List(items) => {
                let length = if items.len() == 1 { "1 entry".into() } else { format!("{} entries", items.len()) };
                facts.entry(path.into()).or_default().push(length);
                for item in items {
                    item.add_facts(&format!("{path}[]"), facts);
                }
            }
            Self::Record(fields) => {
                for (name, field) in fields {
                    field.add_facts(&format!("{path}.{name}"), facts);
                }
            }
        }
    }

    /// Returns the tree without the parts at these paths. `path` is its own.
    pub fn without(&self, noise: &BTreeSet<String>, path: &str) -> Option<Self> {
        if noise.contains(path) {
            return None;
        }
        Some(match self {
            Self::Leaf(_) => self.clone(),
            Self::List(items) => {
                let rest = |item: &Self| item.without(noise, &format!("{path}[]")).unwrap_or(Self::Leaf(NEW.into()));
                Self::list(items.iter().map(rest).collect())
            }
            Self::Record(fields) => {
                let mut rest = Vec::new();
                for (name, field) in fields {
                    rest.extend(field.without(noise, &format!("{path}.{name}")).map(|field| (name.clone(), field)));
                }
                Self::record(rest)
            }
        })
    }
}

/// Returns the paths at which two trees have other values.
pub(super) fn differing_paths(ours: &Facts, theirs: &Facts) -> BTreeSet<String> {
    ours.keys().chain(theirs.keys()).filter(|path| ours.get(*path) != theirs.get(*path)).cloned().collect()
}

fn masked(text: &str, known: &BTreeSet<String>) -> String {
    let is_new = |word: &str| is_token(word) && !known.contains(word);
    let text = DATE_OR_TIME.replace_all(text, TIME);
    let is_url = text.starts_with('/') || text.contains("://");
    if !is_url && !text.contains(' ') && text.len() >= TOKEN_LENGTH && words(&text).any(is_new) {
        return NEW.into();
    }
    let if_new = |found: &Captures<'_>| if words(&found[0]).any(is_new) { NEW.into() } else { found[0].to_owned() };
    let text = UUID.replace_all(&text, if_new);
    let text = WORD.replace_all(&text, if_new);
    if is_url { NUMBER_IN_URL.replace_all(&text, "/<new>").into() } else { text.into() }
}

#[cfg(test)]
mod tests {
    use ureq_proto::http::Response;

    use super::*;

    fn tree(body: &str) -> Tree {
        let reply = Reply::new(String::new(), Response::new(body.into()));
        Tree::of(Some(&reply), &["5be04d12".to_string(), "77aa01bc".to_string()].into())
    }

    #[test]
    fn new_ids_tokens_times_and_the_order_of_lists_make_no_difference() {
        let one = r#"[{"id": 1, "url": "/o/1", "at": "2025-01-01T00:00:07.25Z", "n": 1},
            {"id": 2, "key": "0c7e3f52-aaaa-4bbb-8ccc-1f2e3d4c5b6a", "userId": "8", "t": 1735689607}]"#;
        let other = r#"[{"id": 9, "key": "91d2ab04-abcd-4eee-9fff-0a1b2c3d4e5f", "userId": "3", "t": 1735689999},
            {"id": 4, "url": "/o/4", "at": "2025-01-01T00:02:11Z", "n": 1}]"#;
        assert_eq!(tree(one), tree(other));
        assert_eq!(tree("<b>Hi</b><input value=a1>\n12:00:01"), tree("<b>Hi</b><input value=b2>\n12:07:31"));
    }

    #[test]
    fn amounts_known_ids_counts_and_repeated_ids_do() {
        for (one, other, path) in [
            (r#"{"balance": 2}"#, r#"{"balance": 4}"#, ".body.balance"),
            (r#"{"owner_id": "5be04d12"}"#, r#"{"owner_id": "77aa01bc"}"#, ".body.owner_id"),
            (r#"{"tags": []}"#, r#"{"tags": [{}]}"#, ".body.tags"),
            (r#"[{"id": 1}, {"id": 1}]"#, r#"[{"id": 1}, {"id": 2}]"#, ".body[].repeated id"),
            ("<p>3 votes</p>", "<p>4 votes</p>", ".body.# votes[]"),
        ] {
            assert_eq!(differing_paths(&tree(one).facts(), &tree(other).facts()), [path.to_string()].into());
        }
    }

    #[test]
    fn noise_leaves_the_rest_of_a_record() {
        let noise = [".body[].took".to_string()].into();
        let [one, same, other] =
            [(1, 5), (2, 5), (2, 6)].map(|(took, n)| tree(&format!(r#"[{{"took": {took}, "n": {n}}}]"#)));
        assert_eq!(one.without(&noise, ""), same.without(&noise, ""));
        assert_ne!(one.without(&noise, ""), other.without(&noise, ""));
    }
}
