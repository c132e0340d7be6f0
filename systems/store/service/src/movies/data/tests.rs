//! Tests of parsing the MovieLens layouts and their common variations.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write;

use rumormill_store_protocol::apps::Ratings;
use rumormill_store_protocol::apps::ratings::rows::imports;
use rumormill_store_protocol::apps::ratings::{Answer, Average, Query};
use rumormill_store_protocol::{Application, CallId, Changed, HlcTimestamp, SessionId};

use super::*;

fn movies(text: &str) -> Result<Vec<Movie>, String> {
    rows::movies(text.as_bytes(), MOVIES).map_err(|error| error.to_string())
}

fn ratings(text: &str) -> Result<Vec<Row>, String> {
    let mut ratings = Vec::new();
    let read = rows::ratings(text.as_bytes(), RATINGS, &mut |_| true, &mut |row| {
        ratings.push(row);
        Ok(())
    });
    read.map(|()| ratings).map_err(|error| error.to_string())
}

/// Imports the data into an empty state.
fn imported(data: &Data) -> Ratings {
    let mut state = Ratings::default();
    for (nth, update) in (1..).zip(imports(data.movies.clone(), data.ratings.clone())) {
        let stamp = HlcTimestamp { time: nth, call: CallId { session: SessionId(1), number: nth } };
        state.update(stamp, &update, &mut Changed::default());
    }
    state
}

#[test]
fn the_movielens_format_is_parsed() {
    let text = "\u{feff}movieId,title,genres\r\n\
                11,\"American President, The (1995)\",Comedy|Drama|Romance\r\n\
                171749,Death Note: Desu nôto (2006–2007),(no genres listed)\r\n\
                27008,\"A \"\"quoted\"\" one (1999) \",Horror\n\
                40697,Babylon 5,Sci-Fi";
    let movies = movies(text).unwrap();
    let shown: Vec<String> = movies.iter().map(ToString::to_string).collect();
    let expected =
        ["American President, The (1995)", "Death Note: Desu nôto (2006–2007)", "A \"quoted\" one (1999)", "Babylon 5"];
    assert_eq!(shown, expected);
    assert_eq!(movies[0].genres, ["Comedy", "Drama", "Romance"]);
    assert!(movies[1].genres.is_empty() && movies[1].year.is_none());
    let row = &ratings("timestamp,userId,movieId,rating\n964982703,1,11,4.5\n").unwrap()[0];
    assert_eq!((row.user.0, row.movie.0, row.score.hundredths(), row.time), (1, 11, 450, 964_982_703));
}

#[test]
fn errors_name_the_file_and_line() {
    let head = "movieId,title,genres\n1,One (1990),Drama\n";
    let cases = [
        (
            movies("id,title,genres\n"),
            "movies.csv, line 1: expected a column named movieId; the columns are id,title,genres",
        ),
        (movies(&format!("{head}x,Two,Drama\n")), "movies.csv, line 3: expected a movie's number, found \"x\""),
        (
            movies(&format!("{head}2,Two,\"Drama\n3,Three,x\n")),
            "movies.csv, line 3: expected a closing quote, found none",
        ),
        (movies(&format!("{head}2,,Drama\n")), "movies.csv, line 3: expected a title, found none"),
        (
            movies(&format!("{head}2,Two\n")),
            "movies.csv, line 3: expected as many fields as the header, found 2 fields: 2,Two",
        ),
        (
            movies(&format!("{head}1,Two,Drama\n")),
            "movies.csv, line 3: expected another number, found movie 1 of line 2 again",
        ),
    ];
    for (result, expected) in cases {
        assert_eq!(result.unwrap_err(), expected);
    }
    let head = "userId,movieId,rating,timestamp\n";
    let cases = [
        (format!("{head}1,1,5.5,0\n"), "ratings.csv, line 2: expected a rating from 0 to 5, found \"5.5\""),
        (
            format!("{head}1,1,5,yesterday\n"),
            "ratings.csv, line 2: expected a time in seconds since 1970, found \"yesterday\"",
        ),
        (format!("{head}-1,1,5,0\n"), "ratings.csv, line 2: expected a user's number, found \"-1\""),
        (String::new(), "ratings.csv, line 1: expected a column named userId; the columns are "),
    ];
    for (text, expected) in cases {
        assert_eq!(ratings(&text).unwrap_err(), expected);
    }
    let nowhere = Data::read(Path::new("no such folder"), &mut |_, _| {}).unwrap_err().to_string();
    assert!(nowhere.contains("movies.csv") && nowhere.contains("name a folder"), "{nowhere}");
}

#[test]
fn the_sample_covers_the_edge_cases_of_real_data() {
    let data = Data::sample().unwrap();
    let summary = data.summary();
    assert!(summary.movies >= 25 && summary.ratings >= 200 && summary.strangers == 0, "{summary:?}");
    assert!(summary.without_year >= 1 && summary.unrated >= 3, "{summary:?}");
    let titles: BTreeSet<String> = data.movies.iter().map(ToString::to_string).collect();
    assert!(titles.len() < data.movies.len(), "a title with its year repeats");
    assert_eq!(
        imported(&data).query(&Query::Counts),
        Answer::Counts(rumormill_store_protocol::apps::ratings::Counts {
            movies: summary.movies as u64,
            rated: (summary.movies - summary.unrated) as u64,
            ratings: summary.ratings as u64,
        })
    );
}

#[test]
fn reading_a_folder_reports_progress() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join(MOVIES), include_str!("../sample/movies.csv")).unwrap();
    fs::write(folder.path().join(RATINGS), include_str!("../sample/ratings.csv")).unwrap();
    let mut last = (0, 1);
    let data = Data::read(folder.path(), &mut |done, all| {
        assert!(last.0 <= done);
        last = (done, all);
    });
    assert_eq!(data.unwrap(), Data::sample().unwrap());
    assert_eq!(last.0, last.1);
}

/// The MovieLens data cannot be redistributed, so this test runs only if a copy exists next to the checkout.
#[test]
fn ml_latest_small_imports_with_exact_averages() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../../shared/data/movielens-latest-small");
    if !folder.exists() {
        return rumormill_test_kit::skip("MovieLens' ml-latest-small is not in ../shared/data/movielens-latest-small");
    }
    let data = Data::read(&folder, &mut |_, _| {}).unwrap();
    let summary = data.summary();
    assert_eq!((summary.movies, summary.ratings, summary.users), (9_742, 100_836, 610));
    assert_eq!((summary.unrated, summary.strangers, summary.without_year), (18, 0, 13));
    let state = imported_exactly(&data);
    let Answer::Movies { found, total } = state.query(&Query::Find("Toy Story (1995)".into())) else {
        panic!("not found")
    };
    assert_eq!((found[0].1.to_string().as_str(), found[0].1.count, total), ("3.92", 215, 1));
    assert!(matches!(state.query(&Query::Find("Emma (1996)".into())), Answer::Movies { total: 2, .. }));
}

/// Generated files with the irregularities of ml-latest-small: quoted and accented titles, titles without a year or
/// with a trailing space, a repeated title, unrated movies, and gaps between the ids.
#[test]
fn a_generated_data_set_imports_with_exact_averages() {
    let movie = |nth: u32| {
        let (id, year) = (nth * nth + 1, 1900 + nth % 120);
        match nth % 6 {
            _ if nth >= 298 => format!("{id},Twin (1996),Drama\r\n"),
            0 => format!("{id},\"Voyage {nth}, The ({year})\",Adventure|Sci-Fi\r\n"),
            1 => format!("{id},\"The \"\"{nth}\"\" Affair ({year})\",Crime\r\n"),
            2 => format!("{id},Summer {nth} (Été {nth}) ({year}),Drama|Romance\r\n"),
            3 => format!("{id},Harbor {nth} ({year}) ,Comedy\r\n"),
            4 => format!("{id},Untitled {nth},(no genres listed)\r\n"),
            _ => format!("{id},{nth} Bridges ({year}),Film-Noir\r\n"),
        }
    };
    let rating = |(user, nth): (u32, u32)| {
        format!(
            "{user},{},{:.1},{}\r\n",
            nth * nth + 1,
            f64::from((user + nth) % 10 + 1) / 2.0,
            900_000_000 + user * nth
        )
    };
    let pairs = (1..=20).flat_map(|user| (0..290).map(move |nth| (user, nth)));
    let (catalogue, rows): (String, String) = ((0..300).map(movie).collect(), pairs.map(rating).collect());
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join(MOVIES), format!("movieId,title,genres\r\n{catalogue}")).unwrap();
    fs::write(folder.path().join(RATINGS), format!("userId,movieId,rating,timestamp\r\n{rows}")).unwrap();
    let data = Data::read(folder.path(), &mut |_, _| {}).unwrap();
    let summary = data.summary();
    assert_eq!((summary.movies, summary.ratings, summary.users), (300, 5_800, 20));
    assert_eq!((summary.unrated, summary.strangers, summary.without_year), (10, 0, 49));
    let state = imported_exactly(&data);
    // Each rated movie has each score from 0.5 to 5 twice.
    assert_eq!(state.query(&Query::Average(MovieId(50))), Answer::Average(Average { sum: 20 * 275, count: 20 }));
    assert!(matches!(state.query(&Query::Find("Twin (1996)".into())), Answer::Movies { total: 2, .. }));
}

/// Imports the data, and checks each movie's average and its lookup by title.
fn imported_exactly(data: &Data) -> Ratings {
    let state = imported(data);
    let mut sums: BTreeMap<MovieId, Average> = BTreeMap::new();
    for row in &data.ratings {
        let sum = sums.entry(row.movie).or_default();
        *sum = Average { sum: sum.sum + u64::from(row.score.hundredths()), count: sum.count + 1 };
    }
    for movie in &data.movies {
        let expected = sums.get(&movie.id).copied().unwrap_or_default();
        assert_eq!(state.query(&Query::Average(movie.id)), Answer::Average(expected));
        let Answer::Movies { found, .. } = state.query(&Query::Find(movie.to_string())) else { panic!("{movie}") };
        assert!(found.iter().any(|(found, _)| found == movie), "{movie} is found by its title");
    }
    state
}

#[test]
fn all_layouts_parse_identically_from_folders_and_archives() {
    let flags = "0|0|0|0|0|1|0|0|1|0|0|0|0|0|0|0|0|0|0";
    let item = [b"7|Caf\xe9, The (2001)|01-Jan-2001||http://example.org/7|", flags.as_bytes()].concat();
    let catalogue = "movieId,title,genres\n7,\"Café, The (2001)\",Comedy|Drama\n".as_bytes();
    let layouts: [[(&str, &[u8]); 2]; 5] = [
        [(MOVIES, catalogue), (RATINGS, b"userId,movieId,rating,timestamp\n3,7,4.5,86400\n")],
        [("movies.dat", b"7::Caf\xe9, The (2001)::Comedy|Drama\n"), ("ratings.dat", b"3::7::4.5::86400\n")],
        [("u.item", &item), ("u.data", b"3\t7\t4.5\t86400\n")],
        [("movie.csv", catalogue), ("rating.csv", b"userId,movieId,rating,timestamp\n3,7,4.5,1970-01-02 00:00:00\n")],
        [
            ("Movies.csv", b"My movies;;\n\nTitle;Movie ID;Genres\nCaf\xe9, The (2001);7;Comedy|Drama\n"),
            (RATINGS, b"user_id;movie_id;rating;timestamp;\r\n3.0;7;4,5;86400;\r\n"),
        ],
    ];
    let movie = Movie {
        id: MovieId(7),
        title: "Café, The".into(),
        year: Some(2001),
        genres: vec!["Comedy".into(), "Drama".into()],
    };
    let row = Row { user: UserId(3), movie: movie.id, score: "4.5".parse().unwrap(), time: 86_400 };
    let expected = Data { movies: vec![movie], ratings: vec![row] };
    for files in layouts {
        let folder = tempfile::tempdir().unwrap();
        let (inner, archive) = (folder.path().join("ml"), folder.path().join("ml.zip"));
        fs::create_dir(&inner).unwrap();
        let mut zip = zip::ZipWriter::new(fs::File::create(&archive).unwrap());
        for (name, bytes) in files {
            fs::write(inner.join(name), bytes).unwrap();
            zip.start_file(format!("ml/{name}"), zip::write::SimpleFileOptions::default()).unwrap();
            zip.write_all(bytes).unwrap();
        }
        zip.finish().unwrap();
        for path in [folder.path(), &inner, &archive] {
            assert_eq!(Data::read(path, &mut |_, _| {}).unwrap(), expected, "{}", files[0].0);
        }
    }
    assert_eq!(ratings("userId,movieId,rating\n3,7,4.5\n").unwrap(), [Row { time: 0, ..row }]);
}

#[test]
fn spooled_ratings_can_be_read_by_movie() {
    let folder = tempfile::tempdir().unwrap();
    let lines: String = (0..9_000).map(|user| format!("{user},{},4\n", [1, 257, 2][user % 3])).collect();
    fs::write(folder.path().join(MOVIES), "movieId,title\n1,One\n2,Two\n").unwrap();
    fs::write(folder.path().join(RATINGS), format!("userId,movieId,rating\n{lines}")).unwrap();
    let spool = Spool::read(Some(folder.path()), Need::All, &mut |_, _| {}).unwrap();
    let users = |movie| spool.ratings(movie).flat_map(Result::unwrap).map(|row| row.user.0).collect::<Vec<_>>();
    assert_eq!(users(Some(MovieId(1))), (0..9_000).step_by(3).collect::<Vec<_>>());
    assert_eq!((spool.count, spool.unknown, users(None).len()), (9_000, 3_000, 9_000));
}
