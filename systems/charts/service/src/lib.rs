//! The commands `rumormill chart`, `snoop`, `lan` and `keygen`, and statechart networks in the lab.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod chart;
mod dot_env;
mod environment;
mod lan;
mod snoop;

use clap::Parser;
use rumormill_cli::{CommandResult, Context, JsonArgs, Lab, Run};

/// Adds the commands to a lab, and lets it join statechart networks.
#[must_use]
pub fn add_to(lab: Lab) -> Lab {
    let lab = lab.command::<Chart>().command::<Snoop>().command::<Lan>().command::<Keygen>();
    lab.networks(std::sync::Arc::new(snoop::Statecharts))
}

/// Draw the statechart of a protocol, or of a recorded run
#[derive(Parser)]
#[command(
    name = "chart",
    after_help = "\
Examples:
  rumormill chart                               list the protocols that have a chart
  rumormill chart election
  rumormill chart election --format svg --output election.svg
  rumormill chart 2026-11-20T03-31-07Z-election-42 --format dot | dot -Tpng > seen.png"
)]
struct Chart {
    #[command(flatten)]
    args: chart::ChartArgs,
}

impl Run for Chart {
    fn run(self, lab: &Context) -> CommandResult {
        chart::chart(&self.args, &lab.workbench()?, &lab.folders)
    }
}

/// Print the traces of networked statecharts, including those of Python's miros-rabbitmq
#[derive(Parser)]
#[command(
    name = "snoop",
    after_help = "\
As in miros-rabbitmq, the keys and the RABBIT_* variables come from the environment, or from the
file .env in this folder or the nearest one above it.

Examples:
  rumormill snoop trace --key u3Uc-qAi9iiCv3fkBfRUAKrM1gH8w51-nVU8M8A73Jg=
  rumormill snoop spy --name till --signal STOP
  rumormill snoop trace --broker amqp://bob:secret@192.168.1.7:5672 --no-color > trace.txt
  rumormill snoop trace --for 1m --json
  rumormill snoop both --watch                  show the active states in the lab"
)]
struct Snoop {
    #[command(flatten)]
    args: snoop::SnoopArgs,
}

impl Run for Snoop {
    fn run(self, lab: &Context) -> CommandResult {
        if self.args.watch { lab.join(snoop::network(&self.args)?) } else { snoop::snoop(&self.args) }
    }
}

/// Print the addresses and broker URLs of this machine and the others in a network of statecharts
#[derive(Parser)]
#[command(
    name = "lan",
    after_help = "\
A line begins with `this` for this machine, `other` for a machine with a broker, and `seen` for any
other neighbor. Like miros-rabbitmq, the command first pings the subnet's broadcast address.

Examples:
  rumormill lan
  rumormill lan --find subnet --json"
)]
struct Lan {
    #[command(flatten)]
    args: lan::LanArgs,
}

impl Run for Lan {
    fn run(self, _: &Context) -> CommandResult {
        lan::lan(&self.args)
    }
}

/// Generate a key for a network of statecharts
#[derive(Parser)]
#[command(
    name = "keygen",
    after_help = "\
Examples:
  rumormill keygen
  export MESH_ENCRYPTION_KEY=$(rumormill keygen)"
)]
struct Keygen {
    #[command(flatten)]
    args: JsonArgs,
}

impl Run for Keygen {
    fn run(self, _: &Context) -> CommandResult {
        snoop::keygen(&self.args)
    }
}
