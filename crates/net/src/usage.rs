//! The resource usage of a process, where the operating system reports it.

use std::time::Duration;

/// Linux reports CPU time in hundredths of a second, regardless of the kernel's tick rate (`man 5 proc`, `USER_HZ`).
const TICKS_PER_SECOND: u64 = 100;

/// The resource usage of a process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// The user and system CPU time since the process started.
    pub cpu: Duration,
    /// The resident set size, in bytes.
    pub memory_bytes: u64,
}

/// Returns a process's resource usage, or `None` if the process has exited or the system has no `/proc`.
#[must_use]
pub fn usage(pid: u32) -> Option<Usage> {
    let read = |file: &str| std::fs::read_to_string(format!("/proc/{pid}/{file}")).ok();
    Some(Usage { cpu: cpu(&read("stat")?)?, memory_bytes: memory(&read("status")?)? })
}

/// Sums fields 14 and 15 of `/proc/PID/stat`. Field 2, the command name, may contain spaces and parentheses.
fn cpu(stat: &str) -> Option<Duration> {
    let (_, after_name) = stat.rsplit_once(')')?;
    let mut fields = after_name.split_ascii_whitespace().skip(11).map(str::parse::<u64>);
    let ticks = fields.next()?.ok()?.checked_add(fields.next()?.ok()?)?;
    Some(Duration::from_millis(ticks.checked_mul(1000 / TICKS_PER_SECOND)?))
}

/// Parses the resident set size in `/proc/PID/status`. A zombie process has none.
fn memory(status: &str) -> Option<u64> {
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    line.trim().strip_suffix(" kB")?.parse::<u64>().ok()?.checked_mul(1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proc_parsing_handles_parentheses_in_the_command_name_and_zombies() {
        let stat = "4711 (a) b (c) R 1 4711 4711 0 -1 4194304 100 0 0 0 250 50 0 0 20 0 8 0 12345 1000 200 18446744073709551615";
        assert_eq!(cpu(stat), Some(Duration::from_secs(3)));
        assert_eq!((cpu("4711 (x"), cpu("")), (None, None));
        assert_eq!(memory("Name:\tx\nVmRSS:\t    2048 kB\n"), Some(2 << 20));
        assert_eq!(memory("Name:\tx\nState:\tZ (zombie)\n"), None);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn usage_reports_memory_and_increasing_cpu_time() {
        let before = usage(std::process::id()).unwrap();
        assert!(before.memory_bytes > 100_000);
        while usage(std::process::id()).unwrap().cpu == before.cpu {
            std::hint::black_box((0..100_000).sum::<u64>());
        }
        assert_eq!(usage(0), None);
    }
}
