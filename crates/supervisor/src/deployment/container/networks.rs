//! Which containers share a network, as with Compose's `network_mode`.

use crate::deployment::declared::Declared;

/// The values of `network_of` that name no host.
const OF_MACHINE: &str = "host";
const NONE: &str = "none";

impl Declared {
    /// Whether it has only the loopback interface.
    pub fn is_offline(&self) -> bool {
        self.network_of.as_deref() == Some(NONE)
    }

    /// Whether its names resolve only while it runs. Docker's machine is always there.
    pub fn has_transient_names(&self) -> bool {
        self.from_compose && self.network_of.as_deref() != Some(OF_MACHINE)
    }
}

/// Returns the index of the host at which a chain of `network_of` ends.
fn end_of_chain(hosts: &[Declared], mut index: usize) -> Result<usize, String> {
    for _ in hosts {
        let Declared { name, network_of, .. } = &hosts[index];
        let Some(other) = network_of.as_deref().filter(|other| ![OF_MACHINE, NONE].contains(other)) else {
            return Ok(index);
        };
        let unknown = || format!("{name} is to share the network of {other:?}, which does not run; correct that name");
        index = hosts.iter().position(|host| host.name == other).ok_or_else(unknown)?;
    }
    Err(format!("{} shares a network in a circle; give it a network of its own", hosts[index].name))
}

/// Gives each host with `network_of` its owner. As under Docker, it also gets that one's `/etc/hosts` and host name.
pub(crate) fn join(hosts: &mut [Declared]) -> Result<(), String> {
    let is_on_machine = |host: &Declared| host.network_of.as_deref() == Some(OF_MACHINE);
    let first_on_machine = hosts.iter().position(is_on_machine);
    for index in 0..hosts.len() {
        let end = end_of_chain(hosts, index)?;
        let owner = first_on_machine.filter(|_| is_on_machine(&hosts[end])).unwrap_or(end);
        hosts[index].network_owner = hosts[index].network_of.is_some().then_some(owner as u32 + 1);
        if let Ok([host, other]) = hosts.get_disjoint_mut([index, end]) {
            host.hostname.get_or_insert_with(|| other.hostname().into());
            host.extra_hosts.extend(other.extra_hosts.clone());
        }
    }
    Ok(())
}
