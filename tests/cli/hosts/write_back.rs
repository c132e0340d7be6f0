//! Time makes data durable, and most seeds begin with a first start that is.

use super::{rumormill, write};
use crate::support::folder;

/// Writes an id at its first start without a sync, and fails if it is ever empty.
const KEEPS_ID: &str = "test -e id || echo 1234 >id; test -s id || exit 1; echo up; sleep 9999";

fn causes(host: &str, faults: &str) -> Vec<u64> {
    let folder = folder();
    write(folder.path(), &format!("[{host}]"), faults);
    let found = rumormill(folder.path(), "explore t.star --seeds 1..8 --keep-going --time-limit 10m --json").json();
    found["causes"][0]["seeds"].as_array().into_iter().flatten().map(|seed| seed.as_u64().unwrap()).collect()
}

fn cut_at(second: u32) -> String {
    format!("at('{second}s', crash('a')), at('{}s', restart('a')), at('{}s', wait())", second + 1, second + 2)
}

#[test]
fn a_power_cut_loses_only_what_is_younger_than_the_write_back() {
    let host = format!("host('a', sh({KEEPS_ID:?}))");
    assert!(!causes(&host, &cut_at(29)).is_empty());
    assert!(causes(&host, &cut_at(41)).is_empty());
    // The time without power does not count, and the time after a kill does.
    assert!(!causes(&host, "at('9s', crash('a')), at('99s', restart('a')), at('100s', wait())").is_empty());
    assert!(causes(&host, &format!("at('1s', kill('a')), {}", cut_at(41))).is_empty());
    for setting in ["file_system('strict')", "host_format(1)"] {
        assert!(!causes(&host, &format!("at('0s', {setting}), {}", cut_at(99))).is_empty(), "{setting}");
    }
}

fn host_that_stores_to_a_mapped_file() -> String {
    let script = "import mmap, os, time\nis_new = not os.path.exists('f')\nfd = os.open('f', os.O_CREAT | os.O_RDWR)\n\
                  os.ftruncate(fd, 4); os.fsync(fd); it = mmap.mmap(fd, 4)\nif is_new: it[:] = b'1234'\n\
                  assert it[:] == b'1234'\nwhile True: time.sleep(1)";
    format!("host('a', ['python3', '-Sc', {script:?}])")
}

#[test]
fn an_old_store_to_a_mapped_file_is_durable() {
    let host = host_that_stores_to_a_mapped_file();
    assert!(!causes(&host, &cut_at(9)).is_empty());
    assert!(causes(&host, &cut_at(50)).is_empty());
}

#[test]
fn a_lost_store_to_a_mapped_file_is_told_before_its_power_cut() {
    let folder = folder();
    // The kernel looks for stores every 5 s, so only the power cut finds this one.
    write(folder.path(), &format!("[{}]", host_that_stores_to_a_mapped_file()), &cut_at(2));
    let found = rumormill(folder.path(), "explore t.star --seeds 1..8").expect(1);
    let place = |words| found.out.find(words).unwrap_or_else(|| panic!("no {words:?} in {}", found.out));
    assert!(place("writes 4 bytes to f") < place("loses power"), "{}", found.out);
}

#[test]
fn a_failure_that_needs_a_fresh_first_start_says_how_to_search_past_it() {
    let host = format!("host('a', sh({KEEPS_ID:?}), ready = 'up')");
    let seeds = causes(&host, &cut_at(9));
    assert!(!seeds.is_empty() && seeds.iter().all(|seed| seed % 4 == 1), "{seeds:?}");
    assert!(causes(&host, &format!("at('0s', first_start('durable')), {}", cut_at(9))).is_empty());

    let folder = folder();
    write(folder.path(), &format!("[{host}]"), &cut_at(9));
    let advice = ["within about 30 s of a host's first start", r#"first_start("durable")"#];
    rumormill(folder.path(), "explore t.star --seeds 1..8").expect(1).expect_stdout(&advice);
}

#[test]
fn a_failure_of_a_later_format_is_refused() {
    let folder = folder();
    write(folder.path(), "[host('a', ['true'])]", "at('0s', host_format(99))");
    rumormill(folder.path(), "run t.star").expect(2).expect_stderr(&["format 99", "upgrade"]);
}
