//! The built-in functions that declare the hosts of `servers(..)` and act on them, and the names of those hosts.

use std::cell::RefCell;

use rumormill_core::plan::{Fault, Peers, Strike, Timed};
use starlark::collections::SmallMap;
use starlark::environment::GlobalsBuilder;
use starlark::starlark_module;
use starlark::values::{Heap, Value};

use super::data::Data;
use super::functions::{fault, time};
use super::read;

/// A plan can be written before its hosts. So a name first stands for a number from here on, beyond those of any peers.
const FIRST_NAMED: u32 = 1 << 31;

/// The most different names in one file, and hosts of one call of `hosts`.
const NAMES_MAX: usize = 1_000;

type Host<'v> = SmallMap<String, Value<'v>>;

thread_local! {
    /// The names that the file on this thread has used for peers.
    static NAMES: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

#[starlark_module]
pub(super) fn functions(builder: &mut GlobalsBuilder) {
    /// A host for `servers`.
    fn host<'v>(
        name: Value<'v>,
        command: Option<Value<'v>>,
        #[starlark(kwargs)] arguments: Host<'v>,
    ) -> anyhow::Result<Host<'v>> {
        declare(name, command, arguments)
    }

    /// Equal hosts with these names. For a number they are `n1`, `n2` and so on.
    fn hosts<'v>(
        names: Value<'v>,
        command: Option<Value<'v>>,
        #[starlark(kwargs)] arguments: Host<'v>,
        heap: Heap<'v>,
    ) -> anyhow::Result<Vec<Host<'v>>> {
        let names = match names.unpack_i32() {
            Some(count) if (1..=NAMES_MAX as i32).contains(&count) => (1..=count).map(|it| format!("n{it}")).collect(),
            Some(count) => anyhow::bail!("there cannot be {count} hosts"),
            None => read::strings("the names of hosts()", Some(names))?,
        };
        names.iter().map(|name| declare(heap.alloc(name.as_str()), command, arguments.clone())).collect()
    }

    /// The services of a Compose file, as hosts. A call that works is replaced before the evaluation.
    fn compose<'v>(file: Value<'v>) -> anyhow::Result<Data> {
        anyhow::bail!(
            "compose() needs an experiment on disk, and the name itself: write exactly compose({})",
            file.to_repr()
        )
    }

    /// For a host's `files`: a copy of a real file or folder.
    fn copy_of(path: &str) -> anyhow::Result<SmallMap<String, String>> {
        Ok([("copy_of".to_string(), path.to_string())].into_iter().collect())
    }

    /// Runs a command on hosts.
    fn run_command<'v>(
        peers: Value<'v>,
        command: Value<'v>,
        #[starlark(require = named, default = "error")] on_failure: &str,
    ) -> anyhow::Result<Data> {
        let option = match on_failure {
            "error" => String::new(),
            "violation" | "ignore" => format!(" on_failure={on_failure}"),
            other => anyhow::bail!("on_failure must be \"error\", \"violation\" or \"ignore\", not {other:?}"),
        };
        fault(Fault::Request {
            peers: read::peers(peers)?,
            text: format!("run {}{option}", serde_json::json!(words(command)?)),
        })
    }

    /// Sends a signal to the commands of hosts.
    fn signal<'v>(peers: Value<'v>, name: &str) -> anyhow::Result<Data> {
        let text = format!("signal SIG{}", name.to_uppercase().trim_start_matches("SIG"));
        fault(Fault::Request { peers: read::peers(peers)?, text })
    }

    /// Replaces the command with which hosts start from now on.
    fn set_command<'v>(peers: Value<'v>, command: Value<'v>) -> anyhow::Result<Data> {
        fault(Fault::SetCommand { peers: read::peers(peers)?, command: words(command)? })
    }

    /// Resets the connections of hosts.
    fn reset_connections<'v>(peers: Value<'v>) -> anyhow::Result<Data> {
        fault(Fault::ResetConnections { peers: read::peers(peers)? })
    }

    /// Makes the network forget the connections of hosts.
    fn forget_connections<'v>(peers: Value<'v>) -> anyhow::Result<Data> {
        fault(Fault::ForgetConnections { peers: read::peers(peers)? })
    }

    /// Stops hosts, and starts them again. A service gets another address.
    fn recreate<'v>(peers: Value<'v>) -> anyhow::Result<Data> {
        fault(Fault::Recreate { peers: read::peers(peers)? })
    }

    /// Strikes once, when one of the hosts next comes to a site.
    fn strike<'v>(
        peers: Value<'v>,
        site: &str,
        action: &str,
        #[starlark(require = named)] during: Option<&str>,
        #[starlark(require = named)] place: Option<u32>,
    ) -> anyhow::Result<Data> {
        let strike = match (action, during.map(time).transpose()?, place) {
            ("stall", Some(length), None) => Strike::Stall(length),
            ("slow", Some(length), None) => Strike::Slow(length),
            ("freeze", Some(length), None) => Strike::Freeze(length),
            ("fill_disk", Some(length), None) => Strike::FillDisk(length),
            ("fail", None, None) => Strike::Fail,
            ("flip_bit", None, Some(place)) => Strike::FlipBit(place),
            ("truncate", None, Some(place)) => Strike::Truncate(place),
            _ => anyhow::bail!(
                "{action:?} with these arguments is no strike; write \"stall\", \"slow\", \"freeze\" or \"fill_disk\" with \
                 during = \"1s\", \"flip_bit\" or \"truncate\" with place = 80, or \"fail\" alone"
            ),
        };
        strike.check_at(site).map_err(anyhow::Error::msg)?;
        fault(Fault::Strike { peers: read::peers(peers)?, site: site.into(), strike })
    }

    /// Delays the rest of the plan until these hosts are ready.
    fn await_ready<'v>(peers: Option<Value<'v>>) -> anyhow::Result<Data> {
        fault(Fault::AwaitReady { peers: peers.map_or(Ok(Peers::All), read::peers)? })
    }
}

fn declare<'v>(name: Value<'v>, command: Option<Value<'v>>, mut arguments: Host<'v>) -> anyhow::Result<Host<'v>> {
    anyhow::ensure!(
        command.is_some() || arguments.contains_key("image"),
        "the host {name} needs a command or an image"
    );
    read::strings("the command", command)?;
    read::strings("setup", arguments.get("setup").copied())?;
    read::strings("after", arguments.get("after").copied())?;
    arguments.insert("name".into(), name);
    arguments.extend(command.map(|command| ("command".into(), command)));
    Ok(arguments)
}

pub(super) fn words(command: Value<'_>) -> anyhow::Result<Vec<String>> {
    let words = read::strings("the command", Some(command))?;
    anyhow::ensure!(!words.is_empty(), "the command is empty; write for example [\"sh\", \"-c\", \"cp data backup\"]");
    Ok(words)
}

/// Returns the number that stands for a name until [`resolve`].
pub(super) fn stand_in(name: &str) -> anyhow::Result<u32> {
    NAMES.with_borrow_mut(|names| {
        let index = names.iter().position(|known| known == name).unwrap_or(names.len());
        anyhow::ensure!(index < NAMES_MAX, "the plan names more than {NAMES_MAX} hosts");
        if index == names.len() {
            names.push(name.into());
        }
        Ok(FIRST_NAMED + index as u32)
    })
}

/// Gives the named peers of a selection their numbers among `hosts`.
pub(super) fn resolve(peers: &mut Peers, hosts: &[String]) -> anyhow::Result<()> {
    let Peers::Numbers(numbers) = peers else { return Ok(()) };
    for number in numbers.iter_mut().filter(|number| **number >= FIRST_NAMED) {
        let Some(name) = NAMES.with_borrow(|names| names.get((*number - FIRST_NAMED) as usize).cloned()) else {
            continue;
        };
        anyhow::ensure!(
            !hosts.is_empty(),
            "expected peers, as in 3 or [1, 2], not {name:?}; only the hosts of servers(..) have names"
        );
        let index = hosts.iter().position(|host| *host == name);
        *number = 1 + index
            .ok_or_else(|| anyhow::anyhow!("there is no host {name:?}; choose from {}", hosts.join(", ")))?
            as u32;
    }
    Ok(())
}

/// Like [`resolve`], for all selections of some faults.
pub(super) fn resolve_all(faults: &mut [Timed], hosts: &[String]) -> anyhow::Result<()> {
    for Timed { fault, .. } in faults {
        fault.peers_mut().into_iter().try_for_each(|peers| resolve(peers, hosts))?;
        if let Fault::When { faults, .. } = fault {
            resolve_all(faults, hosts)?;
        }
    }
    Ok(())
}
