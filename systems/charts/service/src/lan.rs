//! `rumormill lan`, which prints the addresses and broker URLs of this node and the others.

use std::path::Path;

use clap::Args;
use rumormill_cli::{CommandResult, Exit, Failure, JsonArgs, output};
use rumormill_mesh::{Broker, Lan, Search};
use serde_json::json;

use crate::snoop::{Find, runtime};

#[derive(Args, Clone, Debug)]
pub(crate) struct LanArgs {
    /// A broker whose port and user the others share
    #[arg(long, value_name = "URL", default_value = "amqp://guest:guest@127.0.0.1:5672")]
    broker: Broker,
    /// Search the network [default: use miros-rabbitmq's files in this folder, or probe recently contacted hosts]
    #[arg(long, value_name = "HOW", value_enum)]
    find: Option<Find>,
    #[command(flatten)]
    json: JsonArgs,
}

pub(crate) fn lan(args: &LanArgs) -> CommandResult {
    let (runtime, folder) = (runtime()?, Path::new("."));
    let lan = match args.find {
        None => runtime.block_on(Lan::find(&args.broker, folder)),
        Some(Find::Subnet) => runtime.block_on(Lan::search(&args.broker, folder, &[Search::Subnet])),
        Some(Find::Mdns) => runtime.block_on(Lan::search(&args.broker, folder, &[Search::Mdns])),
    };
    let lan = lan.map_err(Failure::run)?;
    let others = lan.other.addresses.iter().copied().zip(lan.other_urls());
    let nodes = [(lan.this.address, lan.this_url())].into_iter().chain(others);
    let nodes: Vec<_> = nodes.map(|(address, url)| (address, output::without_password(&url))).collect();
    if args.json.json {
        let nodes: Vec<_> = nodes.iter().map(|(address, url)| json!({ "address": address, "url": url })).collect();
        output::json(&json!({ "this": nodes[0], "others": nodes[1..] }));
    } else {
        for (nth, (address, url)) in nodes.iter().enumerate() {
            output::line(&format!("{}  {address:<15}  {url}", if nth == 0 { "this " } else { "other" }));
        }
    }
    Ok(Exit::Success)
}
