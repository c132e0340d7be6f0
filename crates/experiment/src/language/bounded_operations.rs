//! Size-bounded replacements for the Starlark operations that can grow a value.

use std::collections::HashMap;

use starlark::environment::GlobalsBuilder;
use starlark::eval::Evaluator;
use starlark::starlark_module;
use starlark::syntax::AstModule;
use starlark::values::list::AllocList;
use starlark::values::{Heap, UnpackValue, Value};

use super::{data, durations, text};

/// Maximum length of a string or list that an operation may produce.
pub(super) const LENGTH_MAX: u64 = 10_000;

/// Maps each rewritten operator to its replacement function, defined below or in [`durations`].
const OPERATORS: [(&str, &str); 14] = [
    ("+", "_plus"),
    ("*", "_times"),
    ("%", "_remainder"),
    ("<<", "_shift"),
    ("|", "_union"),
    ("-", "_minus"),
    ("/", "_over"),
    ("//", "_floor_over"),
    ("<", "_lt"),
    ("<=", "_le"),
    (">", "_gt"),
    (">=", "_ge"),
    ("==", "_eq"),
    ("!=", "_ne"),
];

/// Replaces the operators that can grow a value with bounded ones.
pub(super) fn replace_operators(module: &mut AstModule) {
    let replacements = OPERATORS.map(|(operator, function)| (operator.to_string(), function.to_string()));
    module.replace_binary_operators(&HashMap::from(replacements));
}

#[starlark_module]
pub(super) fn operations(builder: &mut GlobalsBuilder) {
    fn _plus<'v>(left: Value<'v>, right: Value<'v>, heap: Heap<'v>) -> starlark::Result<Value<'v>> {
        plus(left, right, heap)
    }

    /// `+=`, which extends a list in place.
    fn _add_to<'v>(left: Value<'v>, right: Value<'v>, eval: &mut Evaluator<'v, '_, '_>) -> starlark::Result<Value<'v>> {
        if left.get_type() == "list" { extend(left, right, eval).map(|_| left) } else { plus(left, right, eval.heap()) }
    }

    fn _extend<'v>(list: Value<'v>, more: Value<'v>, eval: &mut Evaluator<'v, '_, '_>) -> starlark::Result<Value<'v>> {
        extend(list, more, eval)
    }

    fn _times<'v>(left: Value<'v>, right: Value<'v>, heap: Heap<'v>) -> starlark::Result<Value<'v>> {
        if let Some(duration) = durations::apply(left, "*", right, heap) {
            return duration;
        }
        let times = |value: Value<'v>| value.unpack_i32().map_or(1, |times| u64::from(times.unsigned_abs()));
        bound(length(left).saturating_mul(times(right)).max(length(right).saturating_mul(times(left))))?;
        check_int_range(left.mul(right, heap)?)
    }

    fn _remainder<'v>(left: Value<'v>, right: Value<'v>, heap: Heap<'v>) -> starlark::Result<Value<'v>> {
        durations::apply(left, "%", right, heap).unwrap_or_else(|| match left.unpack_str() {
            Some(template) => {
                text::percent(template, right).map(|text| heap.alloc(text)).map_err(starlark::Error::new_native)
            }
            None => left.percent(right, heap),
        })
    }

    fn _shift<'v>(left: Value<'v>, right: Value<'v>, heap: Heap<'v>) -> starlark::Result<Value<'v>> {
        if !right.unpack_i32().is_some_and(|by| (0..=62).contains(&by)) {
            return Err(native("a shift count must be 0 to 62"));
        }
        check_int_range(left.left_shift(right, heap)?)
    }

    fn _union<'v>(left: Value<'v>, right: Value<'v>, heap: Heap<'v>) -> starlark::Result<Value<'v>> {
        bound(length(left).saturating_add(length(right)))?;
        left.bit_or(right, heap)
    }

    /// Returns the integers from `first` up to but excluding `end`, as a list.
    fn range<'v>(
        first: i64,
        end: Option<i64>,
        #[starlark(default = 1)] step: i64,
        heap: Heap<'v>,
    ) -> anyhow::Result<Value<'v>> {
        let (first, end) = end.map_or((0, first), |end| (first, end));
        anyhow::ensure!(step != 0, "the step of a range must not be 0");
        let (span, stride) = (i128::from(end) - i128::from(first), i128::from(step));
        let len = if (span > 0) == (stride > 0) { (span.abs() + stride.abs() - 1) / stride.abs() } else { 0 };
        anyhow::ensure!(len <= i128::from(LENGTH_MAX), "a range of {len} is longer than {LENGTH_MAX}");
        Ok(heap.alloc(AllocList((0..len).map(|index| (i128::from(first) + stride * index) as i64))))
    }

    /// Disabled, because it would bypass the bounded replacements of methods.
    fn getattr<'v>(#[starlark(args)] arguments: Value<'v>) -> anyhow::Result<String> {
        let _ = arguments;
        anyhow::bail!("getattr() is not supported")
    }
}

fn plus<'v>(left: Value<'v>, right: Value<'v>, heap: Heap<'v>) -> starlark::Result<Value<'v>> {
    if let Some(network) = data::sum(left, right, heap) {
        return network.map_err(starlark::Error::new_native);
    }
    bound(length(left).saturating_add(length(right)))?;
    durations::apply(left, "+", right, heap).unwrap_or_else(|| check_int_range(left.add(right, heap)?))
}

fn extend<'v>(list: Value<'v>, more: Value<'v>, eval: &mut Evaluator<'v, '_, '_>) -> starlark::Result<Value<'v>> {
    let items: Vec<Value<'v>> = more.iterate(eval.heap())?.take(LENGTH_MAX as usize + 1).collect();
    bound(length(list) + items.len() as u64)?;
    eval.eval_function(list.get_attr_error("extend", eval.heap())?, &[eval.heap().alloc(items)], &[])
}

fn length(value: Value<'_>) -> u64 {
    value.length().map_or(0, |length| u64::try_from(length).unwrap_or(0))
}

fn bound(length: u64) -> starlark::Result<()> {
    if length > LENGTH_MAX {
        return Err(native(&format!("the result would be longer than {LENGTH_MAX}")));
    }
    Ok(())
}

/// Rejects integers beyond 64 bits, which could otherwise grow without bound.
fn check_int_range<'v>(value: Value<'v>) -> starlark::Result<Value<'v>> {
    match i64::unpack_value(value) {
        Ok(None) if value.get_type() == "int" => Err(native("the number is too large")),
        Err(_) if value.get_type() == "int" => Err(native("the number is too large")),
        _ => Ok(value),
    }
}

pub(super) fn native(message: &str) -> starlark::Error {
    starlark::Error::new_native(anyhow::anyhow!("{message}"))
}
