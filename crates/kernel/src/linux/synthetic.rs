//! `/proc`, `/sys` and `/dev`. Nothing in them comes from the real machine, apart from a process's own memory map.

mod container;
mod machine;
mod processes;

use rumormill_core::coverage::hash;

use super::file::device::Device;
use super::prelude::*;
use super::vfs::Place;
use crate::fs::FileType;

#[derive(Clone)]
pub enum Item {
    Directory,
    Link(String),
    Magic(Place),
    Fixed(&'static str),
    OfMachine(fn(&mut Kernel) -> String),
    OfTask(fn(&mut Context<'_>, processes::Task) -> Vec<u8>, processes::Task),
    /// A file that can also be written.
    Setting(processes::Setting, processes::Task),
    /// With its minor number.
    Device(Device, u32),
    Terminal,
    PseudoTerminals,
}

const DEVICES: [(&str, Item); 7] = [
    ("/dev/full", Item::Device(Device::Full, 7)),
    ("/dev/null", Item::Device(Device::Null, 3)),
    ("/dev/ptmx", Item::PseudoTerminals),
    ("/dev/random", Item::Device(Device::Random, 8)),
    ("/dev/tty", Item::Terminal),
    ("/dev/urandom", Item::Device(Device::Random, 9)),
    ("/dev/zero", Item::Device(Device::Zero, 5)),
];

const LINKS: [(&str, &str); 4] =
    [("/dev/shm", "/run/shm"), ("/dev/stdin", "fd/0"), ("/dev/stdout", "fd/1"), ("/dev/stderr", "fd/2")];

/// The links that depend on who looks.
const OWN_LINKS: [&str; 3] = ["/dev/fd", "/proc/self", "/proc/thread-self"];

impl Item {
    pub fn kind(&self) -> FileType {
        match self {
            Self::Directory => FileType::Directory,
            Self::Link(_) | Self::Magic(_) => FileType::SymbolicLink,
            Self::Fixed(_) | Self::OfMachine(_) | Self::OfTask(..) | Self::Setting(..) => FileType::Regular,
            Self::Device(..) | Self::Terminal | Self::PseudoTerminals => FileType::Device,
        }
    }

    pub fn mode(&self) -> u32 {
        match self.kind() {
            _ if matches!(self, Self::Setting(..)) => 0o644,
            FileType::Directory => 0o555,
            FileType::SymbolicLink => 0o777,
            FileType::Device => 0o666,
            _ => 0o444,
        }
    }

    /// Returns the contents of a regular file.
    pub fn text(&self, cx: &mut Context<'_>) -> Vec<u8> {
        match *self {
            Self::Fixed(text) => text.into(),
            Self::OfMachine(generate) => generate(cx.kernel).into(),
            Self::OfTask(generate, task) => generate(cx, task),
            Self::Setting(setting, task) => setting.read(cx.kernel, task),
            _ => Vec::new(),
        }
    }
}

pub fn inode_of(path: &str) -> u64 {
    hash(path) >> u32::BITS
}

/// Returns the files of `/proc` and `/sys` that do not depend on the processes.
fn fixed_files(kernel: &Kernel) -> impl Iterator<Item = &'static (&'static str, Item)> + use<> {
    let is_offline = kernel.network.is_offline;
    let of_machine = machine::FILES.iter().filter(move |(path, _)| !(is_offline && path.contains("/eth0/")));
    of_machine.chain(if kernel.isolation.is_some() { container::CONTROL_GROUP } else { &[] })
}

/// Returns the names in a directory that do not depend on the processes. One can come several times.
fn fixed_names(kernel: &Kernel, directory: &str) -> impl Iterator<Item = &'static str> {
    let devices = DEVICES.map(|(path, _)| path);
    let paths = fixed_files(kernel).map(|(path, _)| *path).chain(devices).chain(LINKS.map(|it| it.0)).chain(OWN_LINKS);
    paths.filter_map(move |path| path.strip_prefix(directory)?.strip_prefix('/')?.split('/').next())
}

impl Context<'_> {
    /// Returns the item at an absolute path without links.
    pub fn item(&self, path: &str) -> Option<Item> {
        if let Some((task, rest)) = processes::split(self.kernel, path) {
            return task.item(self.kernel, rest);
        }
        let is_here = |(known, _): &&(&str, Item)| *known == path;
        Some(match path {
            "/proc/self" => Item::Link(self.pid.to_string()),
            "/proc/thread-self" => Item::Link(format!("{}/task/{}", self.pid, self.tid)),
            "/dev/fd" => Item::Magic(Place::Synthetic(format!("/proc/{}/fd", self.pid))),
            _ if let Some((_, target)) = LINKS.iter().find(|link| link.0 == path) => Item::Link((*target).into()),
            _ if let Some((_, item)) = DEVICES.iter().find(is_here) => item.clone(),
            _ if let Some((_, item)) = fixed_files(self.kernel).find(is_here) => item.clone(),
            _ if let Some(item) = self.kernel.isolation.as_ref().and(container::item_of_init(path)) => item,
            _ => fixed_names(self.kernel, path).next().map(|_| Item::Directory)?,
        })
    }

    pub fn items_in(&self, directory: &str) -> Vec<String> {
        if let Some((task, rest)) = processes::split(self.kernel, directory) {
            return task.names_in(self.kernel, rest);
        }
        let mut names = std::collections::BTreeSet::new();
        names.extend(fixed_names(self.kernel, directory).map(String::from));
        let pids = self.kernel.processes.keys().filter(|_| directory == "/proc");
        names.into_iter().chain(pids.map(Pid::to_string)).collect()
    }

    /// Returns a path without the id of its process, so that all processes are reported as one.
    pub fn general_name(&self, path: &str) -> String {
        processes::split(self.kernel, path).map_or(path.into(), |(_, rest)| format!("/proc/PID/{rest}"))
    }

    /// Looks a name up. One that `/proc` lacks is reported, since a real kernel may have it.
    pub fn synthetic_child(&mut self, directory: &str, name: &[u8]) -> Option<Place> {
        let path = format!("{directory}/{}", name.escape_ascii());
        if self.item(&path).is_some() {
            return Some(Place::Synthetic(path));
        }
        // A process or a descriptor that is gone, and a zombie's links, are missing on Linux too.
        let is_gone =
            name.iter().all(u8::is_ascii_digit) || self.items_in(directory).iter().any(|it| it.as_bytes() == name);
        if directory.starts_with("/proc") && !is_gone {
            self.kernel.omit(format!("lacked {}", self.general_name(&path)));
        }
        None
    }
}
