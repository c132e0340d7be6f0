//! `/proc/PID` and `/proc/PID/task/TID`: see proc_pid(5). The sizes of memory are constants, since the true ones vary.

use super::Item;
use super::machine::{MOUNT_INFO, MOUNTS};
use crate::linux::prelude::*;
use crate::linux::process::credentials::Ids;
use crate::linux::process::limits::RESIDENT_BYTES;
use crate::linux::process::{Life, Process};
use crate::linux::time::{TICK, UPTIME};
use crate::linux::vfs::Place;

const NAMES: &str = "auxv cgroup cmdline comm coredump_filter cwd environ exe fd io limits maps mountinfo mounts net \
                     oom_score_adj root stat statm status task";

const IO: &str = "rchar: 0\nwchar: 0\nsyscr: 0\nsyscw: 0\nread_bytes: 0\nwrite_bytes: 0\ncancelled_write_bytes: 0\n";

const VIRTUAL_BYTES: u64 = 8 * RESIDENT_BYTES;
const RESIDENT_PAGES: u64 = RESIDENT_BYTES / PAGE_BYTES as u64;

/// An address in the first page of a process's stack, since addresses are not randomized.
const STACK_START: u64 = 0x7fff_ffff_e000;

/// The labels and units of the limits, in the order of their numbers.
const LIMITS: [(&str, &str); 16] = [
    ("cpu time", "seconds"),
    ("file size", "bytes"),
    ("data size", "bytes"),
    ("stack size", "bytes"),
    ("core file size", "bytes"),
    ("resident set", "bytes"),
    ("processes", "processes"),
    ("open files", "files"),
    ("locked memory", "bytes"),
    ("address space", "bytes"),
    ("file locks", "locks"),
    ("pending signals", "signals"),
    ("msgqueue size", "bytes"),
    ("nice priority", ""),
    ("realtime priority", ""),
    ("realtime timeout", "us"),
];

/// A process, or one of its threads.
#[derive(Clone, Copy)]
pub struct Task {
    pid: Pid,
    tid: Tid,
}

/// The files that can be written.
#[derive(Clone, Copy)]
pub enum Setting {
    ThreadName,
    /// It only reads back, since no process is ever killed for lack of memory.
    OomScore,
}

impl Setting {
    pub fn read(self, kernel: &Kernel, task: Task) -> Vec<u8> {
        match self {
            Self::ThreadName => [abi::unpadded(&kernel.threads[task.tid].name), b"\n"].concat(),
            Self::OomScore => format!("{}\n", kernel.processes[task.pid].settings.oom_score).into(),
        }
    }

    pub fn write(self, cx: &mut Context<'_>, task: Task, text: &[u8]) -> Result {
        match self {
            Self::ThreadName => cx.kernel.threads[task.tid].name = abi::padded(text),
            Self::OomScore => {
                let score = String::from_utf8_lossy(abi::unpadded(text)).trim().parse().or(Err(EINVAL))?;
                ensure((-1000..=1000).contains(&score), EINVAL)?;
                // proc_pid_oom_score_adj(5): going below the start needs a capability that root lacks in a container.
                if score < 0 {
                    return cx.decline("a negative oom_score_adj", EACCES);
                }
                cx.kernel.processes[task.pid].settings.oom_score = score;
            }
        }
        Ok(())
    }
}

/// Splits a path into the task whose directory it is in, and the rest.
pub fn split<'a>(kernel: &Kernel, path: &'a str) -> Option<(Task, &'a str)> {
    let task = |path: &'a str| {
        let (number, rest) = path.split_once('/').unwrap_or((path, ""));
        let tid = number.parse().ok()?;
        Some((Task { pid: kernel.process_of(tid)?, tid }, rest))
    };
    let (process, rest) = task(path.strip_prefix("/proc/")?)?;
    match rest.strip_prefix("task/") {
        Some(rest) => task(rest).filter(|(thread, _)| thread.pid == process.pid),
        None => Some((process, rest)),
    }
}

impl Task {
    pub fn item(self, kernel: &Kernel, path: &str) -> Option<Item> {
        let process = &kernel.processes[self.pid];
        let is_alive = process.life != Life::Zombie;
        Some(match path {
            "" | "fd" | "task" => Item::Directory,
            "auxv" => Item::OfTask(auxiliary_vector, self),
            "cgroup" => Item::Fixed("0::/\n"),
            "cmdline" => Item::OfTask(command_line, self),
            "comm" if kernel.threads.contains_key(&self.tid) => Item::Setting(Setting::ThreadName, self),
            "coredump_filter" => Item::Fixed("00000033\n"),
            "cwd" if is_alive => Item::Magic(process.directory.clone()),
            "environ" => Item::OfTask(|cx, it| terminated(&it.process(cx).program.environment), self),
            "exe" if is_alive => Item::Magic(process.program.file.clone()?),
            "io" => Item::Fixed(IO),
            "limits" => Item::OfTask(limits, self),
            "maps" => Item::OfTask(maps, self),
            "mountinfo" => Item::Fixed(MOUNT_INFO),
            "mounts" => Item::Fixed(MOUNTS),
            "net" => Item::Link("/proc/net".into()),
            "oom_score_adj" => Item::Setting(Setting::OomScore, self),
            "root" if is_alive => Item::Magic(process.root.clone()),
            "stat" => Item::OfTask(stat, self),
            "statm" => Item::OfTask(|_, _| format!("{} {RESIDENT_PAGES} 0 1 0 1 0\n", 8 * RESIDENT_PAGES).into(), self),
            "status" => Item::OfTask(status, self),
            _ => {
                let fd = Fd(path.strip_prefix("fd/")?.parse().ok()?);
                Item::Magic(kernel.place_of(process.descriptors.get(fd).ok()?.file))
            }
        })
    }

    pub fn names_in(self, kernel: &Kernel, directory: &str) -> Vec<String> {
        match directory {
            "fd" => kernel.processes[self.pid].descriptors.all().map(|(fd, _)| fd.0.to_string()).collect(),
            "task" => kernel.threads_of(self.pid).iter().map(Tid::to_string).collect(),
            _ => NAMES.split(' ').map(String::from).collect(),
        }
    }

    fn process<'a>(self, cx: &'a Context<'_>) -> &'a Process {
        &cx.kernel.processes[self.pid]
    }

    fn name(self, cx: &Context<'_>) -> String {
        let name = cx.kernel.threads.get(&self.tid).map(|thread| abi::unpadded(&thread.name));
        String::from_utf8_lossy(name.unwrap_or(b"defunct")).into()
    }

    fn state(self, cx: &Context<'_>) -> &'static str {
        match cx.kernel.threads.get(&self.tid) {
            None => "Z (zombie)",
            Some(thread) if thread.is_stopped => "T (stopped)",
            Some(thread) if thread.can_run() => "R (running)",
            Some(_) => "S (sleeping)",
        }
    }
}

fn terminated(words: &[Vec<u8>]) -> Vec<u8> {
    words.iter().flat_map(|word| word.iter().copied().chain([0])).collect()
}

fn auxiliary_vector(cx: &mut Context<'_>, task: Task) -> Vec<u8> {
    cx.guest.tracer().map(|tracer| tracer.auxiliary_vector(task.pid)).unwrap_or_default()
}

fn command_line(cx: &mut Context<'_>, task: Task) -> Vec<u8> {
    cx.guest.tracer().map(|tracer| tracer.command_line(task.pid)).unwrap_or_default()
}

fn maps(cx: &mut Context<'_>, task: Task) -> Vec<u8> {
    let name = |node| String::from_utf8_lossy(&cx.kernel.path_of(&Place::Node(node))).into();
    cx.guest.tracer().map(|tracer| tracer.memory_map(task.pid, &name)).unwrap_or_default().into()
}

fn limits(cx: &mut Context<'_>, task: Task) -> Vec<u8> {
    let line =
        |name: &str, soft: &str, hard: &str, unit: &str| format!("{name:<25} {soft:<20} {hard:<20} {unit:<10}\n");
    let shown = |value: u64| if value == libc::RLIM_INFINITY { "unlimited".into() } else { value.to_string() };
    let mut text = line("Limit", "Soft Limit", "Hard Limit", "Units");
    for (resource, (name, unit)) in (0..).zip(LIMITS) {
        let limit = task.process(cx).limits.get(resource);
        text += &line(&format!("Max {name}"), &shown(limit.soft), &shown(limit.hard), unit);
    }
    text.into()
}

/// The numbers are those of the fields in proc_pid_stat(5). All others are 0.
fn stat(cx: &mut Context<'_>, task: Task) -> Vec<u8> {
    let process = task.process(cx);
    let thread = cx.kernel.threads.get(&task.tid);
    let nice = thread.map_or(0, |thread| thread.priority.nice);
    let cpu_time = thread.filter(|_| task.tid != task.pid).map_or(process.cpu_time, |thread| thread.cpu_time);
    let field = |number| match number {
        1 => task.tid.to_string(),
        2 => format!("({})", task.name(cx)),
        3 => task.state(cx)[..1].into(),
        4 => process.parent.to_string(),
        5 => process.group.to_string(),
        6 => process.session.to_string(),
        8 => "-1".into(),
        14 => (cpu_time / TICK).to_string(),
        16 => (process.children_cpu_time / TICK).to_string(),
        18 => (20 + nice).to_string(),
        19 => nice.to_string(),
        20 => cx.kernel.threads_of(task.pid).len().to_string(),
        22 => ((UPTIME + process.started) / TICK).to_string(),
        23 => VIRTUAL_BYTES.to_string(),
        24 => RESIDENT_PAGES.to_string(),
        25 => libc::RLIM_INFINITY.to_string(),
        28 => STACK_START.to_string(),
        38 => process.exit_signal.to_string(),
        _ => "0".into(),
    };
    ((1..=52).map(field).collect::<Vec<_>>().join(" ") + "\n").into()
}

fn status(cx: &mut Context<'_>, task: Task) -> Vec<u8> {
    let process = task.process(cx);
    let ids = |Ids { real, effective, saved }: Ids| format!("{real}\t{effective}\t{saved}\t{effective}");
    let size = |bytes: u64| format!("{:>8} kB", bytes >> 10);
    let mask = cx.kernel.threads.get(&task.tid).map_or(0, |thread| thread.signals.mask.0);
    let fields = [
        ("Name", task.name(cx)),
        ("Umask", format!("{:04o}", process.umask)),
        ("State", task.state(cx).into()),
        ("Tgid", task.pid.to_string()),
        ("Pid", task.tid.to_string()),
        ("PPid", process.parent.to_string()),
        ("TracerPid", "0".into()),
        ("Uid", ids(process.credentials.user)),
        ("Gid", ids(process.credentials.group)),
        ("Groups", process.credentials.groups.iter().map(|group| format!("{group} ")).collect()),
        ("VmPeak", size(VIRTUAL_BYTES)),
        ("VmSize", size(VIRTUAL_BYTES)),
        ("VmHWM", size(RESIDENT_BYTES)),
        ("VmRSS", size(RESIDENT_BYTES)),
        ("VmData", size(RESIDENT_BYTES)),
        ("VmSwap", size(0)),
        ("Threads", cx.kernel.threads_of(task.pid).len().to_string()),
        ("SigBlk", format!("{mask:016x}")),
        ("CapEff", format!("{:016x}", process.credentials.capabilities.effective.bits())),
        ("Cpus_allowed", "3".into()),
        ("Cpus_allowed_list", "0-1".into()),
        ("Mems_allowed", "00000001".into()),
        ("voluntary_ctxt_switches", "0".into()),
        ("nonvoluntary_ctxt_switches", "0".into()),
    ];
    fields.map(|(name, value)| format!("{name}:\t{value}\n")).concat().into()
}
