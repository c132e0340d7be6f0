//! The answer to a request: its fields, and the URLs that it points to.

use std::sync::LazyLock;

use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use regex::Regex;
use serde_json::Value;
use ureq_proto::http::header::{LINK, LOCATION, SET_COOKIE};
use ureq_proto::http::{HeaderMap, Response, StatusCode};

/// The fields with the next page in Django REST framework, JSON:API and HAL.
const NEXT_FIELDS: [&str; 4] = [".next", ".links.next", ".links.next.href", "._links.next.href"];

/// The most characters of an answer that a message quotes.
const EXCERPT_MAX: usize = 160;

/// What a browser encodes in a URL that it is given.
const UNSAFE_IN_URL: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'`');

/// One link of RFC 8288: its target, and its parameters, in which a quoted text may have any character.
static LINK_VALUE: LazyLock<Regex> = LazyLock::new(|| pattern(r#"<([^>]*)>((?:[^,"]|"(?:[^"\\]|\\.)*")*)"#));
static PARAMETER: LazyLock<Regex> = LazyLock::new(|| pattern(r#";\s*([\w*-]+)\s*=\s*("(?:[^"\\]|\\.)*"|[^;\s]*)"#));
static TAG: LazyLock<Regex> = LazyLock::new(|| pattern("(?is)<head>.*?</head>|<[^>]*>"));

pub(super) fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the patterns are constants")
}

pub(super) struct Reply {
    pub url: String,
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub text: String,
    /// The text as JSON, if it is that.
    pub document: Option<Value>,
}

impl Reply {
    pub fn new(url: String, response: Response<Vec<u8>>) -> Self {
        let (head, body) = response.into_parts();
        let text = String::from_utf8_lossy(&body).into_owned();
        Self { url, status: head.status, headers: head.headers, document: serde_json::from_str(&text).ok(), text }
    }

    /// Returns the text or the number that a path such as `.order.id` leads to. The empty path is the whole body.
    pub fn field(&self, path: &str) -> Option<String> {
        let Some(document) = &self.document else {
            return if path.is_empty() { Some(self.text.trim().into()) } else { None };
        };
        match document.pointer(&path.replace('.', "/"))? {
            Value::String(text) => Some(text.clone()),
            Value::Number(number) => Some(number.to_string()),
            _ => None,
        }
    }

    /// Returns the name and the value of each cookie that it sets.
    pub fn cookies(&self) -> Vec<(String, String)> {
        let mut cookies = Vec::new();
        for header in self.headers.get_all(SET_COOKIE) {
            let pair = header.to_str().unwrap_or_default().split(';').next().unwrap_or_default();
            cookies.extend(pair.split_once('=').map(|(name, value)| (name.trim().into(), value.trim().into())));
        }
        cookies
    }

    /// Returns the URL to which it redirects, if it does.
    pub fn redirect(&self) -> Option<String> {
        if !matches!(self.status.as_u16(), 301..=303 | 307 | 308) {
            return None;
        }
        Some(join(&self.url, &String::from_utf8_lossy(self.headers.get(LOCATION)?.as_bytes())))
    }

    /// Returns the URL of the next page, from a `Link` header or a field.
    pub fn next_page(&self) -> Option<String> {
        for header in self.headers.get_all(LINK) {
            if let Some(target) = next_link(&String::from_utf8_lossy(header.as_bytes())) {
                return Some(join(&self.url, target));
            }
        }
        let mut fields = NEXT_FIELDS.into_iter().filter_map(|path| self.field(path));
        let target = fields.find(|text| is_absolute(text) || text.starts_with(['/', '?']))?;
        Some(join(&self.url, &target))
    }

    /// Returns the beginning of its text on one line, without the head and the tags of HTML.
    pub fn excerpt(&self) -> String {
        let plain = TAG.replace_all(&self.text, " ");
        Vec::from_iter(plain.split_whitespace()).join(" ").chars().take(EXCERPT_MAX).collect()
    }
}

fn next_link(header: &str) -> Option<&str> {
    for link in LINK_VALUE.captures_iter(header) {
        let (_, [target, parameters]) = link.extract();
        for parameter in PARAMETER.captures_iter(parameters) {
            let (_, [name, value]) = parameter.extract();
            let mut relations = value.trim_matches('"').split_whitespace();
            if name.eq_ignore_ascii_case("rel") && relations.any(|relation| relation.eq_ignore_ascii_case("next")) {
                return Some(target);
            }
        }
    }
    None
}

fn is_absolute(url: &str) -> bool {
    url.starts_with("http://") || url.starts_with("https://")
}

/// Splits an absolute URL into its scheme with its host, and its path. The query is left out.
pub(super) fn origin_and_path(url: &str) -> (&str, &str) {
    let url = url.split(['?', '#']).next().unwrap_or_default();
    let path_start = url.match_indices('/').nth(2).map_or(url.len(), |(position, _)| position);
    url.split_at(path_start)
}

/// Returns a URL as it is sent: without its fragment, and with only the characters that HTTP allows.
pub(super) fn encoded(url: &str) -> String {
    utf8_percent_encode(url.split('#').next().unwrap_or_default(), UNSAFE_IN_URL).to_string()
}

/// Resolves a reference against an absolute URL (RFC 3986, section 5.2).
fn join(base: &str, reference: &str) -> String {
    let (origin, path) = origin_and_path(base);
    if is_absolute(reference) {
        return reference.into();
    }
    if reference.starts_with("//") {
        return format!("{}{reference}", origin.split('/').next().unwrap_or_default());
    }
    if reference.starts_with('/') {
        return format!("{origin}{reference}");
    }
    if reference.is_empty() || reference.starts_with(['?', '#']) {
        return format!("{origin}{path}{reference}");
    }
    let mut folder = parent(path);
    let mut rest = reference.trim_start_matches("./");
    while let Some(below) = rest.strip_prefix("../") {
        folder = parent(folder);
        rest = below;
    }
    format!("{origin}{folder}/{rest}")
}

fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(parent, _)| parent)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn next_page(link: &str, body: &str) -> Option<String> {
        let response = Response::builder().header(LINK, link).body(body.into()).unwrap();
        Reply::new("http://api:80/v1/items?page=1".into(), response).next_page()
    }

    #[test]
    fn the_next_page_is_found_in_each_standard_form() {
        let second = Some("http://api:80/v1/items?page=2".to_string());
        for link in [
            r#"<?page=2>; rel="last next""#,
            r#"<?page=0>; title="a, <b>; rel=next"; rel=prev, <items?page=2>; title="c, d"; REL=Next"#,
            r#"<?page=9>; rel="next-archive", <../v1/items?page=2>; rel=next"#,
        ] {
            assert_eq!(next_page(link, ""), second, "{link}");
        }
        for body in [r#"{"links": {"next": {"href": "/v1/items?page=2"}}}"#, r#"{"next": "//api:80/v1/items?page=2"}"#]
        {
            assert_eq!(next_page("", body), second, "{body}");
        }
        assert_eq!(next_page(r#"</old>; rel="next-archive""#, r#"{"next": "a cursor"}"#), None);
    }
}
