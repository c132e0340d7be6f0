//! Secrets stay out of the files that people share.

use std::process::Command;

use crate::support::project::Project;

const FILE: &str = r#"
services:
  app:
    image: sh:1
    command: [sh, -c, "read a </run/secrets/a; read b </run/secrets/b; sleep 1; echo $$a $$b $$API_TOKEN $$URL $MODE; exit $${#API_TOKEN}"]
    environment: {API_TOKEN: "${API_TOKEN}"}
    env_file: app.env
    secrets: [a, b]
secrets: {a: {environment: PLAIN_NAME}, b: {file: b.txt}}
"#;

#[test]
fn their_names_are_stored_and_their_values_are_masked_and_taken_at_a_replay() {
    let project = Project::with_shell(&[]);
    project.write("compose.yaml", FILE);
    project.write(".env", "API_TOKEN=hush-token\nPLAIN_NAME=hush-plain\nMODE=visible\n");
    project.write("app.env", "URL=postgres://app:hush-url@db/shop\n");
    project.write("b.txt", "hush-file\n");
    let found = project.run("explore compose.yaml --seeds 1..1").expect(1);
    let found = found.expect_stderr(&["store the values of MODE, but only the names of API_TOKEN, PLAIN_NAME, URL"]);
    found.expect_stdout(&["exited with the code 10", "*** *** *** *** visible"]);
    project.run("run failures/compose-seed-1.star").expect(1).expect_stdout(&["exited with the code 10"]);
    project.run("logs latest").expect(0).expect_stdout(&["*** *** *** *** visible"]);
    let calls = project.run("debug failures/compose-seed-1.star app --strace").expect(0);
    assert!(calls.out.contains("***") && !calls.out.contains("hush"), "{calls:#?}");
    let search =
        |word| Command::new("grep").args(["-rq", word, "runs", "failures"]).current_dir(project.path()).status();
    assert_eq!(["visible", "hush"].map(|word| search(word).unwrap().code()), [Some(0), Some(1)]);

    project.shell("rm .env");
    project
        .run("run failures/compose-seed-1.star")
        .expect(2)
        .expect_stderr(&["the secret API_TOKEN is stored only by its name"]);
}
