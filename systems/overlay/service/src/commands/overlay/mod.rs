//! `rumormill overlay`: nodes that relay TCP connections for each other, over links that each node selects.

mod args;
mod client;
mod node;
mod route;

use crate::overlay::{Forward, NodeInfo, Reasons};
use serde_json::json;

pub(crate) use args::OverlayCommand;
use args::{AskArgs, ExplainArgs, ForwardArgs, UnforwardArgs};
use client::Client;
use route::Route;

use rumormill_cli::{CommandResult, Exit, output};

pub(super) fn overlay(command: &OverlayCommand) -> CommandResult {
    match command {
        OverlayCommand::Node(args) => node::node(args),
        OverlayCommand::Nodes(args) => nodes(args),
        OverlayCommand::Explain(args) => explain(args),
        OverlayCommand::Forward(args) => forward(args),
        OverlayCommand::Forwards(args) => forwards(args),
        OverlayCommand::Unforward(args) => unforward(args),
    }
}

fn nodes(args: &AskArgs) -> CommandResult {
    let about = Client::find(args.server.as_deref())?.about()?;
    if args.json.json {
        output::json(&about);
        return Ok(Exit::Success);
    }
    let own = about.contact;
    let mut table = output::table(&["node", "address", "ms", "links"], &[2]);
    for NodeInfo { name, contact, delay_ms, links } in &about.nodes {
        let is_own = contact.is_some_and(|contact| contact.key == own.key);
        let delay = match delay_ms {
            _ if is_own => "this node".into(),
            Some(delay) => format!("{delay:.1}"),
            None => "silent".into(),
        };
        let links: Vec<String> =
            links.iter().map(|link| format!("{} ({:.1})", short(&link.to), link.cost_ms)).collect();
        let address = contact.map_or_else(|| "unknown".into(), |contact| contact.address.to_string());
        table.add_row([name.clone(), address, delay, links.join("  ")]);
    }
    output::print(&table);
    Ok(Exit::Success)
}

fn explain(args: &ExplainArgs) -> CommandResult {
    let client = Client::find(args.ask.server.as_deref())?;
    let node = match &args.node {
        Some(node) => node.clone(),
        None => client.about()?.contact.key.to_string(),
    };
    let Reasons { node, cost_ms, links } = client.explain(&node)?;
    if args.ask.json.json {
        output::json(&Reasons { node, cost_ms, links });
        return Ok(Exit::Success);
    }
    let cost = cost_ms.map_or_else(
        || "does not reach every node".into(),
        |cost| format!("has a total cost of {cost:.1} ms to all nodes"),
    );
    output::line(&format!("{} {cost}", output::strong(&node)));
    let head = ["link to", "cost", "first hop for", "total without it", "best alternative", "total with that"];
    let mut table = output::table(&head, &[1, 2, 3, 5]);
    for link in links {
        let (other, with) = match link.instead {
            Some(instead) => (short(&instead.to).to_string(), format!("{:.1}", instead.cost_ms)),
            None => ("none".into(), String::new()),
        };
        let without = link.without_ms.map_or_else(|| "disconnected".into(), |cost| format!("{cost:.1}"));
        let carries = output::plural(link.carries.into(), "node");
        table.add_row([short(&link.to).into(), format!("{:.1}", link.direct_ms), carries, without, other, with]);
    }
    output::print(&table);
    Ok(Exit::Success)
}

fn forward(args: &ForwardArgs) -> CommandResult {
    let (node, port) = args.target.clone();
    let client = Client::find(args.ask.server.as_deref())?;
    let made = client.forward(&Forward { listen: args.listen, node, port, open: args.open.open })?;
    let route = Route::of(&client.about()?, &made.node);
    if args.ask.json.json {
        output::json(&json!({ "listen": made.listen, "node": made.node, "port": made.port, "way": route }));
    } else {
        output::line(&describe_forward(&made, &route));
    }
    Ok(Exit::Success)
}

fn forwards(args: &AskArgs) -> CommandResult {
    let about = Client::find(args.server.as_deref())?.about()?;
    let forwards = &about.forwards;
    if args.json.json {
        output::json(&json!({ "forwards": forwards }));
    } else if forwards.is_empty() {
        output::note(&output::quiet("no port is forwarded; see `rumormill overlay forward --help`"));
    } else {
        forwards.iter().for_each(|forward| output::line(&describe_forward(forward, &Route::of(&about, &forward.node))));
    }
    Ok(Exit::Success)
}

fn unforward(args: &UnforwardArgs) -> CommandResult {
    Client::find(args.ask.server.as_deref())?.unforward(args.listen)?;
    if args.ask.json.json {
        output::json(&json!({ "closed": args.listen }));
    }
    Ok(Exit::Success)
}

fn describe_forward(forward: &Forward, route: &Route) -> String {
    let Forward { listen, node, port, .. } = forward;
    let ms = |ms: Option<f64>| ms.map_or_else(|| "unreachable".into(), |ms| format!("{ms:.1} ms"));
    let by: Vec<&str> = route.by.iter().map(|name| short(name)).collect();
    let by = if by.is_empty() { String::new() } else { format!(" via {}", by.join(", ")) };
    let (overlay, direct) = (ms(route.overlay_ms), ms(route.straight_ms));
    let delays = output::quiet(&format!("over the overlay: {overlay}{by}; direct: {direct}"));
    format!("{} forwards to port {port} of {node}\n{delays}", output::strong(&listen.to_string()))
}

fn short(name: &str) -> &str {
    name.get(..6).unwrap_or(name)
}
