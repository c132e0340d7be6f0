//! Tests of expressions: semantics, rejected input, and bounded cost.

use super::{COUNT_MAX, Expression, fuzz_expression};
use proptest::prelude::*;

fn values(source: &str, peers: u32) -> Result<Vec<u64>, String> {
    let variables = ["peerid".to_string(), "peers".to_string()];
    let mut expression = Expression::parse(source, &variables).map_err(|problem| problem.to_string())?;
    expression.bind("peers", f64::from(peers), true);
    expression.values(peers).map(|values| values.to_vec()).map_err(|problem| problem.to_string())
}

fn error_of(source: &str) -> String {
    values(source, 10).unwrap_err()
}

#[test]
fn expressions_evaluate_per_peer() {
    let same: [(&str, &[u64]); 17] = [
        ("100 if peerid == 1 else 0", &[100, 0, 0, 0]),
        ("1", &[1, 1, 1, 1]),
        ("peerid", &[1, 2, 3, 4]),
        ("peerid % 3 * 10", &[10, 20, 0, 10]),
        ("7 // 2 + -7 // 2 + 10", &[9, 9, 9, 9]),
        ("-7 % 3 + 7 % -3 + 5", &[5, 5, 5, 5]),
        ("peerid in [2, 4]", &[0, 1, 0, 1]),
        ("3 if peerid not in range(2, 4) else 1", &[3, 1, 1, 3]),
        ("[5, 6][peerid % 2] if not peerid > 2 else min(peerid, 3)", &[6, 5, 3, 3]),
        ("int(peerid / 2)", &[0, 1, 1, 2]),
        ("1 << peerid", &[2, 4, 8, 16]),
        ("max([1, peerid]) - 1", &[0, 1, 2, 3]),
        ("max(range(-9000000000000000000, 9000000000000000000, 6000000000000000000)) % 7", &[3; 4]),
        ("sum(range(peerid + 1)) + len(range(3))", &[4, 6, 9, 13]),
        ("1 if peerid == 1 else 2 if peerid == 2 else 3", &[1, 2, 3, 3]),
        ("1 if peerid == 1 or peerid == peers else 0 # both ends", &[1, 0, 0, 1]),
        ("abs(2 - peerid) | (8 & 12) ^ 1", &[9, 9, 9, 11]),
    ];
    for (source, expected) in same {
        assert_eq!(values(source, 4).as_deref(), Ok(expected), "{source}");
    }
}

#[test]
fn python_spellings_give_the_values_of_python() {
    let same = [
        ("2**peerid", [2, 4, 8, 16]),
        ("-2**2 + 2**3**2 + pow(peerid, 2)", [509, 512, 517, 524]),
        ("16 * 2**-peerid", [8, 4, 2, 1]),
        ("1_000 if 1 < peerid <= 3 else 0", [0, 1000, 1000, 0]),
        ("(1 < peerid) < 1", [1, 0, 0, 0]),
        ("round(peerid + .5)", [2, 2, 4, 4]),
        ("import math; math.ceil(math.sqrt(peerid)) + math.floor(math.log2(peerid))", [1, 3, 3, 4]),
    ];
    for (source, expected) in same {
        assert_eq!(values(source, 4), Ok(expected.into()), "{source}");
    }
}

#[test]
fn random_draws_cover_their_range_and_follow_the_seed() {
    let drawn = |source: &str| values(source, 200).unwrap();
    for source in [
        "random.randint(1,3)",
        "__import__('random').randrange(1, 4)",
        "from random import choice; choice([1, 2, 3])",
        "int(random.uniform(1, 4))",
        "1 + (random.random() < 0.5) + (random.random() < 0.5)",
    ] {
        assert_eq!(std::collections::BTreeSet::from_iter(drawn(source)), [1, 2, 3].into(), "{source}");
        assert_eq!(drawn(source), drawn(&format!("random.seed(1); {source}")));
        assert_ne!(drawn(source), drawn(&format!("random.seed(2); {source}")));
    }
}

#[test]
fn errors_have_a_location_and_an_example() {
    let example = "(for example: 100 if peerid == 1 else 0)";
    let after = format!("line 1, column 14: expected an expression after \"==\" {example}");
    assert_eq!(error_of("100 if peerid== else 0"), after);
    assert_eq!(error_of("100 if peerid=="), after);
    assert_eq!(error_of(""), format!("line 1, column 1: expected an expression {example}"));
    assert_eq!(error_of("1 if peerid == 1"), format!("line 1, column 3: \"if\" needs an \"else\" {example}"));
    assert_eq!(error_of("peerid = 1"), "line 1, column 8: unexpected \"=\" (to compare, write ==)");
    assert_eq!(error_of("(1 + 2"), "line 1, column 1: \"(\" is never closed");
    assert_eq!(error_of("peer + 1"), "line 1, column 1: unknown variable \"peer\" (available: peerid, peers)");
    assert_eq!(error_of("1 +\n * 2"), format!("line 1, column 3: expected an expression after \"+\" {example}"));
    assert_eq!(error_of("peerid - 2"), "line 1, column 1: the value is -1, less than 0 (for peerid 1)");
    assert_eq!(error_of("8 // (peerid - 3)"), "line 1, column 1: the value is -4, less than 0 (for peerid 1)");
    assert_eq!(
        error_of("peerid / 2"),
        "line 1, column 1: the value is 0.5, not a whole number; use // or int() (for peerid 1)"
    );
    assert_eq!(error_of("\u{e4} + 1"), "line 1, column 1: unexpected character \"\u{e4}\"");
    assert!(error_of("1 < peerid in [3]").contains("cannot be chained"));
    assert!(error_of("open(\"/etc/passwd\")").contains("strings are not allowed"));
    assert!(error_of("random.randint(5, 1)").contains("nothing to choose from"));
    assert!(error_of("random.gauss(5, 1)").contains("random.randint"));
    assert!(error_of("import os; 1").contains("import random"));
    assert!(error_of("int(math.sqrt(-1))").contains("undefined"));
    assert!(error_of("open(1)").contains("unknown function \"open\""));
    assert!(error_of("[x for x in range(9)]").contains("no loops"));
}

#[test]
fn oversized_and_invalid_computations_are_rejected() {
    let bombs = [
        "\"a\" * 10 ** 9",
        "10 ** 10 ** 9",
        "len(range(10000000000000)) * 10000000000000",
        "1 << 1000000000",
        "[0] * 1000000000",
        "9999999999999999999999",
        "range(1000000000000)",
        "sum(range(10000000000000000))",
        "0 if 1 / 0 else 1",
        "5 % 0",
        "[1][5]",
        "1e308 * 1e308",
        "int(1e300)",
    ];
    for bomb in bombs {
        assert!(values(bomb, 3).is_err(), "{bomb}: {:?}", values(bomb, 3));
    }
    assert!(error_of(&"(".repeat(500)).contains("levels"));
    assert!(error_of(&"-".repeat(900)).contains("levels"));
    assert!(error_of(&"not ".repeat(200)).contains("levels"));
    assert!(error_of(&"1+".repeat(1000)).contains("longer than"));
    assert_eq!(values(&format!("1{}", "+1".repeat(499)), 1), Ok(vec![500]));
    assert_eq!(values("1000000000", 1), Ok(vec![COUNT_MAX]));
    assert!(error_of("1000000001").contains("more than"));
}

#[test]
fn evaluation_scales_to_a_million_peers() {
    let values = values("100 if peerid % 7 == 1 and peerid < peers // 2 else peerid % 10", 1_000_000).unwrap();
    assert_eq!(values.len(), 1_000_000);
    assert_eq!([values[0], values[1], values[999_998]], [100, 2, 9]);
}

proptest! {
    #[test]
    fn evaluator_never_panics_on_arbitrary_text(text in "[0-9a-z+*/%<>=!()\\[\\],. \n\"#-]{0,80}") {
        fuzz_expression(text.as_bytes());
    }

    #[test]
    fn evaluator_never_panics_on_arbitrary_tokens(words in proptest::collection::vec(
        prop::sample::select(vec!["peerid", "peers", "1", "0", "9223372036854775807", "2.5", "if", "else", "and", "or",
            "not", "in", "(", ")", "[", "]", ",", "+", "-", "*", "/", "//", "%", "<<", ">>", "==", "<", "~", "&", "|",
            "^", "range(", "min(", "max(", "sum(", "len(", "abs(", "int(", "float(", "True", "**", ";", "round(",
            "random.randint(", "random.choice(", "random.randrange(", "math.log("]), 0..30)) {
        fuzz_expression(words.join(" ").as_bytes());
    }

    #[test]
    fn division_rounds_as_in_starlark(left in -50_i64..50, right in -9_i64..9) {
        prop_assume!(right != 0);
        let source = format!("({left}) // ({right}) + 100");
        let floor = (left as f64 / right as f64).floor() as i64;
        prop_assert_eq!(values(&source, 1).unwrap(), [(floor + 100) as u64]);
        let source = format!("({left}) % ({right}) + 100");
        prop_assert_eq!(values(&source, 1).unwrap(), [(left - right * floor + 100) as u64]);
    }
}
