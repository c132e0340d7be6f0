//! Exports events as CSV (RFC 4180).

use std::io::{self, Write};

use super::escape::{self, write_number};
use crate::scan::Scan;

pub(super) fn write(scan: &mut Scan, out: &mut impl Write) -> io::Result<()> {
    out.write_all(b"id,time_ns,peer,community,kind,other,cause,name,value,goal,bytes,text\r\n")?;
    while let Some(event) = scan.next() {
        write_numbers(out, [event.id.0, event.time.as_nanos(), event.peer.0].map(Some))?;
        write_text(out, &escape::csv(event.community), b",")?;
        write_text(out, event.kind.name(), b",")?;
        write_numbers(out, [event.other.map(|other| other.0), event.cause.map(|cause| cause.0)])?;
        write_text(out, &escape::csv(event.name), b",")?;
        write_numbers(out, [event.value, event.goal, event.bytes].map(Some))?;
        write_text(out, &escape::csv(event.text), b"\r\n")?;
    }
    Ok(())
}

/// Writes a cell for each number, with a comma after it. That of `None` is empty.
fn write_numbers<const N: usize>(out: &mut impl Write, numbers: [Option<u64>; N]) -> io::Result<()> {
    for number in numbers {
        if let Some(number) = number {
            write_number(out, number)?;
        }
        out.write_all(b",")?;
    }
    Ok(())
}

fn write_text(out: &mut impl Write, text: &str, end: &[u8]) -> io::Result<()> {
    out.write_all(text.as_bytes())?;
    out.write_all(end)
}
