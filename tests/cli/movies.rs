//! The non-interactive `rumormill movies` commands, against three embedded replicas.

use std::fs;

use serde_json::json;

use crate::support::{CommandOutput, finish, folder, rumormill, run};

fn movies(arguments: &[&str]) -> CommandOutput {
    let folder = folder();
    let mut command = rumormill(folder.path());
    // Stores announce themselves in these folders, and those of other tests must not be found.
    command.env_remove("XDG_RUNTIME_DIR").env("TMPDIR", folder.path());
    finish(command.arg("movies").args(arguments).spawn().unwrap())
}

#[test]
fn each_action_prints_its_result() {
    for (arguments, words) in [
        (&["find", "#1"][..], "(movie 1): 1987; Drama, Romance"),
        (&["--user", "7", "rate", "#1", "4.5"], "rating sent: The Clockmaker's Orchard (1987) 4.5"),
        (&["--user", "4711", "view", "#1"], "you have not rated it"),
        (&["--user", "4711", "delete", "#1"], "so nothing was deleted"),
        (&["average", "The Clockmaker's Orchard (1987)"], " ratings"),
        (&["change"], "server 3: online"),
        (&["change", "2", "overloaded"], "server 2: status changed from online to overloaded"),
    ] {
        let output = movies(arguments).expect(0);
        assert!(output.out.contains(words), "no {words:?} in {output:#?}");
    }
}

#[test]
fn results_are_available_as_json() {
    let found = movies(&["find", "the clockmaker's orchard", "--json"]).expect(0).json();
    assert_eq!(
        found,
        json!({"movie": 1, "title": "The Clockmaker's Orchard", "year": 1987, "genres": ["Drama", "Romance"]})
    );
    let rated = movies(&["--user", "7", "rate", "#1", "0.5", "--json"]).expect(0).json();
    assert_eq!((&rated["stars"], &rated["user"]), (&json!(0.5), &json!(7)));
}

#[test]
fn the_data_option_reads_and_validates_a_folder() {
    let folder = folder();
    fs::write(folder.path().join("movies.csv"), "movieId,title,genres\n5,Alien (1979),Horror\n").unwrap();
    fs::write(folder.path().join("ratings.csv"), "userId,movieId,rating,timestamp\n1,5,4,9\n2,5,3,9\n").unwrap();
    let output = run(folder.path(), ["movies", "--data", ".", "average", "Alien"]).expect(0);
    assert_eq!(output.out, "Alien (1979): 3.50 from 2 ratings\n");
    fs::write(folder.path().join("ratings.csv"), "userId,movieId,rating,timestamp\n1,5,4,9\n2,5,9,9\n").unwrap();
    let output = run(folder.path(), ["movies", "--data", ".", "average", "Alien"]).expect(2);
    output.expect_stderr(&["ratings.csv, line 3", "a rating from 0 to 5"]);

    fs::write(folder.path().join("movies.dat"), "5::Alien (1979)::Horror\n").unwrap();
    fs::write(folder.path().join("ratings.dat"), "1::5::4::9\n2::5::3::9\n").unwrap();
    let zip = ["-m", "zipfile", "-c", "ml.zip", "movies.dat", "ratings.dat"];
    assert!(std::process::Command::new("python3").args(zip).current_dir(folder.path()).status().unwrap().success());
    run(folder.path(), ["movies", "--data", "ml.zip", "average", "Alien"]).expect(0).expect_stdout(&["3.50 from 2"]);
}

#[test]
fn invalid_input_and_failed_operations_have_different_exit_codes() {
    movies(&["rate", "#1", "9", "--user", "7"]).expect(2).expect_stderr(&["0 to 5"]);
    movies(&["rate", "#1", "-1", "--user", "7"]).expect(2).expect_stderr(&["0 to 5"]);
    movies(&["view", "#1"]).expect(2).expect_stderr(&["--user"]);
    movies(&["--user", "me", "view", "#1"]).expect(2).expect_stderr(&["me"]);
    movies(&["find", " "]).expect(2).expect_stderr(&["title"]);
    movies(&["change", "9"]).expect(2).expect_stderr(&["no server 9", "1 to 3"]);
    movies(&["change", "1", "asleep"]).expect(2).expect_stderr(&["online, offline or overloaded"]);
    movies(&["--overload", "1", "find", "#1"]).expect(2).expect_stderr(&["overload: 1", "below 1"]);
    movies(&["--data", "nowhere", "find", "#1"]).expect(2).expect_stderr(&["name a folder"]);
    movies(&["--server", "localhost:80", "find", "#1"]).expect(2).expect_stderr(&["http://"]);
    movies(&["find", "no such movie"]).expect(1).expect_stderr(&["\"no such movie\" is not in the database"]);
    let long = movies(&["find", &"z".repeat(5_000)]).expect(1);
    assert!(long.err.len() < 300 && long.err.contains("…\" is not in the database"), "{long:#?}");
    movies(&["--server", "http://127.0.0.1:9", "find", "#1"]).expect(1).expect_stderr(&["is the front end up?"]);
}

#[test]
fn repeat_flag_counts_calls_that_fail_due_to_overload() {
    let arguments = ["--overload", "0.2", "--seed", "1", "--repeat", "2000", "average", "#1", "--json"];
    let report = movies(&arguments).expect(0).json();
    assert_eq!(report["calls"], 2000);
    // A call fails only if all three servers are overloaded, so expect 2,000 * 0.2^3 = 16 failures.
    assert!((3..=40).contains(&report["busy"].as_u64().unwrap()), "{report}");
}

fn data(movies: &str, ratings: &str) -> tempfile::TempDir {
    let folder = folder();
    fs::write(folder.path().join("movies.csv"), format!("movieId,title\n{movies}")).unwrap();
    fs::write(folder.path().join("ratings.csv"), format!("userId,movieId,rating\n{ratings}")).unwrap();
    folder
}

#[test]
fn find_handles_accents_and_control_characters() {
    let folder = data("1,Cafe\u{301} Bru\u{302}le\u{301}\n2,\"Misérables, Les\"\n3,Evil \x1b[2J\n", "1,99,4\n");
    let find = |title| run(folder.path(), ["movies", "--data", ".", "find", title]).expect(0);
    for (title, found) in [("Café Brûlé", "movie 1"), ("cafe brule", "movie 1"), ("Les Miserables", "movie 2")] {
        assert!(find(title).out.contains(found), "{title}");
    }
    let evil = find("evil");
    assert!(evil.out.starts_with("Evil \\u001b[2J"), "{evil:#?}");
}

#[test]
fn an_action_reads_only_the_ratings_that_it_needs() {
    let folder = data("1,Emma (1996)\n2,Emma (2020)\n3,Alien\n", "1,1,4\n2,1,3\n1,3,many\n1,99,4\n");
    let movies = |arguments: &[&str]| run(folder.path(), [&["movies", "--data", "."], arguments].concat());
    let average = movies(&["average", "emma 1996"]).expect(0).expect_stderr(&["warning: 1 rating of movies"]);
    assert_eq!(average.out, "Emma (1996): 3.50 from 2 ratings\n");
    movies(&["average", "Emma"]).expect(2).expect_stderr(&["#1  Emma (1996), 2 ratings\n"]);
    movies(&["average", "#3"]).expect(2).expect_stderr(&["ratings.csv, line 4", "a rating from 0 to 5"]);

    fs::remove_file(folder.path().join("ratings.csv")).unwrap();
    movies(&["find", "Alien"]).expect(0).expect_stdout(&["(movie 3)"]);
    movies(&["find", "Emma"]).expect(2).expect_stderr(&["#1  Emma (1996)\n"]);
    movies(&["average", "Alien"]).expect(2).expect_stderr(&["ratings.csv", "name a folder"]);
}

#[test]
fn ambiguous_title_prompts_until_a_valid_choice_is_entered() {
    let folder = data("2,Jumanji (1995)\n838,Emma (1996)\n26958,Emma (1996)\n", "1,26958,3\n");
    fs::write(folder.path().join("keys"), "veiw\naverage\nEmma (1996)\n3\n#2\n2\n").unwrap();
    let mut command = rumormill(folder.path());
    command
        .args(["movies", "--private", "--data", ".", "--user", "7"])
        .stdin(fs::File::open(folder.path().join("keys")).unwrap());
    let out = String::from_utf8(command.output().unwrap().stdout).unwrap();
    assert!(
        out.contains("2. Emma (1996), 1 rating (#26958)") && out.contains("Emma (1996): 3.00 from 1 rating"),
        "{out}"
    );
    assert!(out.contains("INVALID: \"veiw\" is not an action"), "{out}");
    assert_eq!(out.matches("expected a number from 1 to 2").count(), 2, "{out}");
}

#[test]
fn on_demand_import_returns_correct_ratings() {
    let ratings: String = (0..30_000).map(|user| format!("{user},{},{}\n", 1 + user % 10, 2 + user / 10 % 2)).collect();
    let folder = data(&(1..=10).map(|id| format!("{id},Part {id}\n")).collect::<String>(), &ratings);
    let movies = |arguments: &[&str]| run(folder.path(), [&["movies", "--data", "."], arguments].concat());
    assert_eq!(movies(&["average", "Part 3"]).expect(0).out, "Part 3: 2.50 from 3,000 ratings\n");
    assert!(movies(&["--user", "12", "rate", "#3", "5"]).expect(0).out.contains("replacing 3"));
}

#[test]
fn an_unknown_title_suggests_others() {
    for typed in ["Toy Stroy", "toystory", "Boy Story"] {
        movies(&["find", typed]).expect(1).expect_stderr(&["did you mean \"Toy Story (1995)\""]);
    }
    let hint = movies(&["find", "The Thing"]).expect(1).expect_stderr(&["sample", "--data"]).err;
    let suggested: Vec<&str> = hint.split('"').skip(3).step_by(2).collect();
    assert_eq!(suggested.len(), 3, "{hint}");
    for title in suggested {
        movies(&["average", title]).expect(0).expect_stderr(&["ratings are generated"]);
    }

    // This catalogue is longer than one reply can list.
    let catalogue: String = (2..200).map(|id| format!("{id},Part {id}\n")).collect();
    let folder = data(&format!("1,Wild Strawberries\n{catalogue}"), "1,1,4\n");
    let average = |title| run(folder.path(), ["movies", "--data", ".", "average", title]);
    for typed in ["Mild Strawberries", "Wilt Strawberies", "The Wilt Strawberies"] {
        average(typed).expect(1).expect_stderr(&["did you mean \"Wild Strawberries\"?"]);
    }
    average("Zardoz").expect(1).expect_stderr(&["try \"Part 10\""]);
    assert_eq!(average("#1").expect(0).err, "", "a user's own ratings are not called generated");
}
