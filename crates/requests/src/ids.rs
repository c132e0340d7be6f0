//! The fresh ids of creates, and how many records have each of them in an answer.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use regex::Regex;
use serde_json::Value;

use super::reply::{Reply, pattern};

/// How many there are of each id, by its number.
pub(super) type Counts = BTreeMap<u64, u32>;

/// One way to write the number of an id.
pub(super) struct Form {
    pub placeholder: &'static str,
    /// The text before the number's seven digits.
    prefix: &'static str,
    /// Finds those digits again.
    pattern: LazyLock<Regex>,
}

pub(super) static FORMS: [Form; 3] = [
    Form { placeholder: "{id}", prefix: "rumormill", pattern: LazyLock::new(|| pattern("(?i-u)rumormill([0-9]{7})")) },
    Form {
        placeholder: "{uuid}",
        prefix: "72756d6f-726d-4111-8111-00000",
        pattern: LazyLock::new(|| pattern("(?i-u)72756d6f-?726d-?4111-?8111-?00000([0-9]{7})")),
    },
    Form {
        placeholder: "{number}",
        prefix: "197",
        pattern: LazyLock::new(|| pattern(r"(?:^|[^0-9A-Za-z_.])197([0-9]{7})(?-u:\b)")),
    },
];

impl Form {
    pub fn id(&self, number: u64) -> String {
        format!("{}{number:07}", self.prefix)
    }

    /// Counts the mentions of each id in a text.
    fn mentions(&self, text: &str) -> Counts {
        let mut counts = Counts::new();
        for found in self.pattern.captures_iter(text) {
            *counts.entry(found[1].parse().unwrap_or_default()).or_default() += 1;
        }
        counts
    }

    /// Counts the records in JSON. The items of a list are separate records, and an object with an id is one record,
    /// whatever repeats that id within it.
    fn records(&self, value: &Value) -> Counts {
        let mut counts = Counts::new();
        let mut own_text = String::new();
        match value {
            Value::Array(items) => {
                for item in items {
                    add(&mut counts, self.records(item));
                }
            }
            Value::Object(fields) => {
                for (key, child) in fields {
                    own_text += &format!(" {key} {}", scalar_text(child));
                    if child.is_array() || child.is_object() {
                        raise(&mut counts, self.records(child));
                    }
                }
            }
            _ => own_text = scalar_text(value),
        }
        counts.extend(self.mentions(&own_text).into_keys().map(|number| (number, 1)));
        counts
    }

    /// Counts what some pages have: the records of those in JSON, and the mentions in the others.
    pub fn tally<'a>(&self, pages: impl IntoIterator<Item = &'a Reply>) -> Tally {
        let mut tally = Tally::default();
        for page in pages {
            match &page.document {
                Some(document @ (Value::Array(_) | Value::Object(_))) => {
                    add(&mut tally.records, self.records(document))
                }
                _ => add(&mut tally.mentions, self.mentions(&page.text)),
            }
        }
        tally
    }
}

/// See [`Form::tally`].
#[derive(Default)]
pub(super) struct Tally {
    records: Counts,
    pub mentions: Counts,
}

impl Tally {
    /// Returns all records. Plain text may repeat each id, as in a link and its label, so one record has the `usual`
    /// number of mentions, or else the least.
    pub fn into_records(mut self, usual: Option<u32>) -> Counts {
        let usual = usual.or(self.mentions.values().copied().min()).unwrap_or(1).max(1);
        for (number, times) in self.mentions {
            *self.records.entry(number).or_default() += (times / usual).max(1);
        }
        self.records
    }
}

fn scalar_text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Number(number) => number.to_string(),
        _ => String::new(),
    }
}

fn add(total: &mut Counts, counts: Counts) {
    for (number, count) in counts {
        *total.entry(number).or_default() += count;
    }
}

/// Raises each count to that of `others`.
fn raise(counts: &mut Counts, others: Counts) {
    for (number, other) in others {
        let count = counts.entry(number).or_default();
        *count = other.max(*count);
    }
}

#[test]
fn an_object_is_one_record_however_often_it_repeats_its_id() {
    let record =
        serde_json::json!({ "id": 1_970_000_007, "url": "/1970000007", "tags": [1_970_000_007, 1_970_000_007] });
    let other = "1970000008 1970000009, but neither 0.1970000010 nor 19700000011";
    let document = serde_json::json!({ "all": [record, record, other], "latest": [record] });
    assert_eq!(FORMS[2].records(&document), Counts::from([(7, 2), (8, 1), (9, 1)]));
}
