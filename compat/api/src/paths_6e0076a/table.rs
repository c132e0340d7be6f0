//! Additions to the public API of `rumormill_table` in release 6e0076a.

mod root {
    use rumormill_table::{Error, Notation, NumberError, ROW_BYTES_MAX, Row, Table, read_text};

    use std::{fmt::Debug, io::Read};

    fn items() {
        methods! {
            Notation { learn(&mut Notation, &str); number(Notation, &str) -> Result<f64, NumberError> }
            Row { cell(&Row, usize) -> &str }
            Table<'_> { notation(&Table<'_>) -> Notation; next_row(&mut Table<'_>) -> Result<Option<&Row>, Error> }
        }
        implements! {
            Notation: Copy + Debug + Default + Send + Sync; NumberError: Copy + Debug + Eq + Send + Sync;
            Error: From<std::io::Error> + Send + Sync + std::error::Error; Row: Clone + Debug + Default + Send + Sync;
        }
        enums! {
            NumberError { Invalid, Ambiguous }
            Error { Io(std::io::Error), Line { line: u64, expected: &'static str, found: &'static str } }
        }
        constants! { ROW_BYTES_MAX: usize; }
        fields! { Row { line: u64, is_comment: bool } }
        let _: &dyn DoubleEndedIterator<Item = &str> = &Row::cells(crate::value::<&Row>());
    }

    fn generic_1<A1: Read>() {
        functions! { read_text(A1) -> std::io::Result<String>; }
    }

    fn generic_2<'a, A1: Read + 'a>() {
        methods! { Table<'a> { open(A1) -> Result<Table<'a>, Error> } }
    }
}
