//! Override files, `extends` and `include`. [`crate::comparison`] gives the same projects to Docker Compose.

use serde_json::{Value, json};

use crate::{read, read_with, service};

pub type Files = &'static [(&'static str, &'static str)];

pub const OVERRIDDEN: Files = &[
    (
        "compose.yaml",
        "services:
  a:
    image: i
    command: [one, two]
    user: kept
    working_dir: /reset
    cap_add: [NET_RAW]
    group_add: [old]
    environment: [A=1, B=1, C=1, SET=file]
    volumes: ['/var/run/docker.sock:/m', './kept:/kept']
    tmpfs: /t
    extra_hosts: ['one:10.0.0.1']
    depends_on: {b: {condition: service_healthy}, c: {condition: service_healthy}}
    healthcheck: {test: [CMD, old], interval: 7s}
  b: {image: i, environment: {A: 1, C: 1}}
  c: {image: i}
  gone: {image: i}",
    ),
    (
        "compose.override.yaml",
        "services:
  a:
    command: [three]
    working_dir: !reset null
    cap_add: [NET_RAW, NET_ADMIN]
    group_add: !override [new]
    environment: {B: 2, C: !reset null, SET: }
    volumes: ['./new:/m']
    tmpfs: [/u]
    extra_hosts: {two: 10.0.0.2}
    depends_on: [b]
    healthcheck: {test: [CMD, new]}
  b: {environment: {C: !reset null}}
  gone: !reset null
---
services: {a: {hostname: second-document}}",
    ),
];

pub const EXTENDED: Files = &[
    (
        "compose.yaml",
        "services:
  a: {extends: b, environment: {OWN: a}, user: !reset null}
  b: {extends: {file: lib/base.yaml, service: middle}, volumes: ['./own:/own']}",
    ),
    (
        "lib/base.yaml",
        "services:
  middle: {extends: root, environment: {OWN: middle, DOT: $DOT}, env_file: base.env, cap_add: !override [CHOWN]}
  root: {image: i, user: app, volumes: ['./data:/data'], cap_add: [KILL]}",
    ),
    ("lib/base.env", "FROM_FILE=1"),
    ("lib/.env", "DOT=unread"),
    (".env", "DOT=dot"),
];

pub const INCLUDED: Files = &[
    (
        "compose.yaml",
        "include:
  - db/compose.yaml
  - {path: [cache/a.yaml, cache/b.yaml], project_directory: other, env_file: cache/cache.env}
services:
  db: {hostname: changed}
  web: {image: i, depends_on: [db, cache], volumes: ['data:/data']}",
    ),
    (
        "db/compose.yaml",
        "name: ignored
services: {db: {image: '$INNER-$BOTH', volumes: ['./conf:/conf'], environment: [INNER]}}
volumes: {data: }",
    ),
    ("db/.env", "INNER=inner\nBOTH=inner"),
    (".env", "BOTH=outer"),
    ("cache/a.yaml", "services: {cache: {image: $IMAGE, volumes: ['./c:/c']}}"),
    ("cache/b.yaml", "services: {cache: {user: b}}"),
    ("cache/cache.env", "IMAGE=cached"),
    ("other/file", ""),
];

/// Forms that only Compose's parsers accept.
pub const ODD: Files = &[
    (
        "compose.yaml",
        r#"x-all: &all {A: merged}
x-key: &key NAMED
services:
  a:
    image: i
    env_file: a.env
    environment:
      <<: *all
      A: !reset null
      *key : by alias
    extra_hosts: ['two=10.0.0.1,10.0.0.2']
    volumes: ['./a:app', '/dev/null:/hidden']
    stop_grace_period: 1.5m
    restart: on-failure:2"#,
    ),
    ("a.env", "FIRST=\"x\" SECOND=2\r\nLINES=\"1\r\n2\"\r\n"),
];

fn named<'a>(hosts: &'a [Value], name: &str) -> &'a Value {
    hosts.iter().find(|host| host["name"] == name).unwrap()
}

#[track_caller]
fn assert_has(host: &Value, fields: Value) {
    for (key, value) in fields.as_object().unwrap() {
        assert_eq!(host[key], *value, "{key}");
    }
}

#[test]
fn an_override_file_is_merged_by_the_rule_of_each_key() {
    let hosts = read(OVERRIDDEN).unwrap();
    assert_eq!(hosts.len(), 3);
    let mounts = json!([
        {"target": "/kept", "source": "kept"}, {"target": "/m", "source": "new"},
        {"target": "/t", "tmpfs": true}, {"target": "/u", "tmpfs": true},
    ]);
    let expected = json!({
        "command": ["three"], "user": "kept", "working_dir": null, "hostname": "second-document",
        "capabilities": ["NET_RAW", "NET_ADMIN"], "groups": ["new"],
        "environment": {"A": "1", "B": "2", "C": "1", "SET": "set"},
        "mounts": mounts, "extra_hosts": {"one": "10.0.0.1", "two": "10.0.0.2"},
        "after": ["c"], "after_start": ["b"], "ready": {"command": ["new"], "interval": 7.0},
        "notes": ["as in Compose, compose.override.yaml is merged; to choose the files, use -f"],
    });
    assert_has(&hosts[0], expected);
    assert_eq!(hosts[1]["environment"], json!({"A": "1"}));
}

#[test]
fn the_command_line_or_a_variable_chooses_the_files() {
    let base = service("user: base");
    let files = [
        ("compose.yaml", &*base),
        ("compose.override.yaml", "services: {a: {user: override}}"),
        ("sub/other.yaml", "services: {a: {user: $WHO, volumes: ['./d:/d']}}"),
        ("a.env", "WHO=a"),
        ("b.env", "WHO=${WHO}b"),
    ];
    let host = |files: &[(&str, &str)], options| read_with(files, options).unwrap().hosts.remove(0);
    assert_eq!(host(&files, json!({"overrides": []}))["user"], "base");
    let chosen = host(&files, json!({"overrides": ["sub/other.yaml"], "env_files": ["a.env", "b.env"]}));
    assert_has(&chosen, json!({"user": "ab", "mounts": [{"target": "/d", "source": "d"}]}));
    let with_variable = [&files[..], &[(".env", "COMPOSE_FILE=compose.yaml:sub/other.yaml\nWHO=dot")]].concat();
    assert_eq!(host(&with_variable, json!({}))["user"], "dot");

    let unusual = host(&[("app.yaml", &base), ("app.override.yaml", files[1].1)], json!({}));
    assert_eq!(unusual["user"], "base");
    assert!(unusual["notes"].to_string().contains("app.override.yaml is not read"));
}

#[test]
fn a_service_extends_one_whose_paths_start_at_its_own_file() {
    let hosts = read(EXTENDED).unwrap();
    let expected = json!({
        "image": "i", "user": null, "capabilities": ["CHOWN"],
        "environment": {"OWN": "a", "DOT": "dot", "FROM_FILE": "1"},
        "mounts": [{"target": "/data", "source": "lib/data"}, {"target": "/own", "source": "own"}],
    });
    assert_has(named(&hosts, "a"), expected);
    assert_eq!(named(&hosts, "b")["user"], "app");
}

#[test]
fn an_included_project_has_its_own_folder_and_variables() {
    let hosts = read(INCLUDED).unwrap();
    let db = json!({
        "image": "inner-outer", "hostname": "changed", "environment": {"INNER": "inner"},
        "mounts": [{"target": "/conf", "source": "db/conf"}],
    });
    assert_has(named(&hosts, "db"), db);
    let cache = json!({"image": "cached", "user": "b", "mounts": [{"target": "/c", "source": "other/c"}]});
    assert_has(named(&hosts, "cache"), cache);
    assert_eq!(named(&hosts, "web")["after_start"], json!(["db", "cache"]));
}

#[test]
fn odd_forms_mean_what_they_do_to_compose() {
    let expected = json!({
        "image": "i", "stop_grace_period": 90.0, "restarts_max": 2, "extra_hosts": {"two": "10.0.0.1"},
        "environment": {"A": "merged", "NAMED": "by alias", "FIRST": "x", "SECOND": "2", "LINES": "1\r\n2"},
        "mounts": [{"target": "/app", "source": "a"}, {"target": "/hidden", "device": "/dev/null"}],
    });
    assert_has(&read(ODD).unwrap()[0], expected);
}
