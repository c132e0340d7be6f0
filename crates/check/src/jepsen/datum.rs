//! The values in a history.

use std::fmt;

use serde::{Deserialize, Serialize, Serializer};
use serde_json::Value;

/// An EDN or JSON value. A keyword equals the string of its name, so that a history means the same in both formats.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(from = "Value")]
pub enum Datum {
    /// `nil` or `null`.
    #[default]
    Nil,
    /// A boolean.
    Bool(bool),
    /// An integer that fits into 64 bits.
    Int(i64),
    /// Any other number, as it was written.
    Number(Box<str>),
    /// A string, keyword, symbol or character.
    Text(Box<str>),
    /// A vector, list or set.
    List(Box<[Datum]>),
    /// A map, sorted by key.
    Map(Box<[(Datum, Datum)]>),
}

impl Datum {
    /// Creates a list.
    pub fn list<T: Into<Self>>(items: impl IntoIterator<Item = T>) -> Self {
        Self::List(items.into_iter().map(Into::into).collect())
    }

    /// Creates a map.
    pub fn map<K: Into<Self>>(entries: impl IntoIterator<Item = (K, Self)>) -> Self {
        let mut entries: Box<[_]> = entries.into_iter().map(|(key, value)| (key.into(), value)).collect();
        entries.sort();
        Self::Map(entries)
    }

    /// Returns the value as an integer, or `None` for any other type.
    #[must_use]
    pub fn int(&self) -> Option<i64> {
        if let Self::Int(number) = self { Some(*number) } else { None }
    }

    /// Returns the value as text, or `None` for any other type.
    #[must_use]
    pub fn text(&self) -> Option<&str> {
        if let Self::Text(text) = self { Some(text) } else { None }
    }

    /// Returns the items of a list. `nil` counts as an empty list.
    #[must_use]
    pub fn items(&self) -> Option<&[Self]> {
        match self {
            Self::List(items) => Some(items),
            Self::Nil => Some(&[]),
            _ => None,
        }
    }

    /// Returns the items of a two-element list.
    #[must_use]
    pub fn pair(&self) -> Option<(&Self, &Self)> {
        if let [first, second] = self.items()? { Some((first, second)) } else { None }
    }

    /// Returns the entries of a map, or `None` for any other type.
    #[must_use]
    pub fn entries(&self) -> Option<&[(Self, Self)]> {
        if let Self::Map(entries) = self { Some(entries) } else { None }
    }

    /// Looks up a text key in a map.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&Self> {
        self.entries()?.iter().find(|(known, _)| known.text() == Some(key)).map(|(_, value)| value)
    }

    /// Formats the value, eliding the middle if it exceeds 160 characters.
    #[must_use]
    pub fn brief(&self) -> String {
        let text = self.to_string();
        let mut letters = text.char_indices().map(|(at, _)| at);
        match (letters.nth(100), letters.nth_back(59)) {
            (Some(head), Some(tail)) => format!("{}…{}", &text[..head], &text[tail..]),
            _ => text,
        }
    }
}

impl From<i64> for Datum {
    fn from(number: i64) -> Self {
        Self::Int(number)
    }
}

impl From<&str> for Datum {
    fn from(text: &str) -> Self {
        Self::Text(text.into())
    }
}

/// Formats the value as EDN.
impl fmt::Display for Datum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let gap = |index, gap| if index == 0 { "" } else { gap };
        match self {
            Self::Nil => f.write_str("nil"),
            Self::Bool(flag) => flag.fmt(f),
            Self::Int(number) => number.fmt(f),
            Self::Number(number) => f.write_str(number),
            Self::Text(text) => f.write_str(&serde_json::to_string(text).map_err(|_| fmt::Error)?),
            Self::List(items) => {
                f.write_str("[")?;
                items.iter().enumerate().try_for_each(|(index, item)| write!(f, "{}{item}", gap(index, " ")))?;
                f.write_str("]")
            }
            Self::Map(entries) => {
                f.write_str("{")?;
                let mut entries = entries.iter().enumerate();
                entries.try_for_each(|(index, (key, value))| write!(f, "{}{key} {value}", gap(index, ", ")))?;
                f.write_str("}")
            }
        }
    }
}

impl Serialize for Datum {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Nil => serializer.serialize_unit(),
            Self::Bool(flag) => flag.serialize(serializer),
            Self::Int(number) => number.serialize(serializer),
            Self::Number(text) => match text.parse::<serde_json::Number>() {
                Ok(number) => number.serialize(serializer),
                Err(_) => text.serialize(serializer),
            },
            Self::Text(text) => text.serialize(serializer),
            Self::List(items) => items.serialize(serializer),
            Self::Map(entries) => {
                let name = |key: &Self| key.text().map_or_else(|| key.to_string(), String::from);
                serializer.collect_map(entries.iter().map(|(key, value)| (name(key), value)))
            }
        }
    }
}

impl From<Value> for Datum {
    fn from(value: Value) -> Self {
        match value {
            Value::Null => Self::Nil,
            Value::Bool(flag) => Self::Bool(flag),
            Value::Number(number) => number.as_i64().map_or_else(|| Self::Number(number.to_string().into()), Self::Int),
            Value::String(text) => Self::Text(text.into()),
            Value::Array(items) => Self::list(items),
            Value::Object(entries) => {
                Self::map(entries.into_iter().map(|(key, value)| (Value::String(key), value.into())))
            }
        }
    }
}
