//! What is refused, and that the error says where and why.

use serde_json::json;

use crate::{load, read, read_with, service};

#[track_caller]
fn assert_refused(keys: &str, line: u32, part: &str) {
    let message = load(&service(keys)).unwrap_err().to_string();
    assert!(message.contains(&format!("compose.yaml:{line}: ")) && message.contains(part), "{message}");
}

#[test]
fn unsupported_keys() {
    assert_refused("network_mode: container:other", 4, "not of this project");
    assert_refused("pid: host", 4, "pid is not supported");
    assert_refused("platform: linux/arm64", 4, "linux/amd64");
    assert_refused("post_start: [{command: x, user: root}]\n    user: app", 4, "post_start.user differs");
    assert_refused("post_start: [{command: x, environment: [A=1]}]", 4, "post_start.environment differs");
}

#[test]
fn a_misspelt_extension_of_ours_is_not_taken_for_one_of_the_user() {
    for key in ["x-rumormil", "x-rumourmill", "x-Rumormill"] {
        assert_refused(&format!("{key}: {{may_die: true}}"), 4, "did you mean x-rumormill?");
    }
    assert!(load(&service("x-rumormill-defaults: {}")).is_ok());
}

#[test]
fn all_refusals_are_listed_with_the_option_that_avoids_them() {
    let text = "services:
  proxy: {image: i, volumes: ['./engine.sock:/run/engine.sock'], gpus: all}
  sidecar: {image: i, network_mode: 'service:proxy'}
  metrics: {image: i, pid: host}
  web: {image: i, depends_on: [proxy]}";
    let message = load(text).unwrap_err().to_string();
    for part in [":2: proxy: gpus", ":2: proxy: ./engine.sock", ":3: sidecar: it needs", ":4: metrics: pid"] {
        assert!(message.contains(part), "{message}");
    }
    assert!(message.ends_with("add --without proxy,metrics,sidecar)"), "{message}");
    let rest = read_with(&[("compose.yaml", text)], json!({"without": ["proxy", "metrics", "sidecar"]})).unwrap();
    assert_eq!((rest.hosts.len(), rest.hosts[0].get("after_start")), (1, None));
    assert!(!load(&service("pid: host")).unwrap_err().advice.contains("--without"), "nothing would be left");
}

#[test]
fn files_and_services_that_cannot_be_merged() {
    assert_refused("extends: {service: bb}\n  b: {image: i}", 4, "did you mean b?");
    assert_refused("extends: a", 4, "in a circle");
    assert_refused("extends: {file: gone.yaml, service: a}", 4, "gone.yaml does not exist");
    assert_refused("\ninclude: [compose.yaml]", 5, "includes itself");
    assert_refused("\ninclude: ['oci://somewhere/app']", 5, "not a local file");
    let error = read(&[("compose.yaml", &service("")), ("compose.override.yaml", "services:\n  a: {usr: x}")]);
    assert!(error.unwrap_err().to_string().contains("compose.override.yaml:2: unknown key usr"));
}

#[test]
fn includes_that_multiply_are_cut_short() {
    let doubling = |level: usize| (format!("{level}.yaml"), format!("include: [{0}.yaml, {0}.yaml]", level + 1));
    let files = Vec::from_iter((0..30).map(doubling).chain([("30.yaml".into(), service(""))]));
    let files = Vec::from_iter(files.iter().map(|(name, text)| (name.as_str(), text.as_str())));
    assert!(read(&files).unwrap_err().what.contains("more than 1000 files"));
}

#[test]
fn mistakes() {
    assert_refused("enviroment: []", 4, "did you mean environment?");
    assert_refused("healthcheck: {intervall: 1s}", 4, "did you mean interval?");
    assert_refused("healthcheck: {interval: 5}", 4, "such as 5s");
    assert_refused("healthcheck: {test: [curl]}", 4, "CMD-SHELL");
    assert_refused("image: j", 4, "image appears twice");
    assert_refused("user: a: b", 4, "invalid YAML");
    assert_refused("user: \"a\"#comment", 4, "comments must be separated");
    assert_refused("command: a 'b", 4, "within quotes");
    assert_refused("user: ${EMPTY:?who}", 4, "EMPTY needs a value: who");
    assert_refused("user: ${SETé}", 4, "invalid substitution");
    assert_refused("user: ${SET", 4, "invalid substitution");
    assert_refused("env_file: no.env", 4, "no.env does not exist");
    assert_refused("profiles: [p]", 1, "COMPOSE_PROFILES");
    assert_refused("scale: 2\n  a-1: {image: i}", 5, "a service and a replica");
}

#[test]
fn dependencies_that_cannot_be_met() {
    assert_refused("depends_on: [bd]\n  db: {image: i}", 4, "did you mean db?");
    assert_refused("depends_on: [b]\n  b: {image: i, links: [a]}", 5, "a -> b -> a");
    assert_refused("depends_on: [b]\n  b: {image: i, profiles: [p]}", 4, "no active profile");
    let unchecked = "depends_on: {b: {condition: service_healthy}}\n  b: {image: i, healthcheck: {disable: true}}";
    assert_refused(unchecked, 4, "is disabled");
}

#[test]
fn conflicting_addresses() {
    let fixed = "default: {ipv4_address: 10.0.0.2}";
    assert_refused(&format!("networks: &n {{{fixed}}}\n  b: {{image: i, networks: *n}}"), 4, "also the address of a");
    assert_refused(
        &format!("networks: {{{fixed}, n: {{ipv4_address: 10.0.0.3}}}}\nnetworks:\n  n:"),
        4,
        "two addresses",
    );
    assert_refused(&format!("networks: {{{fixed}}}\n    scale: 2"), 4, "cannot share an address");
}

#[test]
fn mounts_that_cannot_be_copied() {
    for source in ["./daemon.sock", "/dev/missing", "/x/../proc/missing", "/sys/missing"] {
        assert_refused(&format!("volumes: ['{source}:/m']"), 4, "cannot be copied");
    }
    assert_refused("volumes: [v:/m]", 4, "not one of the file's volumes");
    assert_refused("secrets: [s]\nsecrets: {s: {external: true}}", 5, "s is external");
    assert_refused("volumes: [./v:/]", 4, "absolute path");
    assert_refused("secrets: [s]\nsecrets: {s: {file: gone}}", 5, "gone does not exist");
}

#[cfg(unix)]
#[test]
fn a_socket_of_any_name() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("daemon");
    let _listener = std::os::unix::net::UnixListener::bind(&path).unwrap();
    assert_refused(&format!("volumes: ['{}:/m']", path.display()), 4, "cannot be copied");
}

#[test]
fn sizes_beyond_the_limits() {
    let chain = |step: &str| format!("x-chain: [&a x, {}]", step.repeat(50));
    assert_refused(&chain("&b [*a, *a], &a [*b, *b], "), 4, "32 MiB");
    assert_refused(&chain("&b [*a], &a [*b], "), 4, "64 deep");
    assert_refused("x-loop: &a [*a]", 4, "contains it");
    assert_refused(&format!("x-deep: {}{}", "[".repeat(99), "]".repeat(99)), 4, "64 deep");
    assert_refused(&format!("user: {}{}", "${NO-".repeat(99), "}".repeat(99)), 4, "32 deep");
    assert_refused("scale: 200\n  b: {image: i}", 5, "200 services");
    assert!(load(&"#\n".repeat(1 << 20)).unwrap_err().what.contains("larger than 1 MiB"));
}

#[test]
fn errors_in_an_env_file_name_that_file() {
    let doubling = format!("A=x\n{}", "A=$A$A\n".repeat(26));
    for (text, line) in [("A='1\n2'\nB=\"open", 3), ("\nnot a name=1", 2), (&doubling, 25)] {
        let error = read(&[("compose.yaml", &service("env_file: a.env")), ("a.env", text)]).unwrap_err();
        assert!(error.to_string().contains(&format!("a.env:{line}: ")), "{error}");
    }
}
