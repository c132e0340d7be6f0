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

#[test]
fn encoding_line_ending_and_separator_are_detected() {
    let plain = "id,name\n1,Café\n2,x\n";
    let utf16 = |text: &str, bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect::<Vec<u8>>();
    let mut files = vec![
        b"id,name\n1,Caf\xe9\n2,x".to_vec(),
        utf16(plain, u16::to_le_bytes),
        utf16(&format!("\u{feff}{plain}"), u16::to_le_bytes),
        utf16(&format!("\u{feff}{plain}"), u16::to_be_bytes),
    ];
    files.extend([";", "\t", "::", "|", " ", "   ", ", ", " ; "].map(|to| plain.replace(',', to).into_bytes()));
    files.extend(["\r\n", "\r", "\n\n", "\n,\n"].map(|to| plain.replace('\n', to).into_bytes()));
    let licence = "# \"a; b\n".repeat(50);
    files.extend(["\u{feff}", "sep=,\n", "```csv\n", &licence].map(|start| format!("{start}{plain}").into_bytes()));
    for file in files {
        assert_eq!(rows(&file).unwrap(), [["id", "name"], ["1", "Café"], ["2", "x"]], "{file:?}");
    }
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
}

#[test]
fn malformed_input_is_rejected_with_its_line_number() {
    for text in ["a,b\n1,\"x\n2,y\n", "a,b\r\n1,\"x\r\n2,\"y, The\"\r\n"] {
        assert_eq!(rows(text.as_bytes()).unwrap_err(), "line 2: expected a closing quote, found none");
    }
    assert!(rows(&vec![b'x'; ROW_BYTES_MAX + 1]).unwrap_err().contains("at most 1 MiB"));
    assert!(rows(b"PK\x03\x04rest").unwrap_err().contains("save it as CSV"));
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
