//! What each key becomes.

use serde_json::json;

use crate::{host, load, read, service};

const SHOP: &str = include_str!("shop.yaml");

#[test]
fn services_become_hosts_in_the_files_order() {
    let web = json!({
        "name": "web", "image": "web:1", "from_compose": true,
        "entrypoint": [], "command": ["serve", "--title", "Café {host}"], "post_start": [["warm", "up"]],
        "environment": {"A": "b=c", "SET": "set"},
        "user": "7:8", "groups": ["mail", "9"], "working_dir": "/app",
        "restart": "always", "stop_signal": "SIGINT",
        "is_server": true, "extra_hosts": {"one": "10.0.0.1", "two": "::1"},
        "after": ["db"], "after_start": ["worker-1", "worker-2"], "after_exit": ["migrate"],
        "aliases": ["web.shop_default", "shop-web-1", "shop_web_1"], "init": true,
        "networks": ["shop_default"], "unset": ["UNSET"],
        "notes": ["compose.yaml:39: debug is in no active profile, and starts only with --profile debug"],
    });
    let db = json!({
        "name": "db", "image": "db", "from_compose": true,
        "init": true, "hostname": "primary", "address": "10.1.0.2", "networks": ["shop_back"],
        "aliases": ["pg", "store", "db.shop_back", "pg.shop_back", "store.shop_back", "primary.shop_back", "sql"],
        "ready": {"command": ["/bin/sh", "-c", "ping || exit 1"], "interval": 90.0, "timeout": 0.5},
    });
    let migrate = json!({
        "name": "migrate", "from_compose": true, "ready": false, "networks": ["shop_default"],
        "image": "shop-migrate", "other_images": ["shop_migrate"], "is_built": true,
        "aliases": ["migrate.shop_default", "shop-migrate-1", "shop_migrate_1"],
    });
    let worker = |number: u8| {
        json!({
            "name": format!("worker-{number}"), "image": "app", "from_compose": true,
            "aliases": ["worker.shop_default", "worker", format!("shop-worker-{number}"), format!("shop_worker_{number}")],
            "after_start": ["db"], "restart": "on-failure", "networks": ["shop_default"],
        })
    };
    assert_eq!(load(SHOP).unwrap(), [web, db, migrate, worker(1), worker(2)]);
}

#[test]
fn a_file_from_windows_reads_the_same() {
    assert_eq!(load(&format!("\u{feff}{}", SHOP.replace('\n', "\r\n"))).unwrap(), load(SHOP).unwrap());
}

#[test]
fn variables_choose_the_profiles_and_the_projects_name() {
    let variables = "COMPOSE_PROFILES=other, debug\nCOMPOSE_PROJECT_NAME=mine";
    let hosts = read(&[("compose.yaml", SHOP), (".env", variables)]).unwrap();
    assert_eq!(hosts[0]["after_start"][0], "debug");
    assert_eq!(hosts[2]["image"], "mine-migrate");
    assert_eq!(hosts[5]["name"], "debug");
}

#[test]
fn the_files_folder_names_a_project_without_a_usable_name() {
    let hosts = read(&[("My App/compose.yaml", "name: Зебо\nservices: {a: {build: .}}")]).unwrap();
    assert_eq!(hosts[0]["image"], "myapp-a");
    assert_eq!(hosts[0]["image_folder"], "My App");
}

#[test]
fn a_health_check_leaves_the_rest_to_the_image() {
    assert_eq!(host("healthcheck: {test: [CMD, a, b]}")["ready"], json!({"command": ["a", "b"]}));
    assert_eq!(host("healthcheck: {interval: 2s, timeout: 0s}")["ready"], json!({"interval": 2.0}));
    assert_eq!(host("healthcheck: {test: [NONE]}")["ready"], false);
}

#[test]
fn volumes_configs_and_secrets_become_mounts() {
    let text = service(
        "volumes:
      - data:/anonymous
      - /anonymous/
      - data:/named:z,ro
      - ./x/../d/:/relative
      - FOLDER/sub/d:/absolute
      - bound:/bound
      - ~/d:/tilde
      - {type: bind, source: .., target: /long, read_only: true}
    tmpfs: /run:size=1m
    configs: [motd]
    secrets: [key, {source: token, target: t}]
volumes: {data: , bound: {driver_opts: {type: none, o: bind, device: ./d}}}
configs: {motd: {content: is $SET}}
secrets: {key: {file: key.pem}, token: {environment: SET}}",
    );
    let expected = json!([
        {"target": "/anonymous"},
        {"target": "/named", "volume": "data", "read_only": true},
        {"target": "/relative", "source": "sub/d"},
        {"target": "/absolute", "source": "sub/d"},
        {"target": "/bound", "source": "sub/d"},
        {"target": "/tilde", "source": "/nowhere/d"},
        {"target": "/long", "source": ".", "read_only": true},
        {"target": "/run", "tmpfs": true},
        {"target": "/motd", "text": "is set", "read_only": true},
        {"target": "/run/secrets/key", "source": "sub/key.pem", "read_only": true},
        {"target": "/run/secrets/t", "text": "set", "read_only": true},
    ]);
    let hosts = read(&[("sub/compose.yaml", &text), ("sub/key.pem", ""), ("sub/d/file", "")]).unwrap();
    assert_eq!(hosts[0]["mounts"], expected);
    assert_eq!(host("volumes: [../beside:/b]")["mounts"][0]["source"], "../beside");
}

#[test]
fn a_hook_for_root_runs_as_the_images_user_with_a_note() {
    let host = host("post_start: [{command: x, user: root}]");
    assert_eq!(host["post_start"], json!([["x"]]));
    assert!(host["notes"][0].as_str().unwrap().contains("the image's user"));
}

#[test]
fn a_service_can_use_the_network_and_the_volumes_of_another() {
    let keys = "network_mode: container:the-b\n    volumes_from: ['c:ro']\n  b: {image: i, container_name: the-b}";
    let host = host(&format!("{keys}\n  c: {{image: i}}"));
    assert_eq!(host["network_of"], "b");
    assert_eq!(host["volumes_from"], json!([{"host": "c", "read_only": true}]));
    assert_eq!(host["after_start"], json!(["b", "c"]));
}

#[test]
fn a_test_starts_in_any_profile_with_what_it_needs() {
    let text = service("\n  t: {image: i, profiles: [p], depends_on: [mock]}\n  mock: {image: i, profiles: [p]}");
    let text = text + "  tool: {image: i, profiles: [p]}";
    let hosts = crate::read_with(&[("compose.yaml", &text)], json!({"tests": ["t"]})).unwrap().hosts;
    assert_eq!(Vec::from_iter(hosts.iter().map(|host| &host["name"])), ["a", "t", "mock"]);
    assert_eq!(hosts[1]["test"], true);
}
