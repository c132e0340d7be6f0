//! The order in which services start, from `depends_on` and `links`.

use crate::error::{Error, Result};
use crate::host::Ready;
use crate::keys;
use crate::node::Node;
use crate::project::Context;
use crate::service::Service;

/// A dependency on the service with the index `on`.
struct Edge {
    on: usize,
    line: u32,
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
    let mut edges: Vec<Edge> = Vec::new();
    for dependency in &dependencies {
        if let Some(on) = find(services, dependency, context)?
            && edges.iter().all(|edge| edge.on != on)
        {
            wait_for(services, index, on, dependency)?;
            edges.push(Edge { on, line: dependency.line });
        }
    }
    Ok(edges)
}

/// The index of the service, unless it is absent and not required.
fn find(services: &[Service], dependency: &Node, context: &Context) -> Result<Option<usize>> {
    let name = &dependency.key;
    let index = services.iter().position(|service| service.node.key == *name);
    if index.is_some() || dependency.flag_at("required")? == Some(false) {
        return Ok(index);
    }
    context.definition("services", name, dependency)?;
    let advice = "add its profile to COMPOSE_PROFILES, or add required: false";
    Err(dependency.error(format!("{name} is in no active profile"), advice))
}

fn wait_for(services: &mut [Service], index: usize, on: usize, dependency: &Node) -> Result<()> {
    let names = services[on].host_names();
    let is_unchecked = matches!(services[on].host.ready, Some(Ready::Disabled));
    let host = &mut services[index].host;
    match dependency.text_at("condition")?.as_deref() {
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
                return Err(Error::new(edge.line, what, "remove one of them"));
            }
            self.visit(edge.on)?;
        }
        self.path.pop();
        self.is_done[index] = true;
        Ok(())
    }
}
