//! The order in which services start, from `depends_on`, `links`, `network_mode` and `volumes_from`.

use crate::error::Result;
use crate::host::{Ready, VolumesFrom};
use crate::keys;
use crate::node::{Node, Value};
use crate::obstacles::Obstacles;
use crate::project::Context;
use crate::service::Service;

/// A dependency on the service with the index `on`.
struct Edge {
    on: usize,
    place: Node,
}

/// A service without which another cannot exist.
#[derive(Clone)]
pub(crate) struct Lender {
    /// The place that names it, with its name as the key.
    service: Node,
    loan: Loan,
}

#[derive(Clone, Copy)]
enum Loan {
    Network,
    Volumes { read_only: bool },
}

pub(crate) fn lenders(service: &Node, context: &Context) -> Result<Vec<Lender>> {
    let mut lenders = Vec::new();
    if let Some(mode) = service.get("network_mode") {
        let name = mode.text()?.split_once(':').map(|(kind, name)| service_named(kind, name, mode, context));
        lenders.extend(name.transpose()?.flatten().map(|service| Lender { service, loan: Loan::Network }));
    }
    for item in service.items_at("volumes_from") {
        let text = item.text()?;
        let loan = Loan::Volumes { read_only: text.ends_with(":ro") };
        let text = text.strip_suffix(":ro").or(text.strip_suffix(":rw")).unwrap_or(text);
        let (kind, name) = text.split_once(':').unwrap_or(("service", text));
        lenders.extend(service_named(kind, name, item, context)?.map(|service| Lender { service, loan }));
    }
    Ok(lenders)
}

/// Reads `service:NAME` or `container:NAME`, and refuses a container of another project.
fn service_named(kind: &str, name: &str, place: &Node, context: &Context) -> Result<Option<Node>> {
    let is_its = |service: &&Node| match service.get("container_name") {
        Some(container) => container.text().ok() == Some(name),
        None => name == format!("{}-{}-1", context.name, service.key),
    };
    let service = match kind {
        "service" => Some(context.definition("services", name, place)?),
        "container" => context.section("services")?.iter().find(is_its),
        _ => return Err(place.expected("service:NAME or container:NAME")),
    };
    if service.is_none() {
        context.notes.refuse(place, format!("the container {name} is not of this project"), "add it as a service");
    }
    Ok(service.map(|service| Node { key: service.key.clone(), ..place.with_value(Value::Null) }))
}

/// Refuses each service whose lender cannot run, or is left out.
pub(crate) fn refuse_dependents(services: &[Service], obstacles: &mut Obstacles, context: &Context) {
    let is_absent =
        |name: &str, obstacles: &Obstacles| obstacles.is_refused(name) || context.selection.leaves_out(name);
    loop {
        let others = services.iter().filter(|service| !obstacles.is_refused(&service.node.key));
        let mut loans = others.flat_map(|service| service.lenders.iter().map(move |it| (service, &it.service)));
        let Some((service, lender)) = loans.find(|(_, lender)| is_absent(&lender.key, obstacles)) else { return };
        let what = format!("it needs the network or the volumes of {}, which does not run", lender.key);
        obstacles.add_refusals(&service.node.key, vec![lender.error(what, keys::REMOVE)]);
    }
}

/// Tells each service which hosts to wait for.
pub(crate) fn order(services: &mut [Service], context: &Context) -> Result<()> {
    let edges = (0..services.len()).map(|index| resolve(services, index, context)).collect::<Result<Vec<_>>>()?;
    let mut search = CycleSearch { services, edges: &edges, path: Vec::new(), is_done: vec![false; edges.len()] };
    (0..edges.len()).try_for_each(|index| search.visit(index))
}

fn resolve(services: &mut [Service], index: usize, context: &Context) -> Result<Vec<Edge>> {
    let node = services[index].node;
    let mut dependencies = node.pairs_at("depends_on", &[])?;
    for dependency in &dependencies {
        keys::DEPENDENCY.check(dependency, context.notes)?;
    }
    for link in node.pairs_at("links", &[':'])? {
        if let (Some(on), Ok(alias)) = (find(services, &link, context)?, link.text()) {
            services[on].host.add_alias(alias.to_owned());
        }
        dependencies.push(link);
    }
    for Lender { service, loan } in services[index].lenders.clone() {
        let Some(host) = find(services, &service, context)?.and_then(|on| services[on].host_names().into_iter().next())
        else {
            return Err(service.error(format!("{} has no replicas", service.key), "give it one"));
        };
        match loan {
            Loan::Network => services[index].host.network_of = Some(host),
            Loan::Volumes { read_only } => services[index].host.volumes_from.push(VolumesFrom { host, read_only }),
        }
        dependencies.push(service);
    }
    let mut edges: Vec<Edge> = Vec::new();
    for dependency in &dependencies {
        if let Some(on) = find(services, dependency, context)?
            && edges.iter().all(|edge| edge.on != on)
        {
            wait_for(services, index, on, dependency)?;
            edges.push(Edge { on, place: dependency.clone() });
        }
    }
    Ok(edges)
}

/// The index of the service, unless it is absent and not required.
fn find(services: &[Service], dependency: &Node, context: &Context) -> Result<Option<usize>> {
    let name = &dependency.key;
    let index = services.iter().position(|service| service.node.key == *name);
    if index.is_some() || context.selection.leaves_out(name) || dependency.flag_at("required")? == Some(false) {
        return Ok(index);
    }
    context.definition("services", name, dependency)?;
    let advice = "name its profile with --profile, or add required: false";
    Err(dependency.error(format!("{name} is in no active profile"), advice))
}

fn wait_for(services: &mut [Service], index: usize, on: usize, dependency: &Node) -> Result<()> {
    let names = services[on].host_names();
    let is_unchecked = matches!(services[on].host.ready, Some(Ready::Disabled));
    let host = &mut services[index].host;
    let condition = dependency.text_at("condition")?;
    if dependency.flag_at("required")? == Some(false) && condition.as_ref().is_some_and(|it| it != "service_started") {
        host.optional.extend_from_slice(&names);
    }
    match condition.as_deref() {
        None | Some("service_started") => host.after_start.extend(names),
        Some("service_healthy") if is_unchecked => {
            let what = format!("the health check of {} is disabled", dependency.key);
            return Err(dependency.error(what, "enable it, or wait for service_started"));
        }
        Some("service_healthy") => host.after.extend(names),
        Some("service_completed_successfully") => host.after_exit.extend(names),
        Some(_) => {
            let conditions = "service_started, service_healthy or service_completed_successfully";
            return Err(dependency.require("condition")?.expected(conditions));
        }
    }
    Ok(())
}

/// A depth-first search, which the limit on hosts keeps shallow.
struct CycleSearch<'a> {
    services: &'a [Service<'a>],
    edges: &'a [Vec<Edge>],
    path: Vec<usize>,
    is_done: Vec<bool>,
}

impl CycleSearch<'_> {
    fn visit(&mut self, index: usize) -> Result<()> {
        if self.is_done[index] {
            return Ok(());
        }
        self.path.push(index);
        for edge in &self.edges[index] {
            if let Some(start) = self.path.iter().position(|earlier| *earlier == edge.on) {
                let cycle = self.path[start..].iter().chain([&edge.on]);
                let names = Vec::from_iter(cycle.map(|index| self.services[*index].node.key.as_str()));
                let what = format!("the dependencies form a cycle: {}", names.join(" -> "));
                return Err(edge.place.error(what, "remove one of them"));
            }
            self.visit(edge.on)?;
        }
        self.path.pop();
        self.is_done[index] = true;
        Ok(())
    }
}
