//! Length-bounded versions of Python's string formatting, string methods and `print`.

use std::cell::RefCell;
use std::fmt::{self, Write};

use anyhow::{Context, bail, ensure};
use starlark::collections::SmallMap;
use starlark::environment::GlobalsBuilder;
use starlark::starlark_module;
use starlark::values::float::UnpackFloat;
use starlark::values::none::NoneType;
use starlark::values::tuple::{TupleRef, UnpackTuple};
use starlark::values::{Heap, UnpackValue, Value};

use super::bounded_operations::LENGTH_MAX;

/// Maximum number of lines kept from a file's `print` calls.
const PRINTED_MAX: usize = 100;

/// Maximum length of a list or dict when formatted as a string. This also bounds recursion into nested containers.
const CONTAINER_MAX: usize = 2_000;

thread_local! {
    /// The `print` output of the file that this thread evaluates.
    pub(super) static PRINTED: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

#[starlark_module]
pub(super) fn functions(builder: &mut GlobalsBuilder) {
    fn str<'v>(value: Value<'v>) -> anyhow::Result<String> {
        text(value)
    }

    fn repr<'v>(value: Value<'v>) -> anyhow::Result<String> {
        literal(value)
    }

    fn print<'v>(
        #[starlark(args)] values: UnpackTuple<Value<'v>>,
        #[starlark(require = named, default = " ")] sep: &str,
    ) -> anyhow::Result<NoneType> {
        let line = join(sep, values.items.into_iter().map(text))?;
        PRINTED.with_borrow_mut(|printed| match printed.len() {
            ..PRINTED_MAX => printed.push(line),
            PRINTED_MAX => printed.push(format!("(only the first {PRINTED_MAX} lines are shown)")),
            _ => {}
        });
        Ok(NoneType)
    }

    fn _format<'v>(
        #[starlark(require = pos)] template: &str,
        #[starlark(args)] values: UnpackTuple<Value<'v>>,
        #[starlark(kwargs)] named: SmallMap<String, Value<'v>>,
    ) -> anyhow::Result<String> {
        let (mut out, mut rest, mut next) = (String::new(), template, values.items.iter());
        while let Some((before, field)) = rest.split_once('{') {
            out += &before.replace("}}", "}");
            if let Some(after) = field.strip_prefix('{') {
                out.push('{');
                rest = after;
                continue;
            }
            let (field, after) = field.split_once('}').context("a { in the format string is not closed")?;
            let (name, spec) = field.split_once(':').unwrap_or((field, ""));
            let (name, conversion) = name.split_once('!').unwrap_or((name, ""));
            let value = match name.parse::<usize>() {
                _ if name.is_empty() => next.next(),
                Ok(index) => values.items.get(index),
                Err(_) => named.get(name),
            };
            let value = value.with_context(|| format!("there is no value for {{{field}}}"))?;
            let spec = if conversion == "r" { format!("{spec}r") } else { spec.into() };
            out = bounded(out + formatted(*value, &spec)?.as_str())?;
            rest = after;
        }
        bounded(out + rest.replace("}}", "}").as_str())
    }

    fn _join<'v>(separator: &str, items: Value<'v>, heap: Heap<'v>) -> anyhow::Result<String> {
        let string = |item: Value<'v>| item.unpack_str().map(Into::into).context("join() takes strings; use str()");
        join(separator, items.iterate(heap).map_err(starlark::Error::into_anyhow)?.map(string))
    }

    fn _replace(text: &str, old: &str, new: &str, count: Option<i32>) -> anyhow::Result<String> {
        let count = count.and_then(|count| usize::try_from(count).ok()).unwrap_or(usize::MAX);
        within(text.matches(old).take(count).count() * new.len())?;
        bounded(text.replacen(old, new, count))
    }

    fn _ljust(text: &str, width: usize, #[starlark(default = " ")] fill: &str) -> anyhow::Result<String> {
        padded(text, width, fill.parse()?, '<')
    }

    fn _rjust(text: &str, width: usize, #[starlark(default = " ")] fill: &str) -> anyhow::Result<String> {
        padded(text, width, fill.parse()?, '>')
    }
}

/// Implements Python's `template % values`.
pub(super) fn percent(template: &str, values: Value<'_>) -> anyhow::Result<String> {
    let single = [values];
    let mut values = TupleRef::from_value(values).map_or(&single[..], |tuple| tuple.content()).iter();
    let (mut out, mut rest) = (String::new(), template);
    while let Some((before, field)) = rest.split_once('%') {
        let end =
            field.find(|c: char| c.is_ascii_alphabetic() || c == '%').context("a % has no conversion; write %%")?;
        let (spec, after) = field.split_at(end + 1);
        out += before;
        if spec == "%" {
            out.push('%');
        } else {
            let value = values.next().context("there are too few values for the format string")?;
            let align = if spec.starts_with('0') { "" } else { ">" };
            let spec = match spec.strip_prefix('-') {
                Some(spec) => format!("<{spec}"),
                None => format!("{align}{spec}"),
            };
            out = bounded(out + formatted(*value, &spec)?.as_str())?;
        }
        rest = after;
    }
    ensure!(values.next().is_none(), "there are too many values for the format string");
    bounded(out + rest)
}

/// Formats a value according to a spec of the form `[[fill]align][+][0][width][.precision][type]`.
fn formatted(value: Value<'_>, spec: &str) -> anyhow::Result<String> {
    let (fill, align, rest) = match spec.char_indices().take(2).filter(|(_, c)| "<>^".contains(*c)).last() {
        Some((at, align)) => (spec[..at].chars().next(), Some(align), &spec[at + 1..]),
        None => (None, None, spec),
    };
    let (has_plus, rest) = rest.strip_prefix('+').map_or((false, rest), |rest| (true, rest));
    let (sizes, kind) = rest.split_at(rest.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(rest.len()));
    let (width, precision) = sizes.split_once('.').unwrap_or((sizes, ""));
    let is_zero_padded = width.starts_with('0');
    let width = if width.is_empty() { 0 } else { within(width.parse()?)? };
    let precision = if precision.is_empty() { None } else { Some(within(precision.parse()?)?) };
    let number = UnpackFloat::unpack_value(value).ok().flatten().map(|number| number.0);
    let integer = |number: f64| i64::unpack_value(value).ok().flatten().unwrap_or(number as i64);
    let text = match (kind, number, precision) {
        ("" | "s" | "g", _, None) => text(value)?,
        ("" | "s", None, Some(length)) => text(value)?.chars().take(length).collect(),
        ("r", ..) => literal(value)?,
        ("d" | "i", Some(number), None) => integer(number).to_string(),
        ("x", Some(number @ 0.0..), None) => format!("{:x}", integer(number)),
        ("f", Some(number), _) => format!("{number:.*}", precision.unwrap_or(6)),
        ("%", Some(number), _) => format!("{:.*}%", precision.unwrap_or(6), number * 100.0),
        _ => bail!("the format {rest:?} is not supported for a value of type {}", value.get_type()),
    };
    let (sign, digits) = match text.strip_prefix('-').filter(|_| number.is_some()) {
        Some(digits) => ("-", digits),
        None => (if has_plus { "+" } else { "" }, &*text),
    };
    if is_zero_padded && align.is_none() {
        return Ok(format!("{sign}{}", padded(digits, width.saturating_sub(sign.len()), '0', '>')?));
    }
    let align = align.unwrap_or(if number.is_some() { '>' } else { '<' });
    padded(&format!("{sign}{digits}"), width, fill.unwrap_or(if is_zero_padded { '0' } else { ' ' }), align)
}

fn padded(text: &str, width: usize, fill: char, align: char) -> anyhow::Result<String> {
    let missing = within(width)?.saturating_sub(text.chars().count());
    let left = match align {
        '<' => 0,
        '^' => missing / 2,
        _ => missing,
    };
    let fill = |count| fill.to_string().repeat(count);
    Ok(format!("{}{text}{}", fill(left), fill(missing - left)))
}

fn join(separator: &str, items: impl Iterator<Item = anyhow::Result<String>>) -> anyhow::Result<String> {
    items.enumerate().try_fold(String::new(), |all, (nth, item)| {
        bounded(all + if nth == 0 { "" } else { separator } + item?.as_str())
    })
}

fn text(value: Value<'_>) -> anyhow::Result<String> {
    match value.unpack_str() {
        Some(text) => Ok(text.into()),
        None => literal(value),
    }
}

/// Returns a value's `repr`, with a length limit: nested lists that share items can have exponentially long text.
fn literal(value: Value<'_>) -> anyhow::Result<String> {
    struct Limited(String);
    impl Write for Limited {
        fn write_str(&mut self, text: &str) -> fmt::Result {
            self.0 += text;
            if self.0.len() > CONTAINER_MAX { Err(fmt::Error) } else { Ok(()) }
        }
    }
    let mut out = Limited(String::new());
    ensure!(write!(out, "{value}").is_ok(), "the value's text would be longer than {CONTAINER_MAX}");
    Ok(out.0)
}

fn within(length: usize) -> anyhow::Result<usize> {
    ensure!(length as u64 <= LENGTH_MAX, "the result would be longer than {LENGTH_MAX}");
    Ok(length)
}

fn bounded(text: String) -> anyhow::Result<String> {
    within(text.len()).map(|_| text)
}
