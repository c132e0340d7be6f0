//! `rumormill lan`, which prints the addresses and broker URLs of this node and the others.

use std::path::Path;

use clap::Args;
use rumormill_cli::{CommandResult, Exit, Failure, JsonArgs, output};
use rumormill_mesh::{Broker, Lan, Search};
use serde_json::json;

use crate::environment::Environment;
use crate::snoop::{Find, runtime};

#[derive(Args, Clone, Debug)]
pub(crate) struct LanArgs {
    /// A broker whose port and user the others share [default: 127.0.0.1 with RABBIT_USER, RABBIT_PASSWORD and
    /// RABBIT_PORT from the environment or .env, or else guest, guest and 5672]
    #[arg(long, value_name = "URL")]
    broker: Option<Broker>,
    /// Search the network [default: use miros-rabbitmq's files in this folder, or probe recently contacted hosts]
    #[arg(long, value_name = "HOW", value_enum)]
    find: Option<Find>,
    #[command(flatten)]
    json: JsonArgs,
}

pub(crate) fn lan(args: &LanArgs) -> CommandResult {
    let (runtime, folder) = (runtime()?, Path::new("."));
    let broker = args.broker.clone().map_or_else(|| Environment::load().broker(), Ok)?;
    runtime.block_on(Lan::ping_subnet());
    let lan = match args.find {
        None => runtime.block_on(Lan::find(&broker, folder)),
        Some(Find::Subnet) => runtime.block_on(Lan::search(&broker, folder, &[Search::Subnet])),
        Some(Find::Mdns) => runtime.block_on(Lan::search(&broker, folder, &[Search::Mdns])),
    };
    let lan = lan.map_err(Failure::run)?;
    let others = lan.other.addresses.iter().copied().zip(lan.other_urls());
    let nodes = [(lan.this.address, lan.this_url())].into_iter().chain(others);
    let nodes: Vec<_> = nodes.map(|(address, url)| (address, output::without_password(&url))).collect();
    if args.json.json {
        let nodes: Vec<_> = nodes.iter().map(|(address, url)| json!({ "address": address, "url": url })).collect();
        output::json(&json!({ "this": nodes[0], "others": nodes[1..], "seen": lan.seen_addresses() }));
    } else {
        for (nth, (address, url)) in nodes.iter().enumerate() {
            output::line(&format!("{}  {address:<15}  {url}", if nth == 0 { "this " } else { "other" }));
        }
        for address in lan.seen_addresses().iter().filter(|address| !lan.other.addresses.contains(address)) {
            output::line(&format!("seen   {address:<15}  no known broker"));
        }
    }
    Ok(Exit::Success)
}
