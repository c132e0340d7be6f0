//! Replaces `{host}` and the like in a host's commands, files and variables.

use std::path::Path;

use rumormill_core::{Parameters, Value};
use rumormill_kernel::net::Addresses;

const ADDRESS_OF: &str = "{address:";

/// Each placeholder with its value, in the order in which they are replaced.
#[derive(Clone, Default, Hash)]
pub(crate) struct Placeholders(Vec<(String, String)>);

impl Placeholders {
    pub fn new(names: &[String], addresses: &Addresses, index: usize, folder: &Path, parameters: &Parameters) -> Self {
        let address = |index: usize| addresses.of(index as u32 + 1, false).to_string();
        let own = [
            ("host", names[index].clone()),
            ("host_number", (index + 1).to_string()),
            ("address", address(index)),
            ("folder", folder.display().to_string()),
        ];
        let values = parameters.0.iter().filter_map(|(name, value)| Some((&**name, text_of(value)?))).chain(own);
        let others = names.iter().enumerate().map(|(index, name)| (format!("{ADDRESS_OF}{name}}}"), address(index)));
        Self(values.map(|(name, value)| (format!("{{{name}}}"), value)).chain(others).collect())
    }

    /// Other text in braces stays, since it may be a script's.
    pub fn fill(&self, text: &str) -> Result<String, String> {
        let filled =
            self.0.iter().fold(text.to_string(), |text, (placeholder, value)| text.replace(placeholder, value));
        // In Python, `{address:x}` and `{address:>15}` are formats.
        let is_name = |name: &&str| {
            name.len() > 1
                && name.starts_with(|first: char| first.is_ascii_alphabetic())
                && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
        };
        let unknown = filled.split(ADDRESS_OF).skip(1).filter_map(|rest| Some(rest.split_once('}')?.0)).find(is_name);
        match unknown.filter(|_| !self.0.is_empty()) {
            Some(name) => Err(format!("{ADDRESS_OF}{name}}} names no host; write the name that host(..) has given it")),
            None => Ok(filled),
        }
    }
}

fn text_of(value: &Value) -> Option<String> {
    match value {
        Value::Count(count) => Some(count.to_string()),
        Value::Number(number) => Some(number.to_string()),
        Value::Flag(flag) => Some(flag.to_string()),
        Value::Text(text) => Some(text.clone()),
        Value::Span(span) => Some(span.as_secs_f64().to_string()),
        _ => None,
    }
}
