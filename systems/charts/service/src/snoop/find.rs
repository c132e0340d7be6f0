//! Discovers statecharts on the local network when their address is unknown.

use std::net::Ipv4Addr;

use anyhow::anyhow;
use clap::ValueEnum;
use rumormill_mesh::{Broker, Links, Search, this_address};

use super::address::Address;
use rumormill_cli::{Failure, output};

/// The options for discovering charts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Find {
    /// Probe every host of the subnet for a broker
    Subnet,
    /// Discover programs and brokers by multicast DNS
    Mdns,
}

/// Searches the local network that `at` belongs to. Brokers are assumed to share `like`'s port and credentials.
pub(super) async fn find(how: Find, at: Option<Ipv4Addr>, like: &Broker) -> Result<Address, Failure> {
    let at = at.unwrap_or_else(this_address);
    let (programs, brokers) = match how {
        Find::Subnet => (Ok(Vec::new()), Search::Subnet.brokers(at, like).await),
        Find::Mdns => tokio::join!(Links::find(at.into()), Search::Mdns.brokers(at, like)),
    };
    let (programs, brokers) = (programs.map_err(Failure::run)?, brokers.map_err(Failure::run)?);
    let addresses = brokers.into_iter().map(|broker| Address::Broker(Box::new(broker)));
    let programs = (!programs.is_empty()).then_some(Address::Programs(programs));
    let mut addresses = programs.into_iter().chain(addresses);
    let Some(address) = addresses.next() else {
        let port = like.port();
        let who = if how == Find::Mdns {
            "program announces itself, and no broker is announced on"
        } else {
            "broker responds on"
        };
        let why =
            format!("no {who} port {port} in the network of {at}; specify the charts' address with --join or --broker");
        return Err(Failure::Run(anyhow!(why)));
    };
    let others: Vec<String> = addresses.map(|address| address.to_string()).collect();
    if !others.is_empty() {
        output::note(&format!("found {address}, and also {}: see --broker", others.join(", ")));
    }
    Ok(address)
}
