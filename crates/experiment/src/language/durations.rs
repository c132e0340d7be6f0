//! Arithmetic and comparisons on durations, which are strings such as `"250ms"`.

use std::cmp::Ordering;
use std::sync::LazyLock;
use std::time::Duration;

use starlark::collections::SmallMap;
use starlark::environment::{Globals, GlobalsBuilder};
use starlark::eval::Evaluator;
use starlark::starlark_module;
use starlark::values::float::UnpackFloat;
use starlark::values::tuple::UnpackTuple;
use starlark::values::{Heap, UnpackValue, Value};

use super::bounded_operations::native;
use crate::units::{SPAN_MAX, span};

/// Converts a duration string to nanoseconds. The string must have a unit.
fn nanos(value: Value<'_>) -> Option<f64> {
    let looks_like_duration =
        |text: &&str| text.starts_with(|c: char| c.is_ascii_digit()) && text.ends_with(char::is_alphabetic);
    span(value.unpack_str().filter(looks_like_duration)?).ok().map(|span| span.as_nanos() as f64)
}

/// Evaluates `left operator right` if the operands are two durations, or a duration and a number.
pub(super) fn apply<'v>(
    left: Value<'v>,
    operator: &str,
    right: Value<'v>,
    heap: Heap<'v>,
) -> Option<starlark::Result<Value<'v>>> {
    let number = |value| UnpackFloat::unpack_value(value).ok().flatten().map(|number| number.0);
    let result = match (nanos(left), operator, nanos(right)) {
        (Some(left), "+", Some(right)) => left + right,
        (Some(left), "-", Some(right)) => left - right,
        (Some(left), "%", Some(right)) => left % right,
        (Some(left), "/", Some(right @ 1.0..)) => return Some(Ok(heap.alloc(left / right))),
        (Some(left), "//", Some(right @ 1.0..)) => return Some(Ok(heap.alloc((left / right) as i64))),
        (Some(left), "*", None) => left * number(right)?,
        (None, "*", Some(right)) => number(left)? * right,
        (Some(left), "/" | "//", None) => left / number(right)?,
        _ => return None,
    };
    if !(0.0..=SPAN_MAX.as_nanos() as f64).contains(&result) {
        return Some(Err(native(&format!("{left} {operator} {right} is not a duration between 0 and a year"))));
    }
    Some(Ok(heap.alloc(humantime::format_duration(Duration::from_nanos(result.round() as u64)).to_string())))
}

fn compare<'v>(left: Value<'v>, right: Value<'v>) -> starlark::Result<Ordering> {
    match (nanos(left), nanos(right)) {
        (Some(left), Some(right)) => Ok(left.total_cmp(&right)),
        _ => left.compare(right),
    }
}

fn equals<'v>(left: Value<'v>, right: Value<'v>) -> starlark::Result<bool> {
    match (nanos(left), nanos(right)) {
        (Some(left), Some(right)) => Ok(left == right),
        _ => left.equals(right),
    }
}

/// Calls the standard `min`, `max` or `sorted`. Without a `key`, duration strings are compared as durations.
fn ordering<'v>(
    name: &str,
    values: &[Value<'v>],
    named: &SmallMap<String, Value<'v>>,
    eval: &mut Evaluator<'v, '_, '_>,
) -> starlark::Result<Value<'v>> {
    static STANDARD: LazyLock<Globals> = LazyLock::new(|| GlobalsBuilder::standard().with(key).build());
    let function =
        |name| STANDARD.iter().find(|(known, _)| *known == name).map(|(_, it)| it.to_value()).unwrap_or_default();
    let items = if let [list] = values { list.iterate(eval.heap())?.collect() } else { values.to_vec() };
    let mut named: Vec<(&str, Value<'v>)> = named.iter().map(|(name, value)| (name.as_str(), *value)).collect();
    if named.iter().all(|(name, _)| *name != "key") && items.iter().all(|item| nanos(*item).is_some()) {
        named.push(("key", function("_nanos")));
    }
    eval.eval_function(function(name), values, &named)
}

#[starlark_module]
fn key(builder: &mut GlobalsBuilder) {
    fn _nanos<'v>(value: Value<'v>) -> anyhow::Result<f64> {
        Ok(nanos(value).unwrap_or_default())
    }
}

#[starlark_module]
pub(super) fn operations(builder: &mut GlobalsBuilder) {
    fn _minus<'v>(left: Value<'v>, right: Value<'v>, heap: Heap<'v>) -> starlark::Result<Value<'v>> {
        apply(left, "-", right, heap).unwrap_or_else(|| left.sub(right, heap))
    }

    fn _over<'v>(left: Value<'v>, right: Value<'v>, heap: Heap<'v>) -> starlark::Result<Value<'v>> {
        apply(left, "/", right, heap).unwrap_or_else(|| left.div(right, heap))
    }

    fn _floor_over<'v>(left: Value<'v>, right: Value<'v>, heap: Heap<'v>) -> starlark::Result<Value<'v>> {
        apply(left, "//", right, heap).unwrap_or_else(|| left.floor_div(right, heap))
    }

    fn _lt<'v>(left: Value<'v>, right: Value<'v>) -> starlark::Result<bool> {
        compare(left, right).map(Ordering::is_lt)
    }

    fn _le<'v>(left: Value<'v>, right: Value<'v>) -> starlark::Result<bool> {
        compare(left, right).map(Ordering::is_le)
    }

    fn _gt<'v>(left: Value<'v>, right: Value<'v>) -> starlark::Result<bool> {
        compare(left, right).map(Ordering::is_gt)
    }

    fn _ge<'v>(left: Value<'v>, right: Value<'v>) -> starlark::Result<bool> {
        compare(left, right).map(Ordering::is_ge)
    }

    fn _eq<'v>(left: Value<'v>, right: Value<'v>) -> starlark::Result<bool> {
        equals(left, right)
    }

    fn _ne<'v>(left: Value<'v>, right: Value<'v>) -> starlark::Result<bool> {
        equals(left, right).map(|is_equal| !is_equal)
    }

    fn min<'v>(
        #[starlark(args)] values: UnpackTuple<Value<'v>>,
        #[starlark(kwargs)] named: SmallMap<String, Value<'v>>,
        eval: &mut Evaluator<'v, '_, '_>,
    ) -> starlark::Result<Value<'v>> {
        ordering("min", &values.items, &named, eval)
    }

    fn max<'v>(
        #[starlark(args)] values: UnpackTuple<Value<'v>>,
        #[starlark(kwargs)] named: SmallMap<String, Value<'v>>,
        eval: &mut Evaluator<'v, '_, '_>,
    ) -> starlark::Result<Value<'v>> {
        ordering("max", &values.items, &named, eval)
    }

    fn sorted<'v>(
        #[starlark(args)] values: UnpackTuple<Value<'v>>,
        #[starlark(kwargs)] named: SmallMap<String, Value<'v>>,
        eval: &mut Evaluator<'v, '_, '_>,
    ) -> starlark::Result<Value<'v>> {
        ordering("sorted", &values.items, &named, eval)
    }
}
