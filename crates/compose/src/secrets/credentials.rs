//! Recognizes credentials: by the name that receives a value, and by their place in a URL, a connection string or a command.

use std::ops::Range;
use std::sync::LazyLock;

use regex::bytes::{Regex, RegexBuilder};

/// Stands before and after each word of a command that is given as a list.
pub(super) const BETWEEN_WORDS: char = '\x1f';

/// A name is a credential's if one of its words ends with one of these, as `DBPASS` does.
const ENDINGS: &str = "PASSWORD PASSWORDS PASSWD PASSPHRASE PASS PWD PW SECRET SECRETS TOKEN TOKENS CREDENTIAL \
    CREDENTIALS CREDS KEY KEYS AUTH AUTHORIZATION COOKIE SALT WEBHOOK";

/// The words that only look like those.
const LOOKALIKES: &str = "BYPASS COMPASS OLDPWD MONKEY HOTKEY VALKEY OAUTH";

/// A name that ends with one of these words is that of a setting about a credential, as `TOKEN_TTL` is.
const SETTINGS: &str = "ADDR ADDRESS ALGORITHM ARGS AUDIENCE BACKEND BITS COUNT DATABASE DAYS DB DIR DISABLED DOMAIN \
    ENABLE ENABLED ENCRYPTION ENDPOINT EXPIRATION EXPIRE EXPIRES EXPIRY FILE FORMAT HEADER HOST HOSTNAME HOURS IMAGE \
    INTERVAL ISSUER LENGTH LEVEL LIFETIME LIMIT MAX MECHANISM METHOD MIN MINUTES MODE MS NAME OPTIONS OPTS PATH PLUGIN \
    POLICY PORT PREFIX PROVIDER REALM REGION REPLICAS REQUIRED ROUNDS SCHEME SECONDS SERVER SERVICE SIZE SOURCE STDIN TAG \
    TIMEOUT TTL TYPE URI URL USER USERNAME VERSION WARNING";

/// A name that begins with one of these words is that of a switch, as `--no-password` is, or of nginx's `proxy_pass`.
const SWITCHES: &str = "ALLOW DISABLE ENABLE NO SKIP USE WITH WITHOUT PROXY_PASS FASTCGI_PASS GRPC_PASS UWSGI_PASS";

/// A key is no credential after one of these words.
const OTHER_KEYS: &str = "CACHE FOREIGN IDEMPOTENCY PARTITION PRIMARY PUBLIC ROUTING SHARD SORT";

/// The values that turn something on or off.
const FLAG_VALUES: &str = "0 1 YES NO TRUE FALSE ON OFF NONE NULL ENABLED DISABLED REQUIRED OPTIONAL TRUST";

/// Each pattern has a credential as its first group, and comes with a name for it.
const PATTERNS: [(&str, &str); 16] = [
    // The user of a URL is a token if it has no password of its own.
    ("token", r#"(?:https?|nats|wss?)://([^\s"'/:@\x1f]+)(?::|:x-oauth-basic)?@"#),
    ("password", r#"://[^\s"'/:\x1f]*:([^\s"'/\x1f]+)@"#),
    // A password with a slash, unlike a port with a path.
    ("password", r#"://[^\s"'/:@\x1f]*:([0-9]*[^\s"'/@0-9\x1f][^\s"'@,\x1f]*)@"#),
    // Go's driver for MySQL, a URL without its scheme, and Oracle.
    ("password", r#"(?:^|[\s"'=\x1f])[\w.\x01-]+:([^\s"'/\x1f][^\s"'\x1f]*)@(?:tcp\(|unix\(|\(|/)"#),
    ("password", r#"(?:^|[\s"'=\x1f])[\w.\x01-]+:([^\s"'/:\x1f]+)@[\w.\x01-]+:[0-9\x01]{1,5}(?:$|\W)"#),
    ("password", r#"(?:^|[\s"'=\x1f]|thin:|oci:)[\w\x01]+/([^\s"'/@\x1f]+)@(?://|[\w.\x01-]+[:/])"#),
    ("password", r#"\b(?:mysql|mariadb)[\w-]*\b[^;|&\n]*?[ \x1f]-p["']?([^\s"'\x1f]+)"#),
    ("password", r#"\b(?:redis|valkey|keydb)-(?:cli|benchmark)\b[^;|&\n]*?[ \x1f]-a[ \x1f]["']?([^\s"'\x1f]+)"#),
    (
        "password",
        r#"\bmongo(?:sh|dump|restore|import|export)?[ \x1f](?:[^;|&\n]*?[ \x1f])?-p[ \x1f]["']?([^\s"'\x1f]+)"#,
    ),
    ("password", r#"\bsqlcmd\b[^;|&\n]*?[ \x1f]-P[ \x1f]?["']?([^\s"'\x1f]+)"#),
    ("password", r#"\bcurl\b[^;|&\n]*?[ \x1f](?:-[a-zA-Z]*u|--user)[ \x1f]["']?[^\s"':\x1f]*:([^\s"'\x1f]+)"#),
    // After the user of any client. Numbers are a user's and a group's ids, or a port.
    (
        "password",
        r#"(?:^|[ \x1f])(?:-u|--user(?:name)?)[ =\x1f]["']?[\w.@\x01-]+(?::|[ \x1f]-p[ \x1f]["']?)([0-9]*[^\s"';0-9\x1f][^\s"';\x1f]*)"#,
    ),
    (
        "password",
        r#"\bmc[ \x1f](?:alias[ \x1f]set|config[ \x1f]host[ \x1f]add)(?:[ \x1f][^\s\x1f]+){3}[ \x1f]["']?([^\s"';\x1f]+)"#,
    ),
    ("password", r#"(?i)\bidentified\s+(?:with\s+\w+\s+)?by\s+'([^']+)'"#),
    ("token", r#"(?:\bBearer\s+|hooks\.slack\.com/services/|/api/webhooks/|[?&;]sig=)([^\s"'&;\x1f]+)"#),
    (
        "key",
        concat!(
            r"(-----BEGIN [A-Z ]*PRIVATE KEY-----(?:\s|\\n)+[\w+/=-]{20}[^\x1f]*?-----END [A-Z ]*KEY-----",
            r"|\b(?:AKIA|eyJ|gh[pousr]_|github_pat_|glpat-|sk-|[rs]k_live_|xox[abp]-)[\w.-]{16,})"
        ),
    ),
];

/// Builds a pattern of this file. Its classes are ASCII, which compiles several times faster.
fn compile(pattern: &str) -> Regex {
    RegexBuilder::new(pattern).unicode(false).build().expect("a test compiles every pattern")
}

/// A credential within a text.
pub(super) struct Found {
    /// The name that receives it, or its kind.
    pub name: String,
    pub range: Range<usize>,
}

pub(super) fn is_listed(list: &str, word: &str) -> bool {
    list.split(' ').any(|listed| listed == word)
}

/// Splits a name such as `--api-key`, `clientSecret` or `DB_PASS2` into words in capitals.
pub(super) fn words_of(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut previous = ' ';
    for letter in name.chars() {
        if previous.is_ascii_lowercase() && letter.is_ascii_uppercase() {
            spaced.push(' ');
        }
        spaced.push(if letter.is_ascii_alphabetic() { letter.to_ascii_uppercase() } else { ' ' });
        previous = letter;
    }
    spaced.split_whitespace().map(String::from).collect()
}

pub(super) fn is_credential_name(name: &str) -> bool {
    let words = words_of(name);
    let (Some(first), Some(last)) = (words.first(), words.last()) else { return false };
    if is_listed(SWITCHES, first) || is_listed(SWITCHES, &words.join("_")) {
        return false;
    }
    if is_listed(SETTINGS, last) {
        // The address of a webhook is all that a caller needs.
        return last == "URL" && words.iter().any(|word| word == "WEBHOOK");
    }
    let mut previous = "";
    for word in &words {
        let is_other_key = word == "KEY" && is_listed(OTHER_KEYS, previous);
        let has_ending = ENDINGS.split(' ').any(|ending| word.ends_with(ending));
        if word == "PAT" || word.starts_with("PASSWORD") || has_ending && !is_other_key && !is_listed(LOOKALIKES, word)
        {
            return true;
        }
        previous = word;
    }
    false
}

/// Whether a value is no secret even under a credential's name: a switch, a path, or a placeholder for a later value.
pub(super) fn is_harmless(value: &str) -> bool {
    static HARMLESS: LazyLock<Regex> = LazyLock::new(|| {
        compile(concat!(
            r"^(?:\.{0,2}/[\w./-]*\.\w+|/(?:run|etc|var|home|tmp)/[\w./-]*|(?:\w+ )?\{[\w.]+\}|\*+)$",
            r"|\{(?:id|uuid|number|host|host_number|address|folder|(?:login|created|address)[.:][^}]*)\}"
        ))
    });
    value.trim().is_empty()
        || is_listed(FLAG_VALUES, &value.to_ascii_uppercase())
        || HARMLESS.is_match(value.as_bytes())
}

/// Whether the whole value of a variable or a key is a secret.
pub(super) fn is_credential(name: &str, value: &str) -> bool {
    name != "PWD" && is_credential_name(name) && !is_harmless(value)
}

/// Returns the credentials in the value of a variable or a key, in order.
pub(super) fn find_in(name: &str, value: &str) -> Vec<Found> {
    if is_credential(name, value) { vec![Found { name: name.into(), range: 0..value.len() }] } else { find(value) }
}

/// Returns the credentials in a text, in order. They do not overlap.
pub(super) fn find(text: &str) -> Vec<Found> {
    static COMPILED: LazyLock<[Regex; 16]> = LazyLock::new(|| PATTERNS.map(|(_, it)| compile(it)));
    static NAME: LazyLock<Regex> = LazyLock::new(|| compile(r"-{0,2}[A-Za-z][\w.-]*"));

    let mut candidates = Vec::new();
    for ((name, _), pattern) in PATTERNS.iter().zip(&*COMPILED) {
        for credential in pattern.captures_iter(text.as_bytes()).filter_map(|groups| groups.get(1)) {
            candidates.push(Found { name: name.to_string(), range: credential.range() });
        }
    }
    for name in NAME.find_iter(text.as_bytes()) {
        let (before, name, after) = (&text[..name.start()], &text[name.range()], &text[name.end()..]);
        if is_credential_name(name)
            && let Some(value) = assigned_value(before, name, after)
        {
            let start = value.as_ptr().addr() - text.as_ptr().addr();
            candidates.push(Found { name: name.into(), range: start..start + value.len() });
        }
    }
    candidates.sort_by_key(|found| (found.range.start, usize::MAX - found.range.end));
    let mut all: Vec<Found> = Vec::new();
    for found in candidates {
        let value = &text[found.range.clone()];
        let is_overlapping = all.last().is_some_and(|last| last.range.end > found.range.start);
        if !is_overlapping && !is_harmless(value) && !is_substitution(value) {
            all.push(found);
        }
    }
    all
}

/// Whether a shell in the host replaces this word, as it does `$PASSWORD` or `$(cat file)`.
fn is_substitution(word: &str) -> bool {
    let starts_name = |letter: char| letter.is_ascii_alphabetic() || "_{(".contains(letter);
    word.starts_with('`') || word.strip_prefix('$').is_some_and(|name| name.starts_with(starts_name))
}

/// Returns what a text gives to a name, as in `name=value`, `"name": "value"` or `--name value`.
fn assigned_value<'a>(before: &str, name: &str, after: &'a str) -> Option<&'a str> {
    let is_flag = name.starts_with('-');
    let is_in_query = before.ends_with(['?', '&']);
    if ["key", "Key", "keys"].contains(&name) && !is_in_query || before.ends_with(['$', '/']) {
        return None;
    }
    // A word of a list has no quotes, and can have spaces.
    if is_flag
        && before.ends_with(BETWEEN_WORDS)
        && let Some(value) = after.strip_prefix(['=', BETWEEN_WORDS])
    {
        let is_next_flag = after.starts_with(BETWEEN_WORDS) && value.starts_with('-');
        return if is_next_flag { None } else { Some(until(value, &[BETWEEN_WORDS])) };
    }
    if let Some(content) = after.strip_prefix('>').filter(|_| before.ends_with('<')) {
        return content.split_once("</").map(|(value, _)| value.trim()).filter(|value| !value.contains('<'));
    }
    if let Some(default) = after.strip_prefix(":-") {
        return Some(until(default, &['}']));
    }
    let unquoted = after.trim_start_matches('\\').strip_prefix(['"', '\'']).unwrap_or(after);
    let operator = unquoted.trim_start_matches([' ', '\t']);
    let (value, is_spaced) = match operator.split_at_checked(1).unwrap_or_default() {
        ("=", value) if value.starts_with(['=', '>']) => return None,
        // `PASSWORD= command` sets an empty value.
        ("=", value) if operator.len() == after.len() => (value, false),
        ("=", value) => (value.trim_start_matches(' '), true),
        // A host's name and its port have no space between them.
        (":", value) if value.starts_with([' ', '"', '\'', '\\']) => (value.trim_start_matches(' '), false),
        _ if !after.starts_with([' ', '\t']) || operator.starts_with('-') => return None,
        // A flag, a directive of Redis, or PASSWORD in SQL.
        _ if is_flag || ["requirepass", "masterauth"].contains(&name) => (operator, false),
        _ if name.eq_ignore_ascii_case("password") && operator.starts_with('\'') => (operator, false),
        // A directive of a configuration file.
        _ if before.trim_end_matches([' ', '\t']).ends_with('\n') => (operator, true),
        _ => return None,
    };
    if let Some(quoted) = within_quotes(value) {
        return Some(quoted);
    }
    if is_in_query {
        return Some(until(value, &['&', '#', ' ', '\n', '"', '\'', BETWEEN_WORDS]));
    }
    if is_in_connection_string(before, after) {
        let braced = value.strip_prefix('{').map(|inner| until(inner, &['}']));
        return braced.or(Some(until(value, &[';', '\n', '"', BETWEEN_WORDS]).trim_end()));
    }
    bare_word(value, is_spaced)
}

fn until<'a>(text: &'a str, ends: &[char]) -> &'a str {
    &text[..text.find(ends).unwrap_or(text.len())]
}

/// Returns what is within the quotes with which a text begins. They may be escaped themselves.
fn within_quotes(text: &str) -> Option<&str> {
    let quote = ["\\\"", "\"", "'"].into_iter().find(|quote| text.starts_with(quote))?;
    let inner = &text[quote.len()..];
    let (end, _) = inner.match_indices(quote).find(|(end, _)| quote == "'" || !inner[..*end].ends_with('\\'))?;
    Some(until(&inner[..end], &[BETWEEN_WORDS]))
}

/// Whether a name is a key of a string such as `Server=db;Password=a b`, as ADO.NET and ODBC have them.
fn is_in_connection_string(before: &str, after: &str) -> bool {
    static KEY: LazyLock<Regex> =
        LazyLock::new(|| compile(r"(?i)(?:server|host|source|user id|uid|database|endpoint|accountname|driver) ?="));
    let is_first = before.is_empty() && after.contains(';');
    before.trim_end().ends_with(';') && KEY.is_match(before.as_bytes()) || is_first && KEY.is_match(after.as_bytes())
}

/// Returns a value without quotes, unless it is code. If it `is_spaced` from its name, it must end its line.
fn bare_word(text: &str, is_spaced: bool) -> Option<&str> {
    static END: LazyLock<Regex> = LazyLock::new(|| compile(r#"[,)}]*(?:[\s"';\x1f]|\\"|&&|[,&][\w.]+=|$)"#));
    let schemes = ["Bearer ", "Basic ", "Token "];
    let text = schemes.iter().find_map(|scheme| text.strip_prefix(scheme)).unwrap_or(text);
    let (word, rest) = text.split_at(END.find(text.as_bytes())?.start());
    let is_code = word.contains(['(', '[']) || word.starts_with(['{', '<', '>', '|']);
    let ends_line = until(rest, &['\n', '#', BETWEEN_WORDS]).trim_matches([' ', ';', '\r']).is_empty();
    if is_code || is_spaced && !ends_line { None } else { Some(word) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(text: &str) -> Vec<&str> {
        find(text).into_iter().map(|found| &text[found.range]).collect()
    }

    #[test]
    fn names_of_credentials_are_told_from_names_of_settings() {
        let credentials = "DBPASS PGPASSWORD ADMIN_PASSWORD MYSQL_PWD ROOTPW SECRET_KEY_BASE apiKey --api-key NEO4J_AUTH \
            --requirepass GITHUB_PAT SLACK_WEBHOOK_URL DB_PASS2 AWS_ACCESS_KEY_ID -Dspring.datasource.password";
        for name in credentials.split(' ') {
            assert!(is_credential(name, "made-up"), "{name}");
        }
        let settings = "PORT TAG AUTH_PORT TOKEN_TTL PASSWORD_FILE POSTGRES_HOST_AUTH_METHOD PUBLIC_KEY PWD KEYCLOAK_ADMIN \
            TOKENIZER proxy_pass --no-auth-warning BYPASS AUTH_URL Idempotency-Key VALKEY_EXTRA_FLAGS";
        for name in settings.split(' ') {
            assert!(!is_credential(name, "made-up"), "{name}");
        }
        for value in ["", "yes", "/run/secrets/db", "/certs/key.pem", "Bearer {login.token}", "{password}"] {
            assert!(!is_credential("TOKEN", value), "{value}");
        }
    }

    #[test]
    fn the_credential_of_each_usual_form_is_found_exactly() {
        for (text, credential) in [
            ("postgres://app:p@ss@db:5432/shop", "p@ss"),
            ("amqp://app:a/b+c@mq/vhost", "a/b+c"),
            ("redis://:hush@cache", "hush"),
            ("https://hush@sentry.example/1", "hush"),
            ("https://api.example/v1?user=a&access_token=hush&x=1", "hush"),
            ("https://maps.example/?key=hush", "hush"),
            ("jdbc:postgresql://db/shop?user=a&password=hush", "hush"),
            ("jdbc:sqlserver://db;databaseName=x;user=a;password=hush;encrypt=true", "hush"),
            ("jdbc:oracle:thin:app/hush@db:1521/x", "hush"),
            ("app:hush@tcp(db:3306)/shop", "hush"),
            ("host=db user=app password=hush dbname=shop", "hush"),
            ("host=db password='hush hush' dbname=shop", "hush hush"),
            ("Server=db;User Id=sa;Password=hush (hush);Encrypt=no", "hush (hush)"),
            ("Driver=x;Uid=sa;Pwd={hu;sh};", "hu;sh"),
            ("AccountName=a;AccountKey=aGVsbG8+/w==;EndpointSuffix=x", "aGVsbG8+/w=="),
            ("cache:6379,password=hush,ssl=true", "hush"),
            ("server --token=hush --port 80", "hush"),
            ("redis-server --requirepass hush --port 80", "hush"),
            ("\x1fserver\x1f--token\x1fhush hush\x1f--port\x1f80\x1f", "hush hush"),
            ("\x1fserver\x1f--token=a;b\x1f", "a;b"),
            ("-Xmx1g -Ddb.password=hush -Dx=1", "hush"),
            ("PGPASSWORD=hush psql -h db", "hush"),
            ("mysqladmin ping -uroot -phush", "hush"),
            ("\x1fCMD\x1fredis-cli\x1f-a\x1fhush\x1fping\x1f", "hush"),
            ("curl -fsu elastic:hush http://localhost:9200", "hush"),
            ("curl -H 'Authorization: Bearer hush' http://api", "hush"),
            ("POST http://api/login {\"user\": \"a\", \"password\": \"hu\\\"sh\"}", "hu\\\"sh"),
            ("port 6379\nrequirepass hush\n", "hush"),
            ("[db]\npassword = hush\n", "hush"),
            ("db:\n  password: hush\n  port: 1\n", "hush"),
            ("CREATE USER app WITH PASSWORD 'hush';", "hush"),
            ("<db><user>app</user><password>hush</password></db>", "hush"),
            ("\x1frun\x1f-u\x1fadmin:hush\x1f", "hush"),
            ("--user elastic:hush", "hush"),
            ("cqlsh -u cass -p hush db", "hush"),
            ("mc alias set local http://localhost:9000 minio hush; mc ls", "hush"),
            ("CREATE USER app IDENTIFIED BY 'hush';", "hush"),
        ] {
            assert_eq!(found(text), [credential], "{text}");
        }
        assert_eq!(found("a://u:one@h,a://u:two@i"), ["one", "two"]);
    }

    #[test]
    fn other_texts_have_none() {
        for text in [
            "postgres://app@db:5432/shop",
            "http://auth:9000/token?mail=a@b.example",
            "shop:1.2@sha256:0123456789abcdef",
            "go run example.com/tool@latest",
            "mysqladmin ping -p$MYSQL_ROOT_PASSWORD",
            "app --password \"$(cat /run/secrets/db)\" --token --verbose --password-file x",
            "PUT http://api/kv {\"key\": \"a\", \"token\": \"{login.token}\"}",
            "token = next(tokens)\nif token == last: key = 3",
            "echo the password is wrong; PASSWORD= run",
            "proxy_pass http://api;",
            "run --user 1000:1000; memcached -u memcache -p 11211",
            "<auth><kind>basic</kind></auth> usage: login <password>",
        ] {
            assert_eq!(found(text), [""; 0], "{text}");
        }
    }
}
