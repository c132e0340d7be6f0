//! Secrets stay out of the files that people share.

use std::fs;

use crate::support::finish;
use crate::support::project::Project;

const FILE: &str = r#"
services:
  app:
    image: sh:1
    command:
      - sh
      - -c
      - read a </run/secrets/a; read b </run/secrets/b; sleep 1; echo $$a $$b $$API_TOKEN $$URL $MODE;
        echo $$ADMIN_PASSWORD $$DBPASS $$KEYED $$0 $$AUTH_PORT $$PGPASSWORD; exit $${#API_TOKEN}
      - --token=hush-flag
    environment:
      API_TOKEN: ${API_TOKEN}
      ADMIN_PASSWORD: ${ADMIN}
      DBPASS: hush-literal
      KEYED: ${SIGNING_KEY:-hush-default}
      AUTH_PORT: 8443
      PGPASSWORD: app
    env_file: app.env
    secrets: [a, b]
secrets: {a: {environment: PLAIN_NAME}, b: {file: b.txt}}
"#;

/// Fails if a file in these folders has a secret, or none has the word `visible`.
fn assert_clean(project: &Project, folders: &str) {
    project.shell(&format!("if grep -ra hush {folders}; then exit 1; fi; grep -rq visible {folders}"));
}

#[test]
fn their_names_are_stored_and_their_values_are_masked_and_taken_at_a_replay() {
    let project = Project::with_shell(&[]);
    project.write("compose.yaml", FILE);
    project.write(".env", "API_TOKEN=hush-token\nPLAIN_NAME=hush-plain\nMODE=visible\nADMIN=hush-admin\n");
    project.write("app.env", "URL=postgres://app:hush-url@db:5432/shop\n");
    project.write("b.txt", "hush-file\n");
    project.shell("mkdir out");
    let found =
        project.run("explore compose.yaml --seeds 1..1 --report out/report.html --junit out/junit.xml").expect(1);
    let found = found.expect_stderr(&["store the values of MODE, but no secret of ADMIN, API_TOKEN, PLAIN_NAME, URL"]);
    let lines = ["*** *** *** postgres://app:***@db:5432/shop visible", "*** *** *** --token=*** 8443 app"];
    found.expect_stdout(&["exited with the code 10", lines[0], lines[1]]);
    project.run("run failures/compose-seed-1.star").expect(1).expect_stdout(&["exited with the code 10"]);
    project.run("logs latest").expect(0).expect_stdout(&lines);
    project.run("replay latest").expect(0);
    project.run("export latest --format csv --output out/events.csv").expect(0);
    let calls = project.run("debug failures/compose-seed-1.star app --strace").expect(0);
    assert!(calls.out.contains("***") && !calls.out.contains("hush"), "{calls:#?}");
    assert_clean(&project, "runs failures out");
    assert!(!project.read("failures/compose-seed-1.star").contains(r#""b.txt": "#), "a hash of a secret is stored");

    project.shell("rm .env");
    let refused = project.run("run failures/compose-seed-1.star").expect(2);
    refused.expect_stderr(&["the secret API_TOKEN is stored only by its name", "the secret ADMIN is"]);
}

/// Sends a password in HTTP's basic authentication, in two segments, and in a datagram.
const TALKER: &str = r#"
import base64, os, socket, sys, time
password = os.environ["DB_PASSWORD"].encode()
if sys.argv[1] == "db":
    connection, _ = socket.create_server(("", 80)).accept()
    while connection.recv(99):
        pass
    sys.exit(print("visible", password.decode()) or 3)
time.sleep(1)
connection = socket.create_connection(("db", 80))
connection.sendall(b"visible Basic " + base64.b64encode(b"user:" + password) + b" " + password[:4])
time.sleep(1)
connection.sendall(password[4:] + b" end")
socket.socket(type=socket.SOCK_DGRAM).sendto(password, ("db", 53))
connection.close()
"#;

#[test]
fn those_of_an_experiment_file_stay_out_of_failures_recordings_and_captures() {
    let project = Project::empty();
    project.write("talker.py", TALKER);
    let hosts = "[host(it, ['python3', '-S', 'talker.py', it], environment = {'DB_PASSWORD': 'hush-split-9'}) for it in ['db', 'web']]";
    project.experiment(hosts, "faults = [at('9s', wait())]");
    project.run("explore t.star --seeds 1..1").expect(1).expect_stdout(&["visible ***"]);
    project.run("run t.star").expect(1);
    project.run("replay latest --experiments .").expect(0);
    project.run("run failures/t-seed-1.star").expect(1).expect_stdout(&["visible ***"]);
    project.shell("mkdir out");
    project.run("export latest --format pcap --output out/t.pcap").expect(0);
    assert_clean(&project, "runs failures out");
    let capture = String::from_utf8_lossy(&fs::read(project.path().join("out/t.pcap")).unwrap()).into_owned();
    assert!(capture.contains("visible Basic dXNlcjp****") && capture.contains("******** end"), "{capture}");
    assert!(!capture.contains("split-9") && !capture.contains("odXNoLXNwbGl0"), "{capture}");
}

const PACKED: &str = r#"
services:
  app:
    image: sh:1
    command: [sh, /project/app.sh]
    environment: {DB_PASSWORD: null, API_KEY: kept-literal}
    secrets: [db, unread]
    volumes: [".:/project"]
secrets: {db: {file: db.txt}, unread: {file: unread.txt}}
"#;

const APP: &str = r#"
for file in /project/*; do :; done
read db </run/secrets/db; read settings </project/conf/app.ini; read note </project/note.txt
sleep 1; echo $note $db $DB_PASSWORD $API_KEY; [ -n "$settings" ] && [ ${#db} = 7 ] && [ $API_KEY ] && exit 7
exec sleep 1000
"#;

/// Returns what the pack has, as text.
fn unpacked(project: &Project, pack: &str) -> String {
    let bytes = zstd::decode_all(fs::File::open(project.path().join(pack)).unwrap()).unwrap();
    String::from_utf8_lossy(&bytes).into()
}

#[test]
fn a_pack_has_only_what_was_read_and_names_what_its_receiver_must_supply() {
    let project = Project::with_shell(&[]);
    let files = [
        ("compose.yaml", PACKED),
        ("app.sh", APP),
        (".env", "DB_PASSWORD=hush-env\n"),
        ("db.txt", "hush-db\n"),
        ("unread.txt", "hush-unread\n"),
        ("conf/app.ini", "password = hush-ini\n"),
        ("keys/deploy_key.pem", "hush-key\n"),
        ("diary.md", "hush-diary\n"),
        ("note.txt", "visible\n"),
    ];
    for (name, text) in files {
        project.write(name, text);
    }
    project.run("explore compose.yaml --seeds 1..1").expect(1);
    let packed = project.run("pack failures/compose-seed-1.star -o t.pack").expect(0);
    assert!(!packed.out.contains("unread.txt") && !packed.out.contains("diary.md"), "{packed:#?}");
    let needs = "packs them:\n            the variable DB_PASSWORD\n            the file conf/app.ini\n            the file db.txt\n";
    packed.expect_stdout(&[needs, "APP_API_KEY in compose.yaml", "note.txt"]);
    let contents = unpacked(&project, "t.pack");
    assert!(contents.contains("kept-literal") && contents.contains("visible"));
    assert!(!contents.contains("hush") && !contents.contains("deploy_key") && !contents.contains("_project/.env"));
    project.run("pack failures/compose-seed-1.star -o all.pack --include-secrets").expect(0);
    let contents = unpacked(&project, "all.pack");
    assert!(contents.contains("hush-db") && contents.contains("hush-env") && !contents.contains("hush-unread"));

    let receiver = Project::empty();
    receiver.shell(&format!("mv {}/*.pack .", project.path().display()));
    drop(project);
    receiver.run("run all.pack").expect(1).expect_stdout(&["exited with the code 7", "visible *** *** ***"]);
    receiver.run("run t.pack").expect(2).expect_stderr(&["conf/app.ini, db.txt", "set DB_PASSWORD"]);
    receiver.write("db.txt", "hush-my\n");
    receiver.write("conf/app.ini", "password = hush-mine\n");
    receiver.run("run t.pack").expect(2).expect_stderr(&["the secret DB_PASSWORD is stored only by its name"]);
    let replay = receiver.command().env("DB_PASSWORD", "hush-own").args(["run", "t.pack"]).spawn().unwrap();
    let replay = finish(replay).expect(1);
    assert!(!replay.err.contains("has changed"), "{replay:#?}");
    replay.expect_stdout(&["exited with the code 7", "visible *** *** ***"]);
    assert_clean(&receiver, "runs");
    receiver.shell("! grep -r kept-literal runs");
}

#[test]
fn a_host_without_an_image_gets_the_key_that_the_receiver_of_its_pack_supplies() {
    let key = |body: &str| format!("-----BEGIN PRIVATE KEY-----\n{body}\n");
    let project = Project::empty();
    project.write("tls/server.pem", &key("hush-key"));
    project.write("seen.txt", "hush-seen\n");
    project.script(
        "a.sh",
        "cd $(dirname $0); [ -s seen.txt ] && { read a; read b; } <tls/server.pem; sleep 1; exit ${#b}",
    );
    project.experiment("[host('a', ['./a.sh'])]", "faults = [at('9s', wait())]");
    project.run("explore t.star --seeds 1..1").expect(1);
    project.run("pack failures/t-seed-1.star -o t.pack").expect(0).expect_stdout(&["the file tls/server.pem"]);
    assert!(!unpacked(&project, "t.pack").contains("hush-"));

    let receiver = Project::empty();
    receiver.shell(&format!("mv {}/t.pack .", project.path().display()));
    receiver.run("run t.pack").expect(2).expect_stderr(&["tls/server.pem"]);
    receiver.write("tls/server.pem", &key("other"));
    receiver.run("run t.pack").expect(1).expect_stdout(&["exited with the code 5"]);
}

#[test]
fn a_credential_in_a_mounted_file_of_settings_is_masked_and_not_packed() {
    let project = Project::with_shell(&[]);
    let script = "for it in /conf/*; do read line <$$it; echo $$line; done; exit 7";
    let service = format!("{{image: 'sh:1', volumes: ['./conf:/conf'], command: [sh, -c, 'sleep 1; {script}']}}");
    project.write("compose.yaml", &format!("services: {{app: {service}}}"));
    project.write("conf/users.xml", "<user><name>visible</name><password>hush-xml</password></user>\n");
    project.write("conf/init.sql", "CREATE USER app WITH PASSWORD 'hush-sql';\n");
    project.run("explore compose.yaml --seeds 1..1").expect(1).expect_stdout(&["<password>***</password>"]);
    assert_clean(&project, "failures");
    project.run("pack failures/compose-seed-1.star -o t.pack").expect(0).expect_stdout(&["the file conf/init.sql"]);
    assert!(!unpacked(&project, "t.pack").contains("hush"));
}
