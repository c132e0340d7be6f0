//! Evaluates an experiment file and extracts its definition.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use rumormill_core::plan::{Churn, Disk, Timed};
use rumormill_core::{Topology, Value as Resolved};
use starlark::ErrorKind;
use starlark::environment::{Globals, GlobalsBuilder, Module};
use starlark::eval::Evaluator;
use starlark::syntax::{AstModule, Dialect};
use starlark::values::structs::{AllocStruct, StructRef};
use starlark::values::{Heap, Value};
use starlark_syntax::syntax::ast::{AstStmt, StmtP};

use super::cache::Cache;
use super::data::{Parts, Stop};
use super::{adaptive, bounded_operations, call, durations, functions, hosts, precheck, programs, read, text};
use crate::{Parameter, Problem, foreign_operators};

/// Maximum number of steps per file: operators, function calls and loop iterations. Checked every thousand steps.
const STEPS_MAX: u64 = 300_000;

const HEAP_MAX: usize = 64 << 20;

/// Maximum call depth.
const CALLS_MAX: usize = 50;

/// The evaluation thread's stack size: enough for the deepest nesting that `precheck` allows.
const STACK_BYTES: usize = 64 << 20;

type Parameters = BTreeMap<String, Resolved>;

/// The fields of an experiment that do not depend on its parameter values.
#[derive(Clone, Debug)]
pub(crate) struct Definition {
    pub(crate) title: String,
    pub(crate) about: String,
    pub(crate) topic: String,
    pub(crate) protocol: String,
    pub(crate) program: Option<crate::Program>,
    pub(crate) parameters: Vec<Parameter>,
    pub(crate) modes: Vec<String>,
    pub(crate) check: Vec<String>,
    pub(crate) explore_check: Option<Vec<String>>,
    pub(crate) declares_stop: bool,
    pub(crate) seed: Option<u64>,
    pub(crate) explore: read::Alternatives,
    pub(crate) watch: crate::Values,
    pub(crate) allow: Vec<rumormill_core::property::Gap>,
}

/// The fields of an experiment that may depend on its parameter values.
#[derive(Clone, Debug)]
pub(crate) struct Scenario {
    pub(crate) network: Parts,
    pub(crate) topology: Option<Topology>,
    pub(crate) disk: Option<Disk>,
    pub(crate) faults: Vec<Timed>,
    pub(crate) churn: Option<Churn>,
    pub(crate) stop: Stop,
    pub(crate) printed: Vec<String>,
}

/// Evaluates the file and returns its parameter-independent fields.
pub(crate) fn define(file: &str, source: &str) -> Result<Definition, Problem> {
    static CACHE: Cache<[String; 2], Definition> = Cache::new();
    CACHE.get([file, source].map(String::from), || read_definition(file, source))
}

fn read_definition(file: &str, source: &str) -> Result<(Definition, usize), Problem> {
    run(file, source, |_, fields, _| {
        let text = |name: &str| field(&fields, name).and_then(Value::unpack_str).unwrap_or_default().to_string();
        let list = |name: &str| read::strings(name, field(&fields, name));
        let mut parameters =
            read::parameters(field(&fields, "parameters"), field(&fields, "protocol").unwrap_or_default())?;
        read::fixed(field(&fields, "fixed"), &mut parameters)?;
        let (protocol, program) = programs::protocol(field(&fields, "protocol").unwrap_or_default())?;
        let is_given = |name: &str| field(&fields, name).is_some_and(|value| !value.is_none());
        Ok(Definition {
            explore_check: if is_given("explore_check") { Some(list("explore_check")?) } else { None },
            declares_stop: is_given("stop"),
            seed: read::seed(field(&fields, "seed"))?,
            explore: read::explore(field(&fields, "explore"), &parameters)?,
            watch: read::watch(field(&fields, "watch"), &parameters)?,
            allow: read::allow(field(&fields, "allow"))?,
            title: text("title"),
            about: text("about"),
            topic: text("topic"),
            protocol,
            program,
            parameters,
            modes: list("modes")?,
            check: if is_given("check") { list("check")? } else { vec![crate::ALL_PROPERTIES.into()] },
        })
    })
}

/// Evaluates the file and returns its scenario for these parameter values.
pub(crate) fn scenario(file: &str, source: &str, values: &Parameters) -> Result<Scenario, Problem> {
    static CACHE: Cache<([String; 2], Parameters), Scenario> = Cache::new();
    let bytes = values.values().map(|value| match value {
        Resolved::PerPeer(values) => size_of_val(&values[..]),
        Resolved::Text(text) => text.len(),
        _ => 0,
    });
    let read = || read_scenario(file, source, values).map(|(scenario, size)| (scenario, size + bytes.sum::<usize>()));
    CACHE.get(([file, source].map(String::from), values.clone()), read)
}

fn read_scenario(file: &str, source: &str, values: &Parameters) -> Result<(Scenario, usize), Problem> {
    run(file, source, |eval, fields, procedures| {
        let heap = eval.heap();
        let values = heap.alloc(AllocStruct(values.iter().map(|(name, value)| (name.as_str(), value_of(value, heap)))));
        let mut of = |name: &str| -> starlark::Result<Option<Value<'_>>> {
            let Some(value) = field(&fields, name).filter(|value| !value.is_none()) else { return Ok(None) };
            if !read::is_function(value) {
                return Ok(Some(value));
            }
            let (result, function) = (eval.eval_function(value, &[values], &[])?, value.to_str());
            let function = function.rsplit('.').next().unwrap_or_default();
            if result.is_none() && procedures.iter().any(|known| known == function) {
                return Err(bounded_operations::native(&format!(
                    "{name}: {function}(p) returned None; it has no return statement"
                )));
            }
            Ok(Some(result).filter(|result| !result.is_none()))
        };
        let names = programs::host_names(field(&fields, "protocol").unwrap_or_default());
        let faults = |value| {
            let mut faults = read::faults(value)?;
            hosts::resolve_all(&mut faults, &names).map(|()| faults)
        };
        let churn = |value| {
            let mut churn = read::churn(value)?;
            if let Churn::Exponential { peers, .. } = &mut churn {
                hosts::resolve(peers, &names)?;
            }
            Ok(churn)
        };
        Ok(Scenario {
            network: read_as("network", of("network")?, read::network)?.unwrap_or_default(),
            topology: match read_as("topology", of("topology")?, read::topology)? {
                None if !names.is_empty() => Some(Topology::Full),
                topology => topology,
            },
            disk: read_as("disk", of("disk")?, read::disk)?,
            faults: read_as("faults", of("faults")?, faults)?.unwrap_or_default(),
            churn: read_as("churn", of("churn")?, churn)?,
            stop: read_as("stop", of("stop")?, read::stop)?
                .unwrap_or(Stop::TargetsMet(std::time::Duration::from_secs(60))),
            printed: text::PRINTED.take(),
        })
    })
}

/// Returns whether a statement contains a `return`. Adds the names of functions without one to `procedures`.
fn has_return(statement: &AstStmt, procedures: &mut Vec<String>) -> bool {
    let mut found = matches!(statement.node, StmtP::Return(_));
    statement.visit_stmt(|inner| found |= has_return(inner, procedures));
    let StmtP::Def(function) = &statement.node else { return found };
    if !found {
        procedures.push(function.name.ident.clone());
    }
    false
}

/// Evaluates the file on a dedicated thread, then calls `take` with the arguments of `experiment()` and the names of
/// the functions without a `return`. Also returns the total size of the source and its heap, in bytes.
fn run<R: Send>(
    file: &str,
    source: &str,
    take: impl for<'v> FnOnce(&mut Evaluator<'v, '_, '_>, StructRef<'v>, &[String]) -> starlark::Result<R> + Send,
) -> Result<(R, usize), Problem> {
    let text_bytes = source.len();
    let dialect = Dialect {
        enable_load: false,
        enable_keyword_only_arguments: true,
        enable_top_level_stmt: true,
        ..Dialect::Standard
    };
    let source = precheck::prepare(file, source, &dialect)?;
    let evaluate = move || -> starlark::Result<Option<(R, usize)>> {
        let mut ast = AstModule::parse(file, source, &dialect)?;
        let mut procedures = Vec::new();
        has_return(ast.statement(), &mut procedures);
        bounded_operations::replace_operators(&mut ast);
        Module::with_temp_heap(|module| {
            let mut eval = Evaluator::new(&module);
            // Disable the garbage collector, which cannot see our references to the arguments of `experiment()`.
            eval.disable_gc();
            eval.set_max_tick_count(STEPS_MAX).map_err(starlark::Error::new_other)?;
            eval.set_max_heap_size(HEAP_MAX).map_err(starlark::Error::new_other)?;
            eval.set_max_callstack_size(CALLS_MAX).map_err(starlark::Error::new_other)?;
            eval.eval_module(ast, globals())?;
            let Some(fields) = module.extra_value().and_then(StructRef::from_value) else { return Ok(None) };
            Ok(Some((take(&mut eval, fields, &procedures)?, text_bytes + module.heap().allocated_bytes())))
        })
    };
    let file_problem = |message: &str| Problem::new(message).in_file(file);
    let evaluated = std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().name("experiment".into()).stack_size(STACK_BYTES);
        let thread = thread.spawn_scoped(scope, move || evaluate().map_err(|error| problem(file, &error)));
        let thread =
            thread.map_err(|error| file_problem(&format!("cannot start a thread to evaluate the file: {error}")))?;
        thread.join().map_err(|_| file_problem("the interpreter panicked on this file"))?
    })?;
    let next = "end the file with experiment(title = ..., protocol = ..., ...)";
    evaluated.ok_or_else(|| file_problem("the file does not call experiment()").next(next))
}

fn globals() -> &'static Globals {
    static GLOBALS: OnceLock<Globals> = OnceLock::new();
    GLOBALS.get_or_init(|| {
        GlobalsBuilder::standard()
            .with(bounded_operations::operations)
            .with(durations::operations)
            .with(text::functions)
            .with(functions::parameters)
            .with(functions::world)
            .with(functions::peers)
            .with(functions::faults)
            .with(adaptive::functions)
            .with(programs::functions)
            .with(hosts::functions)
            .with(super::requests::functions)
            .with(call::experiment_function)
            .build()
    })
}

fn field<'v>(fields: &StructRef<'v>, name: &str) -> Option<Value<'v>> {
    fields.iter().find(|(known, _)| known.as_str() == name).map(|(_, value)| value)
}

fn read_as<'v, T>(
    name: &str,
    value: Option<Value<'v>>,
    read: impl FnOnce(Value<'v>) -> anyhow::Result<T>,
) -> starlark::Result<Option<T>> {
    let read = value.map(read).transpose();
    read.map_err(|error| starlark::Error::new_native(anyhow::anyhow!("{name}: {error}")))
}

/// Converts a parameter value to Starlark. A per-peer parameter becomes the sum over all peers, a duration a string.
fn value_of<'v>(value: &Resolved, heap: Heap<'v>) -> Value<'v> {
    match value {
        Resolved::Count(count) => heap.alloc(*count),
        Resolved::Number(number) => heap.alloc(*number),
        Resolved::Flag(flag) => Value::new_bool(*flag),
        Resolved::Text(text) => heap.alloc(text.as_str()),
        Resolved::Span(span) => heap.alloc(humantime::format_duration(*span).to_string()),
        Resolved::PerPeer(values) => heap.alloc(values.iter().sum::<u64>()),
        _ => Value::new_none(),
    }
}

/// Converts a Starlark error to a problem with its location.
fn problem(file: &str, error: &starlark::Error) -> Problem {
    let text = error.without_diagnostic().to_string();
    let text = text.strip_prefix("Parse error: ").unwrap_or(&text);
    let (message, next) = match error.kind() {
        _ if text.contains("ticks has been exceeded") => {
            (format!("the file takes more than {STEPS_MAX} steps"), Some("simplify the experiment"))
        }
        _ if text.contains("Heap memory limit") => {
            let mib = HEAP_MAX >> 20;
            (format!("the file takes more than {mib} MiB of memory"), Some("simplify the experiment"))
        }
        ErrorKind::StackOverflow(_) => (format!("calls are nested more than {CALLS_MAX} deep"), None),
        _ => (text.lines().next().unwrap_or("the file cannot be evaluated").to_string(), None),
    };
    let mut problem = Problem::new(message).in_file(file);
    problem.next = next.map(Into::into);
    if let Some(span) = error.span() {
        let begin = span.resolve_span().begin;
        problem = problem.at(begin.line as u32 + 1, begin.column as u32 + 1);
        if matches!(error.kind(), ErrorKind::Parser(_)) {
            blame_foreign_operator(&mut problem, span.file.source_line(begin.line), begin.column);
        }
    }
    problem
}

/// Rewords a syntax error that is caused by an operator from another language. `column` may point inside the operator.
fn blame_foreign_operator(problem: &mut Problem, line: &str, column: usize) {
    let is_condition =
        problem.message.ends_with("'else'") || matches!(line.split_whitespace().next(), Some("if" | "elif"));
    for (start, (offset, _)) in line.char_indices().enumerate().take(column + 1).skip(column.saturating_sub(2)) {
        // Outside a condition, an unexpected "=" is more likely caused by a missing bracket.
        if let Some((operator, advice)) = foreign_operators::operator(&line[offset..])
            && start + operator.len() > column
            && (operator != "=" || is_condition)
        {
            (problem.message, problem.next) = (format!("unexpected \"{operator}\""), Some(advice.into()));
            problem.column = Some(start as u32 + 1);
            return;
        }
    }
}
