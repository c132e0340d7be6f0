//! The hosts have references in place of secrets, and get the same values back.

use rumormill_compose::Options;
use serde_json::json;

use crate::{filled, filled_with, folder_with, read_with, service};

const FILE: &str = r#"
x-common: &common {ANCHORED_TOKEN: hush-anchored}
services:
  db:
    image: postgres:$TAG
    command: server --port $PORT --password "hush\"quoted" --token=$$FROM_SHELL ${EXTRA}
    environment:
      <<: *common
      POSTGRES_PASSWORD: postgres
      DBPASS: hush$$dollar
      ADMIN_PASSWORD: ${ADMIN}
      MIXED_SECRET: hush-before-${PART}
      DEFAULTED: ${API_KEY:-hush-default}
      NESTED_PASS: ${UNSET:-${ALSO_UNSET:-hush-nested}}
      URL: ${DATABASE_URL:-postgres://app:hush-url@db:5432/shop}
      FROM_ENV: $CONNECTION
    healthcheck: {test: [CMD, redis-cli, -a, hush-health, ping]}
    secrets: [inline]
  api:
    image: api
    command: [api, --admin, $ADMIN, --api-key, hush list, hush-anchored]
    environment: [MYSQL_PWD=hush-item, TOKEN_TTL=3600]
    env_file: api.env
secrets: {inline: {content: hush-content}}
"#;

const DOT_ENV: &str = "TAG=15\nPORT=5432\nADMIN=hush-admin\nPART=hush-part\nEXTRA='-v --secret hush-extra'\n\
    CONNECTION='Server=db;Password=hush ado;Port=1'\n";

#[test]
fn no_secret_is_stored_wherever_it_is_written_and_each_comes_back() {
    let api_env = "QUEUE=amqp://app:hush-queue@mq/${ADMIN}\n";
    let folder = folder_with(&[("compose.yaml", FILE), (".env", DOT_ENV), ("api.env", api_env)]);
    let file = folder.path().join("compose.yaml");
    let hosts = rumormill_compose::read(&file, folder.path(), &crate::variable, &Options::default()).unwrap().hosts;
    let stored = json!(hosts).to_string();
    assert!(!stored.contains("hush"), "{stored}");
    for harmless in ["postgres:15", "\"5432\"", "@db:5432/shop", "\"3600\"", "$FROM_SHELL", ";Port=1"] {
        assert!(stored.contains(harmless), "{harmless}: {stored}");
    }
    assert_eq!(hosts[0]["environment"]["POSTGRES_PASSWORD"], "{secret:DB_POSTGRES_PASSWORD@written:compose.yaml}");

    let hosts = filled(hosts, folder.path(), &crate::variable).unwrap();
    let command = "server --port 5432 --password hush\"quoted --token=$FROM_SHELL -v --secret hush-extra";
    assert_eq!(hosts[0]["command"], json!(Vec::from_iter(command.split(' '))));
    let environment = json!({
        "ANCHORED_TOKEN": "hush-anchored", "POSTGRES_PASSWORD": "postgres", "DBPASS": "hush$dollar",
        "ADMIN_PASSWORD": "hush-admin", "MIXED_SECRET": "hush-before-hush-part", "DEFAULTED": "hush-default",
        "NESTED_PASS": "hush-nested", "URL": "postgres://app:hush-url@db:5432/shop",
        "FROM_ENV": "Server=db;Password=hush ado;Port=1",
    });
    assert_eq!(hosts[0]["environment"], environment);
    assert_eq!(hosts[0]["ready"]["command"], json!(["redis-cli", "-a", "hush-health", "ping"]));
    assert_eq!(hosts[0]["mounts"][0]["text"], "hush-content");
    assert_eq!(hosts[1]["command"], json!(["api", "--admin", "hush-admin", "--api-key", "hush list", "hush-anchored"]));
    let environment =
        json!({"MYSQL_PWD": "hush-item", "TOKEN_TTL": "3600", "QUEUE": "amqp://app:hush-queue@mq/hush-admin"});
    assert_eq!(hosts[1]["environment"], environment);
}

#[test]
fn a_literal_is_found_again_after_edits_and_named_when_it_is_gone() {
    let folder = folder_with(&[("compose.yaml", &service("environment: {DB_PASSWORD: hush-one}"))]);
    let file = folder.path().join("compose.yaml");
    let hosts = rumormill_compose::read(&file, folder.path(), &crate::variable, &Options::default()).unwrap().hosts;
    let edited = service("command: [a, --token=new, '${MUST:?}']\n    environment: [NEW=1, DB_PASSWORD=hush-two]");
    std::fs::write(&file, edited).unwrap();
    let after_edit = filled(hosts.clone(), folder.path(), &crate::variable).unwrap();
    assert_eq!(after_edit[0]["environment"], json!({"DB_PASSWORD": "hush-two"}));

    std::fs::remove_file(&file).unwrap();
    let error = filled(hosts.clone(), folder.path(), &crate::variable).unwrap_err();
    assert!(error.contains("the secret A_DB_PASSWORD is stored only by its name"), "{error}");
    let given = |name: &str| if name == "A_DB_PASSWORD" { Some("hush-three".into()) } else { None };
    assert_eq!(filled(hosts, folder.path(), &given).unwrap()[0]["environment"]["DB_PASSWORD"], "hush-three");
}

#[test]
fn a_test_command_keeps_its_form_without_its_secret() {
    let text = service("command: [a]");
    let options = json!({"test_commands": ["a: /tests --token=hush"]});
    let hosts = read_with(&[("compose.yaml", &text)], options.clone()).unwrap().hosts;
    assert_eq!(hosts[0]["test"], json!(["/tests", "--token={secret:TEST_COMMAND_TOKEN}"]));
    assert!(filled(hosts.clone(), "/nowhere".as_ref(), &crate::variable).is_err());
    let given = serde_json::from_value::<Options>(options).unwrap().secrets();
    assert_eq!(
        filled_with(hosts, "/nowhere".as_ref(), &crate::variable, &given).unwrap()[0]["test"],
        json!(["/tests", "--token=hush"])
    );
}

#[test]
fn a_secret_of_any_env_file_is_stored_by_name_and_found_again() {
    let files = [
        ("compose.yaml", "include: [db/compose.yaml]\nservices: {a: {image: i, command: [$TOKEN, $SET]}}"),
        ("db/compose.yaml", "services: {db: {image: i, command: [$PASSWORD]}}"),
        ("db/.env", "PASSWORD=inner-secret"),
        ("a.env", "PART=outer"),
        ("b.env", "TOKEN=$PART-secret"),
    ];
    let folder = crate::folder_with(&files);
    let options = serde_json::from_value(json!({"env_files": ["a.env", "b.env"]})).unwrap();
    let file = folder.path().join("compose.yaml");
    let stack = rumormill_compose::read(&file, folder.path(), &crate::variable, &options).unwrap();
    assert_eq!(stack.variables, ["SET"]);
    assert!(!json!(stack.hosts).to_string().contains("-secret"), "{stack:?}");
    let hosts = filled(stack.hosts, folder.path(), &crate::variable).unwrap();
    assert_eq!(hosts[0]["command"], json!(["inner-secret"]));
    assert_eq!(hosts[1]["command"], json!(["outer-secret", "set"]));
}

#[test]
fn a_value_that_looks_like_a_credential_can_still_be_a_path_or_a_number() {
    let text = service("volumes: ['$DATA:/data']\n    scale: $AUTH_REPLICAS\n    environment: {P: $DB_PASSWORD}");
    let files = [("compose.yaml", &*text), (".env", "DB_PASSWORD=postgres\nDATA=./postgres\nAUTH_REPLICAS=2")];
    let hosts = read_with(&files, json!({})).unwrap().hosts;
    assert_eq!((hosts.len(), &hosts[0]["mounts"][0]["source"]), (2, &json!("postgres")));
    assert_eq!(hosts[0]["environment"]["P"], "{secret:DB_PASSWORD@.env}");
}

#[test]
fn a_comment_in_another_encoding_does_not_hide_a_credential() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("app.conf");
    std::fs::write(&path, b"# Caf\xe9\npassword = x7Kq92mfLw0p\n").unwrap();
    assert!(rumormill_compose::Secrets::default().are_in_file(&path, true));
}
