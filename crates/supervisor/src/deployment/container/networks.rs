//! Which containers share their addresses, as with Compose's `network_mode`, and which reach each other.

use crate::Deployment;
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

impl Deployment {
    /// Whether two hosts have a network in common.
    pub(crate) fn are_connected(&self, one: u32, other: u32) -> bool {
        let [ours, theirs] = [one, other].map(|number| self.networks_of(number));
        ours.is_empty() || theirs.is_empty() || ours.iter().any(|network| theirs.contains(network))
    }

    /// Returns the names of the hosts with which one has no network in common.
    pub(crate) fn unreachable_from(&self, number: u32) -> Vec<&str> {
        let apart = (1..).zip(&self.declared).filter(|(other, _)| !self.are_connected(number, *other));
        apart.map(|(_, host)| host.name.as_str()).collect()
    }

    fn networks_of(&self, number: u32) -> &[String] {
        &self.declared(self.declared(number).network_owner.unwrap_or(number)).networks
    }

    /// Whether a host gets another address when it is recreated. One that shares its address would strand the others.
    pub(crate) fn may_move(&self, number: u32) -> bool {
        let host = self.declared(number);
        let is_shared = host.network_of.is_some() || self.declared.iter().any(|it| it.network_owner == Some(number));
        host.from_compose && host.address.is_none() && !host.keeps_address && !is_shared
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
