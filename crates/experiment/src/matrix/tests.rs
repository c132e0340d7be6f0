//! Tests of parsing latency files in common formats.

use proptest::prelude::*;

use super::*;

const PLAIN: &str = "0,12.5,80\n12.5,0,75.2\n80,75.2,0\n";
const TIMES: [u32; 9] = [0, 12_500, 80_000, 12_500, 0, 75_200, 80_000, 75_200, 0];

fn parsed(text: &str, unit: Option<Unit>) -> (Vec<u32>, Vec<String>, Vec<String>) {
    match read(text.as_bytes(), unit).unwrap_or_else(|error| panic!("{error}\n{text}")) {
        (Latency::Matrix(matrix), warnings) => (matrix.round_trip_us.clone(), Vec::new(), warnings),
        (Latency::Sites { names, matrix }, warnings) => (matrix.round_trip_us.clone(), names.to_vec(), warnings),
        other => panic!("{other:?}"),
    }
}

#[test]
fn the_header_of_an_edge_list_names_its_columns() {
    for text in [
        "Time,To,From\n12.5,b,a\n80,c,a\n75.2,c,b\nSource: ping,,\n",
        "Pings\nfrom,to,time,remark\na,b,12.5,checked\na,c,80,\nb,c,75.2,slow link\nSource: ping\n",
    ] {
        let (times, names, _) = parsed(text, None);
        assert_eq!((&times[..], names.join("")), (&TIMES[..], "abc".into()), "{text}");
    }
    assert_eq!(parsed("time,from,to\n12.5,1,2\n80,1,3\n75.2,2,3\n", None).0, TIMES);
    assert_eq!(parsed(&format!("time from row to column\n{}", PLAIN.replace(',', " ")), None).0, TIMES);
    let error = read("from,to,time\na,b,about 12\nb,a,12\n".as_bytes(), None).unwrap_err();
    assert!(error.contains("line 2: \"about 12\" is not a round-trip time"), "{error}");
}

#[test]
fn common_file_layouts_parse_to_the_same_matrix() {
    for text in [
        PLAIN,
        &format!("\u{feff}{PLAIN}"),
        &format!("Round trips\nmeasured in 2024,,\n\n{PLAIN}\nSource: ping\n"),
        &PLAIN.replace(',', ";").replace('.', ","),
        &PLAIN.replace(',', "  "),
        &PLAIN.replace('\n', ",\r\n"),
        ",12.5,80\n12.5,,75.2\n80,75.2,\n",
        "0,12.5,NaN\n-1,0,75.2\n80,n/a,0\n",
        "0\n12.5,0\n80,75.2,0\n",
        "0 ms,12500us,0.08s\n12.5 ms,0,75.2 ms\n80,75.2,0\n",
        "0,1,2,3\n1,0,12.5,80\n2,12.5,0,75.2\n3,80,75.2,0\n",
        ",0,1,2\n0,0,12.5,80\n1,12.5,0,75.2\n2,80,75.2,0\n",
        "id,17,4,9\n17,0,12.5,80\n4,12.5,0,75.2\n9,80,75.2,0\n",
        &format!("0,1,2\n{PLAIN}"),
        "1,0,12.5,80\n2,12.5,0,75.2\n3,80,75.2,0\n",
        "1,2,12.5\n1,3,80\n2,3,75.2\n",
        "from,to,rtt\n30,10,80\n10,20,12.5\n20,10,12.5\n10,10,0\n20,30,75.2\n",
    ] {
        assert_eq!(parsed(text, None), (TIMES.to_vec(), vec![], vec![]), "{text}");
    }
    assert_eq!(parsed("0 12500 80000\n12500 0 75200\n80000 75200 0", Unit::named("us")).0, TIMES);
    assert_eq!(parsed("0,.0125,.08\n.0125,0,.0752\n.08,.0752,0", Unit::named("s")).0, TIMES);
}

#[test]
fn site_names_are_preserved() {
    for text in [
        ",Paris,London,New York\nParis,0,12.5,80\nLondon,12.5,0,75.2\nNew York,80,75.2,0\n",
        "City;New York;Paris;London\nParis;80;0;12,5\nLondon;75,2;12,5;0\nNew York;0;80;75,2\n",
        &format!("Paris,London,New York\n{PLAIN}"),
        "Paris,0,12.5,80\nLondon,12.5,0,75.2\nNew York,80,75.2,0\n",
        "Paris,London,New York,City,Note\n0,12.5,80,Paris,ok\n12.5,0,75.2,London,ok\n80,75.2,0,New York,ok\n",
        "Paris,London,12.5\nParis,New York,80\nLondon,New York,75.2\n",
        "| |Paris|London|New York|\n|-|-|-|-|\n|Paris|0|12.5|80|\n|London|12.5|0|75.2|\n|New York|80|75.2|0|\n",
    ] {
        let (times, names, _) = parsed(text, None);
        assert_eq!((&times[..], names.join("/").as_str()), (&TIMES[..], "Paris/London/New York"), "{text}");
    }
}

#[test]
fn consecutive_integer_latencies_are_not_mistaken_for_labels() {
    assert_eq!(parsed("0,1,2\n1,0,1\n2,1,0\n", None).0, [0, 1, 2, 1, 0, 1, 2, 1, 0].map(|ms| ms * 1_000));
}

#[test]
fn three_column_matrix_is_not_mistaken_for_edge_list() {
    assert_eq!(parsed("0,10,20\n11,0,30\n10,11,0\n", None).0, [0, 10, 20, 11, 0, 30, 10, 11, 0].map(|ms| ms * 1_000));
}

#[test]
fn a_site_named_na_is_not_a_missing_value() {
    for text in [",NA,EU\nNA,0,80\nEU,80,0\n", "NA,EU,80\nEU,NA,80\n"] {
        let (times, names, _) = parsed(text, None);
        assert_eq!((times, names), (vec![0, 80_000, 80_000, 0], vec!["NA".into(), "EU".into()]), "{text}");
    }
    assert_eq!(parsed("a,b\nNA,80\n80,NA\n", None).0, [0, 80_000, 80_000, 0]);
}

#[test]
fn suspicious_values_produce_warnings() {
    assert!(parsed("0,210000\n210000,0\n", None).2[0].contains("unit = \"us\""));
    assert!(parsed("0,0.21\n0.21,0\n", None).2[0].contains("unit = \"s\""));
    assert!(parsed("0,0.21\n0.21,0\n", Unit::named("ms")).2.is_empty());
    assert!(parsed("0,12,0\n12,0,75\n0,75,0\n", None).2[0].contains("between site 1 and site 3 is 0"));
}

#[test]
fn malformed_matrices_produce_specific_errors() {
    for (text, cause) in [
        ("", "no numbers"),
        ("0,12,80\n12,0\n80,75,0\n", "line 2 has 2 times, but there are 3 rows"),
        ("0,12,80,9\n12,0,75,9\n80,75,0,9\n", "line 1 has 4 times"),
        ("0,1x\n1,0\n", "line 1: \"1x\" is not"),
        ("#REF!,1\n1,0\n", "line 1: \"#REF!\" is not"),
        ("0,NaN\nNaN,0\n", "between site 1 and site 2"),
        ("0\t1,234\n1,234\t0\n", "line 1: \"1,234\" may have"),
        ("a,b,1\nb,c,1\na,c,1\na,b,2\n", "line 4: this pair"),
        ("0,1e9\n1e9,0\n", "more than an hour"),
        (&"1\n".repeat(3_000), "more than 2000 sites"),
    ] {
        let error = read(text.as_bytes(), None).unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
}

proptest! {
    #[test]
    fn matrix_round_trips_through_csv(times in prop::collection::vec(10_000_u32..4_000_000, 16), is_named: bool) {
        let names: Vec<String> = ["a, \"b\"", "#c", "d;e", "f g"].map(String::from).into_iter().filter(|_| is_named).collect();
        let text = write(&Matrix { sites: 4, round_trip_us: times.clone() }, &names);
        prop_assert_eq!(parsed(&text, None), (times, names, vec![]));
    }

    #[test]
    fn matrix_parser_never_panics_on_arbitrary_text(text in "([0-3]|a|,|,|,|;|\"|-| |\n|\n){0,40}") {
        let _ = read(text.as_bytes(), None);
    }
}
