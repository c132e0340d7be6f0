//! Inspects and signals processes on Linux.

use std::fs;
use std::process::Command;
use std::time::Duration;

pub fn children(pid: u32) -> Vec<u32> {
    let mut children = Vec::new();
    let Ok(tasks) = fs::read_dir(format!("/proc/{pid}/task")) else { return children };
    for task in tasks.flatten() {
        let text = fs::read_to_string(task.path().join("children")).unwrap_or_default();
        children.extend(text.split_whitespace().map(|pid| pid.parse::<u32>().unwrap()));
    }
    children.sort_unstable();
    children
}

/// Whether the process exists and is not a zombie.
pub fn alive(pid: u32) -> bool {
    let Ok(stat) = fs::read_to_string(format!("/proc/{pid}/stat")) else { return false };
    // The state follows the program's name, which is in parentheses and may contain any character.
    let state = stat.rsplit_once(')').and_then(|(_, rest)| rest.split_whitespace().next());
    !matches!(state, Some("Z" | "X") | None)
}

/// Asserts that all these processes exit within `seconds`.
#[track_caller]
pub fn assert_all_exit(pids: &[u32], seconds: u64) {
    let left = || pids.iter().filter(|&&pid| alive(pid)).collect::<Vec<_>>();
    assert!(super::within(Duration::from_secs(seconds), || left().is_empty()), "left after {seconds} s: {:?}", left());
}

/// Whether the process was started with the subcommand `peer`.
pub fn is_peer(pid: u32) -> bool {
    let words = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    words.split(|&byte| byte == 0).nth(1) == Some(b"peer")
}

pub fn has_socket(pid: u32) -> bool {
    let files = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
    files.filter_map(|file| fs::read_link(file.path()).ok()).any(|file| file.to_string_lossy().starts_with("socket:"))
}

/// Sends a signal such as `KILL`. Killing a process that has already exited is not an error.
pub fn signal(pid: u32, name: &str) {
    let status = Command::new("kill").args([&format!("-{name}"), &pid.to_string()]).status().unwrap();
    assert!(status.success() || name == "KILL" && !alive(pid), "kill -{name} {pid}: {status}");
}
