//! Tests of encodings, separators, quoting and numbers.

use super::*;

fn rows(bytes: &[u8]) -> Result<Vec<Vec<String>>, String> {
    let (mut table, mut rows) = (Table::open(bytes).map_err(|error| error.to_string())?, Vec::new());
    while let Some(row) = table.next_row().map_err(|error| error.to_string())? {
        if !row.is_comment {
            rows.push(row.cells().map(String::from).collect());
        }
    }
    Ok(rows)
}

fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(bytes).collect()
}

#[test]
fn a_quoted_cell_may_hold_its_separator() {
    for separator in [",", ";", "\t", "|"] {
        let text = "id_genres\n1_\"Comedy_Romance\"\n2_Drama\n".replace('_', separator);
        assert_eq!(rows(text.as_bytes()).unwrap()[1], ["1".to_string(), format!("Comedy{separator}Romance")]);
    }
}

#[test]
fn encoding_line_ending_and_separator_are_detected() {
    let plain = "id,name\n1,Café\n2,x\n";
    let mut files = vec![
        b"id,name\n1,Caf\xe9\n2,x".to_vec(),
        utf16(&format!("\u{feff}{plain}"), u16::to_le_bytes),
        utf16(&format!("\u{feff}{plain}"), u16::to_be_bytes),
    ];
    files.extend([";", "\t", "::", "|", " ", "   ", " \t ", ", ", " ; "].map(|to| plain.replace(',', to).into_bytes()));
    files.extend(["\r\n", "\r", "\n\n", "\n,\n"].map(|to| plain.replace('\n', to).into_bytes()));
    let licence = "# \"a; b\n".repeat(50);
    files.extend(["\u{feff}", "sep=,\n", "```csv\n", &licence].map(|start| format!("{start}{plain}").into_bytes()));
    for file in files {
        assert_eq!(rows(&file).unwrap(), [["id", "name"], ["1", "Café"], ["2", "x"]], "{file:?}");
    }
}

#[test]
fn a_table_has_one_encoding() {
    // The bytes of `Ã©` in Windows-1252 are those of `é` in UTF-8, so either line could be the wrong one.
    let error = "expected UTF-8, as in other lines, found another encoding; save the whole file as UTF-8";
    assert_eq!(rows(b"1,Caf\xc3\xa9\n2,Caf\xe9\n").unwrap_err(), format!("line 2: {error}"));
    assert_eq!(rows(b"1,Caf\xe9\n2,Caf\xc3\xa9\n").unwrap_err(), format!("line 1: {error}"));
    assert_eq!(rows(b"1,\x80 \x96 \xe9\n").unwrap(), [["1", "€ – é"]]);
    for unmarked in [utf16("a,b\n", u16::to_le_bytes), utf16("a,b\n", u16::to_be_bytes)] {
        assert!(rows(&unmarked).unwrap_err().contains("UTF-16 without a byte-order mark"));
    }
}

#[test]
fn a_character_across_the_end_of_the_head_is_kept() {
    let text = format!("{}2,xé\n", "1,x\n".repeat(HEAD_BYTES / 4 - 1));
    assert_eq!(rows(text.as_bytes()).unwrap().last().unwrap(), &["2", "xé"]);
}

#[test]
fn other_text_is_utf8_or_has_a_byte_order_mark() {
    let marked = "\u{feff}a\r\né\r";
    for bytes in ["a\r\né\r".into(), marked.into(), utf16(marked, u16::to_le_bytes), utf16(marked, u16::to_be_bytes)] {
        assert_eq!(decode(&bytes).unwrap(), "a\r\né\r");
        assert_eq!(read_text(&bytes[..]).unwrap(), "a\né\n");
    }
    assert_eq!(decode(b"a\nCaf\xe9").unwrap_err().to_string(), "line 2 is not UTF-8 text; save the file as UTF-8");
    assert_eq!(decode(&utf16("a\n", u16::to_le_bytes)).unwrap_err().line, 1);
}

#[test]
fn rows_know_their_first_line() {
    for end in ["\n", "\r\n", "\r"] {
        let text = "a,b\n\n\"c\nd\",e\nf,g".replace('\n', end);
        let mut table = Table::open(text.as_bytes()).unwrap();
        for line in [1, 3, 5] {
            assert_eq!(table.next_row().unwrap().unwrap().line, line, "{text:?}");
        }
    }
}

#[test]
fn a_row_of_missing_values_is_not_a_rule() {
    assert_eq!(rows(b"-\t80\n-\t-\n").unwrap(), [["-", "80"], ["-", "-"]]);
}

#[test]
fn a_declared_separator_wins() {
    assert_eq!(rows(b"a;b,c\n").unwrap(), [["a", "b,c"]]);
    assert_eq!(rows(b"sep=,\r\na;b,c\r\n").unwrap(), [["a;b", "c"]]);
}

#[test]
fn decimal_commas_do_not_separate_cells() {
    for text in ["0,0;12,5\n1,5;0,0", "0,0\t12,5\n1,5\t0,0", "0,0 12,5\n1,5 0,0", "\"0,0\",\"12,5\"\n\"1,5\",\"0,0\""] {
        assert_eq!(rows(text.as_bytes()).unwrap(), [["0,0", "12,5"], ["1,5", "0,0"]], "{text}");
    }
}

#[test]
fn quoted_cells_may_contain_separators_quotes_and_line_breaks() {
    let text = b"\"a,\"\"b\"\"\",\"c\r\nd\"\n\"So\" it is,5\" disk\n";
    assert_eq!(rows(text).unwrap(), [["a,\"b\"", "c\nd"], ["\"So\" it is", "5\" disk"]]);
    assert_eq!(rows(b"1, \"a, b\" ,c").unwrap(), [["1", "a, b", "c"]]);
    assert_eq!(rows(b"  1   \"a b\" c  ").unwrap(), [["1", "a b", "c"]]);
}

#[test]
fn a_row_has_the_same_cells_with_and_without_quotes() {
    for line in ["1,x,", " 1 , x\u{a0},\t", "\u{feff}1,x,"] {
        let text = format!("a,b,c\n{line}\n{}\n", line.replace("1", "\"1\""));
        assert_eq!(rows(text.as_bytes()).unwrap()[1..], [["1", "x", ""], ["1", "x", ""]], "{line:?}");
    }
}

#[test]
fn malformed_input_is_rejected_with_its_line_number() {
    for text in ["a,b\n1,\"x\n2,y\n", "a,b\r\n1,\"x\r\n2,\"y, The\"\r\n"] {
        assert_eq!(rows(text.as_bytes()).unwrap_err(), "line 2: expected a closing quote, found none");
    }
    assert!(rows(&vec![b'x'; ROW_BYTES_MAX + 1]).unwrap_err().contains("at most 1 MiB"));
    assert!(rows(b"PK\x03\x04\x14\0rest").unwrap_err().contains("save it as CSV"));
}

#[test]
fn the_decimal_mark_is_learned_from_other_cells() {
    let number = |cell: &str, other: &str| {
        let mut notation = Notation::default();
        notation.learn(other);
        notation.number(cell)
    };
    let clear =
        [("4,5", 4.5), ("1,234.5", 1234.5), ("1.234,5", 1234.5), ("1 234", 1234.0), ("−2", -2.0), ("0,125", 0.125)];
    for (cell, expected) in clear {
        assert_eq!(number(cell, ""), Ok(expected), "{cell}");
    }
    assert_eq!([number("1,234", "0.5"), number("1,234", "0,5")], [Ok(1234.0), Ok(1.234)]);
    assert_eq!([number("1.234", ""), number("1.234", "0,5")], [Ok(1.234), Ok(1234.0)]);
    assert_eq!((number("1,234", ""), Notation::new(true).number("1,234")), (Err(NumberError::Ambiguous), Ok(1.234)));
    for cell in ["", ".", "NaN", "1e999", "1,2,3", "12 34", "x"] {
        assert_eq!(number(cell, ""), Err(NumberError::Invalid), "{cell}");
    }
}
