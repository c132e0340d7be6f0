//! Reads measured round-trip times: a square or triangular matrix, or a list of `from, to, time`.

mod cells;
mod layout;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use rumormill_core::plan::{Latency, Matrix};

pub(crate) use cells::Unit;
use layout::Grid;

const SITES_MAX: usize = 2_000;

/// Returns the latency that a file describes, and warnings about values that look wrong.
pub(crate) fn read(bytes: &[u8], unit: Option<Unit>) -> Result<(Latency, Vec<String>), String> {
    let Grid { sites, names, times } = layout::grid(cells::read(bytes)?)?;
    let name = |site: usize| names.get(site).cloned().unwrap_or_else(|| format!("site {}", site + 1));
    let (mut round_trip_us, mut between_sites, mut zeros) = (Vec::new(), Vec::new(), Vec::new());
    for (from, to) in (0..sites).flat_map(|from| (0..sites).map(move |to| (from, to))) {
        let pair = || format!("{} and {}", name(from), name(to));
        let ms = match times[from * sites + to].or(times[to * sites + from]) {
            Some(time) => time.ms(unit.unwrap_or(Unit::Milliseconds)),
            None if from == to => 0.0,
            None => return Err(format!("there is no round-trip time between {}; add one, or remove a site", pair())),
        };
        if ms > 3_600_000.0 {
            return Err(format!("the round trip between {} takes more than an hour; check `unit`", pair()));
        }
        round_trip_us.push((ms * 1_000.0) as u32);
        if from != to {
            between_sites.push(ms);
            if ms == 0.0 && zeros.is_empty() {
                zeros.push(format!("the round trip between {} is 0; if it was not measured, leave it empty", pair()));
            }
        }
    }
    let mut warnings = zeros;
    if unit.is_none() {
        warnings.extend(unlikely_unit(between_sites));
    }
    let matrix = Arc::new(Matrix { sites: sites as u32, round_trip_us });
    let latency =
        if names.is_empty() { Latency::Matrix(matrix) } else { Latency::Sites { names: names.into(), matrix } };
    Ok((latency, warnings))
}

fn unlikely_unit(mut times: Vec<f64>) -> Option<String> {
    let middle = times.len().checked_sub(1)? / 2;
    let median = *times.select_nth_unstable_by(middle, f64::total_cmp).1;
    let unit = match median {
        0.0 => return None,
        ..1.0 => "s",
        5_000.0.. => "us",
        _ => return None,
    };
    Some(format!("the median round trip is {median} ms; if that is the wrong unit, add unit = \"{unit}\" to latency()"))
}

/// Formats a matrix so that [`read`] parses it back exactly. `names` may be empty.
pub(crate) fn write(matrix: &Matrix, names: &[String]) -> String {
    let time = |&us: &u32| {
        // `read` truncates to microseconds, so add 0.5 µs if floating-point error would round the value down.
        let ms = f64::from(us) / 1e3;
        format!("{:?}", if (ms * 1e3) as u32 == us { ms } else { (f64::from(us) + 0.5) / 1e3 })
    };
    let row = |(site, row): (usize, &[u32])| {
        let name = names.get(site).map(|name| format!("\"{}\"", name.replace('"', "\"\"")));
        name.into_iter().chain(row.iter().map(time)).collect::<Vec<_>>().join(",") + "\n"
    };
    let rows: String = matrix.round_trip_us.chunks(matrix.sites.max(1) as usize).enumerate().map(row).collect();
    format!("# round-trip times in milliseconds, one row per site\n{rows}")
}
