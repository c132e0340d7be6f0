//! The `experiment()` call, which defines an experiment.
#![allow(clippy::too_many_arguments, reason = "experiment files pass them by name")]

use starlark::environment::GlobalsBuilder;
use starlark::eval::Evaluator;
use starlark::starlark_module;
use starlark::values::Value;
use starlark::values::none::NoneType;
use starlark::values::structs::AllocStruct;

use super::read;

#[starlark_module]
pub(super) fn experiment_function(builder: &mut GlobalsBuilder) {
    /// Defines the experiment. A file calls it exactly once.
    fn experiment<'v>(
        #[starlark(require = named)] title: &'v str,
        #[starlark(require = named)] protocol: Value<'v>,
        #[starlark(require = named)] parameters: Option<Value<'v>>,
        #[starlark(require = named, default = "")] about: &'v str,
        #[starlark(require = named, default = "")] topic: &'v str,
        #[starlark(require = named)] network: Option<Value<'v>>,
        #[starlark(require = named)] topology: Option<Value<'v>>,
        #[starlark(require = named)] disk: Option<Value<'v>>,
        #[starlark(require = named)] faults: Option<Value<'v>>,
        #[starlark(require = named)] churn: Option<Value<'v>>,
        #[starlark(require = named)] stop: Option<Value<'v>>,
        #[starlark(require = named)] check: Option<Value<'v>>,
        #[starlark(require = named)] modes: Option<Value<'v>>,
        #[starlark(require = named)] seed: Option<Value<'v>>,
        #[starlark(require = named)] explore: Option<Value<'v>>,
        #[starlark(require = named)] explore_check: Option<Value<'v>>,
        #[starlark(require = named)] allow: Option<Value<'v>>,
        #[starlark(require = named)] watch: Option<Value<'v>>,
        #[starlark(require = named)] fixed: Option<Value<'v>>,
        eval: &mut Evaluator<'v, '_, '_>,
    ) -> anyhow::Result<NoneType> {
        anyhow::ensure!(!title.is_empty(), "the experiment needs a title");
        anyhow::ensure!(eval.module().extra_value().is_none(), "a file can call experiment() only once");
        // Validate the arguments here, so that errors point at this call.
        let mut declared = read::parameters(parameters, protocol)?;
        read::fixed(fixed, &mut declared)?;
        read::explore(explore, &declared)?;
        read::watch(watch, &declared)?;
        super::programs::protocol(protocol)?;
        read::seed(seed)?;
        read::allow(allow)?;
        read::strings("modes", modes)?;
        read::strings("check", check)?;
        read::strings("explore_check", explore_check)?;
        validate(network, read::network)?;
        validate(topology, read::topology)?;
        validate(disk, read::disk)?;
        validate(faults, read::faults)?;
        validate(churn, read::churn)?;
        validate(stop, read::stop)?;
        let heap = eval.heap();
        let or_none = |value: Option<Value<'v>>| value.unwrap_or_else(Value::new_none);
        let arguments = heap.alloc(AllocStruct([
            ("title", heap.alloc(title)),
            ("about", heap.alloc(about)),
            ("topic", heap.alloc(topic)),
            ("protocol", protocol),
            ("parameters", or_none(parameters)),
            ("network", or_none(network)),
            ("topology", or_none(topology)),
            ("disk", or_none(disk)),
            ("faults", or_none(faults)),
            ("churn", or_none(churn)),
            ("stop", or_none(stop)),
            ("check", or_none(check)),
            ("modes", or_none(modes)),
            ("seed", or_none(seed)),
            ("explore", or_none(explore)),
            ("explore_check", or_none(explore_check)),
            ("allow", or_none(allow)),
            ("watch", or_none(watch)),
            ("fixed", or_none(fixed)),
        ]));
        eval.module().set_extra_value(arguments);
        Ok(NoneType)
    }
}

/// Validates an argument, unless it is a function, whose result depends on the parameter values.
fn validate<'v, T>(value: Option<Value<'v>>, check: impl FnOnce(Value<'v>) -> anyhow::Result<T>) -> anyhow::Result<()> {
    match value {
        Some(value) if !value.is_none() && !read::is_function(value) => check(value).map(drop),
        _ => Ok(()),
    }
}
