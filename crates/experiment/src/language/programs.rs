//! The built-in functions that declare an external program as the experiment's protocol.

use starlark::collections::SmallMap;
use starlark::environment::GlobalsBuilder;
use starlark::starlark_module;
use starlark::values::{Heap, Value};

use super::data::{Data, Datum};
use super::functions::limit;
use super::read;
use crate::{Program, ProgramKind};

#[starlark_module]
pub(super) fn functions(builder: &mut GlobalsBuilder) {
    /// A protocol class written with the Python SDK: `file.py` or `file.py:Class`. Each asyncio host is a
    /// process of its own, whatever `isolate` says.
    fn python(
        file: &str,
        #[starlark(require = named)] folder: Option<&str>,
        #[starlark(require = named)] name: Option<&str>,
        #[starlark(require = named)] timeout: Option<&str>,
        #[starlark(require = named, default = false)] isolate: bool,
    ) -> anyhow::Result<Data> {
        let mut arguments = SmallMap::new();
        if isolate {
            arguments.insert(Program::ISOLATE.to_string(), Value::new_bool(true));
        }
        with_arguments(new(ProgramKind::Python, vec![file.into()], [folder, name, timeout])?, arguments)
    }

    /// A program that speaks the lock-step protocol.
    fn lock_step<'v>(
        command: Value<'v>,
        #[starlark(require = named)] folder: Option<&str>,
        #[starlark(require = named)] name: Option<&str>,
        #[starlark(require = named)] timeout: Option<&str>,
    ) -> anyhow::Result<Data> {
        new(ProgramKind::LockStep, read::strings("the command", Some(command))?, [folder, name, timeout])
    }

    /// A program with its own sockets, which is started once for each peer. With `function`, the command is a Python
    /// file, and that function of it is called.
    fn program<'v>(
        command: Value<'v>,
        #[starlark(require = named)] folder: Option<&str>,
        #[starlark(require = named)] name: Option<&str>,
        #[starlark(require = named)] function: Option<&str>,
        heap: Heap<'v>,
    ) -> anyhow::Result<Data> {
        let command = read::strings("the command", Some(command))?;
        anyhow::ensure!(
            function.is_none() || command.len() == 1,
            "with a function, name only its Python file: program([\"peer.py\"], function = \"main\")"
        );
        let arguments = function.map(|function| (Program::FUNCTION.to_string(), heap.alloc(function)));
        with_arguments(new(ProgramKind::Reporter, command, [folder, name, None])?, arguments.into_iter().collect())
    }

    /// Unmodified programs in virtual time, one for each host.
    fn servers<'v>(
        hosts: Value<'v>,
        #[starlark(require = named)] folder: Option<&str>,
        #[starlark(require = named)] name: Option<&str>,
        #[starlark(require = named)] timeout: Option<&str>,
        #[starlark(kwargs)] mut arguments: SmallMap<String, Value<'v>>,
        heap: Heap<'v>,
    ) -> anyhow::Result<Data> {
        // The result of hosts() can stand in the list like one host.
        let listed =
            read::items(hosts).into_iter().flatten().flat_map(|it| read::items(it).unwrap_or_else(|| vec![it]));
        let hosts = read::items(hosts).map_or(hosts, |_| heap.alloc(listed.collect::<Vec<_>>()));
        let first = &hosts.to_json_value()?[0];
        let first =
            first["image"].as_str().and(first["name"].as_str()).or(first["command"][0].as_str()).map(String::from);
        let first = first.ok_or_else(|| anyhow::anyhow!("expected hosts, as in [host(\"db\", [\"redis-server\"])]"))?;
        arguments.insert("hosts".into(), hosts);
        with_arguments(new(ProgramKind::Servers, vec![first], [folder, name, timeout])?, arguments)
    }

    /// A Maelstrom node in virtual time.
    fn maelstrom<'v>(
        command: Value<'v>,
        #[starlark(require = named)] folder: Option<&str>,
        #[starlark(require = named)] name: Option<&str>,
        #[starlark(require = named)] timeout: Option<&str>,
        #[starlark(kwargs)] arguments: SmallMap<String, Value<'v>>,
    ) -> anyhow::Result<Data> {
        let command = read::strings("the command", Some(command))?;
        with_arguments(new(ProgramKind::Maelstrom, command, [folder, name, timeout])?, arguments)
    }
}

fn new(kind: ProgramKind, command: Vec<String>, [folder, name, timeout]: [Option<&str>; 3]) -> anyhow::Result<Data> {
    let last = command.iter().rfind(|word| !word.is_empty() && !word.starts_with('-'));
    let last =
        last.ok_or_else(|| anyhow::anyhow!("the command is empty; write for example [\"python3\", \"peer.py\"]"))?;
    let name = name.or(last.rsplit('/').next()).unwrap_or_default().into();
    let (folder, timeout) = (folder.unwrap_or_default().into(), timeout.map(limit).transpose()?);
    Ok(Data(Datum::Program(Program { kind, name, command, folder, timeout, arguments: Default::default() })))
}

fn with_arguments(mut data: Data, arguments: SmallMap<String, Value<'_>>) -> anyhow::Result<Data> {
    if let Datum::Program(program) = &mut data.0 {
        let json = arguments.into_iter().map(|(name, value)| Ok((name, value.to_json_value()?)));
        program.arguments = json.collect::<anyhow::Result<_>>()?;
    }
    Ok(data)
}

/// Returns the names of a protocol's hosts, if it is `servers(..)`.
pub(super) fn host_names(value: Value<'_>) -> Vec<String> {
    protocol(value).ok().and_then(|(_, program)| program).map(|program| program.host_names()).unwrap_or_default()
}

/// Returns the protocol's name and, for an external protocol, its program.
pub(super) fn protocol(value: Value<'_>) -> anyhow::Result<(String, Option<Program>)> {
    match (value.unpack_str(), Data::from_value(value)) {
        (Some(name), _) => Ok((name.into(), None)),
        (_, Some(Data(Datum::Program(program)))) => Ok((program.name.clone(), Some(program))),
        _ => anyhow::bail!(
            "protocol must be a name, python(..), servers(..), maelstrom(..), lock_step(..) or program(..), not {}",
            read::describe(value)
        ),
    }
}
