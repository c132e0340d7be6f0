//! The names, addresses and networks of services.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

use crate::error::Result;
use crate::host::ServiceHost;
use crate::keys;
use crate::node::{Node, Value};
use crate::project::Context;
use crate::service::Service;

const DEFAULT_NETWORK: &str = "default";

/// The addresses that the services so far have chosen.
#[derive(Default)]
pub(crate) struct Network {
    owners: BTreeMap<Ipv4Addr, String>,
}

impl Network {
    /// Gives a service its aliases, address and extra hosts.
    pub(crate) fn connect<'a>(&mut self, mut service: Service<'a>, context: &Context) -> Result<Service<'a>> {
        let node = service.node;
        service.host.extra_hosts = extra_hosts(node, context)?;
        if let Some(mode) = node.text_at("network_mode")?.filter(|mode| mode == "host" || mode == "none") {
            if mode == "host" && context.section("services")?.iter().any(|other| other.get("ports").is_some()) {
                let text = "with network_mode: host, other services' ports are at their names, and not at localhost";
                context.notes.add(node.require("network_mode")?, text);
            }
            service.host.network_of = Some(mode);
        }
        let attachments = attachments(node)?;
        for attachment in &attachments {
            keys::ATTACHMENT.check(attachment, context.notes)?;
            add_aliases(&mut service.host, node, attachment, context)?;
            if attachment.text_at("ipv4_address")?.is_some() {
                assign(&mut service, attachment.require("ipv4_address")?, &mut self.owners, context)?;
            }
        }
        if node.get("network_mode").is_none() {
            for attachment in &attachments {
                service.host.networks.push(network_name(attachment, context)?.unwrap_or(attachment.key.clone()));
            }
        }
        Ok(service)
    }
}

/// Removes the networks of all services if every two services share one.
pub(crate) fn drop_unless_separating(services: &mut [Service]) {
    let attached = Vec::from_iter(services.iter().map(|it| &it.host.networks).filter(|networks| !networks.is_empty()));
    for ours in &attached {
        if attached.iter().any(|theirs| !theirs.iter().any(|network| ours.contains(network))) {
            return;
        }
    }
    for service in services {
        service.host.networks.clear();
    }
}

fn attachments(service: &Node) -> Result<Vec<Node>> {
    let mut attachments = service.pairs_at("networks", &[])?;
    if attachments.is_empty() {
        attachments.push(Node { key: DEFAULT_NETWORK.to_owned(), ..service.with_value(Value::Null) });
    }
    Ok(attachments)
}

fn add_aliases(host: &mut ServiceHost, service: &Node, attachment: &Node, context: &Context) -> Result<()> {
    let mut names = vec![host.name.clone()];
    names.extend(service.text_at("container_name")?);
    names.extend(attachment.texts_at("aliases")?);
    for name in &names {
        host.add_alias(name.clone());
    }
    // Docker's resolver also answers to each name with that of the network appended.
    if let Some(network) = network_name(attachment, context)? {
        for name in names.into_iter().chain(host.hostname.clone()) {
            host.add_alias(format!("{name}.{network}"));
        }
    }
    Ok(())
}

/// Docker's name for a network.
fn network_name(attachment: &Node, context: &Context) -> Result<Option<String>> {
    let key = &attachment.key;
    let definition = match context.definition("networks", key, attachment) {
        Err(_) if key == DEFAULT_NETWORK => return Ok(Some(format!("{}_{key}", context.name))),
        definition => definition?,
    };
    keys::NETWORK.check(definition, context.notes)?;
    if let Some(external) = definition.get("external").filter(|external| external.is_map()) {
        return external.text_at("name");
    }
    let is_external = definition.flag_at("external")? == Some(true);
    let default = if is_external { key.clone() } else { format!("{}_{key}", context.name) };
    Ok(Some(definition.text_at("name")?.unwrap_or(default)))
}

fn assign(
    service: &mut Service,
    written: &Node,
    owners: &mut BTreeMap<Ipv4Addr, String>,
    context: &Context,
) -> Result<()> {
    let address = written.text()?.parse().map_err(|_| written.expected("an address such as 10.20.0.2"))?;
    let name = &service.node.key;
    if service.replicas > 1 {
        return Err(written.error(format!("the replicas of {name} cannot share an address"), "remove ipv4_address"));
    }
    if service.host.address.replace(address).is_some_and(|earlier| earlier != address) {
        context.notes.refuse(
            written,
            "it has two addresses",
            "keep one: a service has one address on all its networks",
        );
    }
    match owners.insert(address, name.clone()) {
        Some(owner) if owner != *name => {
            Err(written.error(format!("{address} is also the address of {owner}"), "choose another"))
        }
        _ => Ok(()),
    }
}

fn extra_hosts(service: &Node, context: &Context) -> Result<BTreeMap<String, IpAddr>> {
    let mut hosts = BTreeMap::new();
    for entry in service.pairs_at("extra_hosts", &['=', ':'])? {
        for text in entry.texts()?.iter().flat_map(|addresses| addresses.split(',')) {
            if text == "host-gateway" {
                context.notes.ignore(&entry, "host-gateway in extra_hosts");
                continue;
            }
            let address: IpAddr = text.trim_matches(['[', ']']).parse().map_err(|_| entry.expected("an IP address"))?;
            if *hosts.entry(entry.key.clone()).or_insert(address) != address {
                context.notes.ignore(&entry, "a name's second address in extra_hosts");
            }
        }
    }
    Ok(hosts)
}
