//! Evaluates the expression of a constant, and writes its value in units that people read.

use super::source::Source;

/// Units of time in milliseconds, each with the name of its constructor of `Duration`.
const TIMES: [(u64, &str, &str); 5] = [
    (24 * 60 * 60 * 1000, "day", "days"),
    (60 * 60 * 1000, "hour", "hours"),
    (60 * 1000, "minute", "mins"),
    (1000, "second", "secs"),
    (1, "millisecond", "millis"),
];

/// Units of size in bytes.
const SIZES: [(u64, &str); 3] = [(1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Value {
    Number(u64),
    Milliseconds(u64),
}

/// Evaluates numbers, `<<`, `+`, `-`, `*`, `/`, constructors of `Duration`, and the names of other constants in
/// `sources`. Of `if cfg!(test)` it takes the `else` branch. Returns `None` for anything else.
pub(super) fn evaluate(expression: &str, sources: &[Source]) -> Option<Value> {
    let expression = expression.trim();
    let number = |expression: &str| match evaluate(expression, sources)? {
        Value::Number(number) => Some(number),
        Value::Milliseconds(_) => None,
    };
    if let Some(call) = expression.strip_prefix("Duration::from_") {
        let (name, argument) = call.strip_suffix(')')?.split_once('(')?;
        let (factor, ..) = TIMES.iter().find(|(.., constructor)| *constructor == name)?;
        return Some(Value::Milliseconds(number(argument)? * factor));
    }
    if let Some(branches) = expression.strip_prefix("if cfg!(test) {") {
        return evaluate(branches.split_once("} else {")?.1.strip_suffix('}')?, sources);
    }
    // The last operator of the lowest precedence is applied last.
    let operator =
        [&['<'][..], &['+', '-'], &['*', '/']].into_iter().find_map(|signs| expression.rfind(signs));
    if let Some(at) = operator {
        let (left, right) = (&expression[..at], number(&expression[at + 1..])?);
        return Some(Value::Number(match &expression[at..=at] {
            "<" => number(left.strip_suffix('<')?)? << right,
            "+" => number(left)? + right,
            "-" => number(left)? - right,
            "*" => number(left)? * right,
            _ => number(left)? / right,
        }));
    }
    expression.replace('_', "").parse().map(Value::Number).ok().or_else(|| constant(expression, sources))
}

/// Returns the value of the constant with this name. Several constants with the name must have the same value.
fn constant(name: &str, sources: &[Source]) -> Option<Value> {
    let start = format!("const {name}: ");
    let declarations = sources.iter().filter_map(|source| source.text.split_once(&start));
    let mut values = declarations.map(|(_, rest)| evaluate(expression(rest)?, sources));
    let first = values.next()??;
    values.all(|other| other == Some(first)).then_some(first)
}

/// Returns the expression of the declaration with which the text begins.
pub(super) fn expression(declaration: &str) -> Option<&str> {
    Some(declaration.split_once('=')?.1.split_once(';')?.0)
}

/// Returns the value with its unit. The name of the constant or setting tells the unit of a number.
pub(super) fn shown(name: &str, value: Value) -> String {
    let name = name.to_ascii_lowercase();
    match value {
        Value::Milliseconds(time) => {
            let (factor, unit, _) = TIMES.into_iter().find(|unit| time.is_multiple_of(unit.0)).expect("1 ms");
            counted(time / factor, unit)
        }
        Value::Number(seconds) if name.ends_with("_seconds") => {
            shown("", Value::Milliseconds(seconds * 1000))
        }
        Value::Number(days) if name.ends_with("_days") => counted(days, "day"),
        Value::Number(kib) if name.ends_with("_kib") => size(kib << 10),
        Value::Number(bytes) if name.contains("octets") => size(bytes),
        Value::Number(number) => grouped(number),
    }
}

fn size(bytes: u64) -> String {
    let unit = SIZES.into_iter().find(|unit| bytes.is_multiple_of(unit.0));
    unit.map_or_else(
        || counted(bytes, "byte"),
        |(factor, unit)| format!("{} {unit}", grouped(bytes / factor)),
    )
}

fn counted(number: u64, unit: &str) -> String {
    format!("{} {unit}{}", grouped(number), if number == 1 { "" } else { "s" })
}

fn grouped(number: u64) -> String {
    if number < 1000 {
        number.to_string()
    } else {
        format!("{},{:03}", grouped(number / 1000), number % 1000)
    }
}

#[test]
fn expressions_are_shown_in_units_or_refused() {
    let text = "const A: usize = 2 << 20;\nconst B: u8 = 1;".to_owned();
    let other = "const B: u8 = 2;".to_owned();
    let sources = [text, other].map(|text| Source { path: String::new(), text });
    for (name, expression, expected) in [
        ("X_OCTETS", "A / 8 * 3", Some("768 KiB")),
        ("X_OCTETS", "80_000", Some("80,000 bytes")),
        ("X", "1 << 10 - 2 * 3 - 1", Some("8")),
        ("X", "if cfg!(test) { 5 } else { 2_000_000 }", Some("2,000,000")),
        ("X", "Duration::from_secs(60 * 60)", Some("1 hour")),
        ("x_seconds", "90", Some("90 seconds")),
        ("X", "(1 + 2) * 3", None),
        ("X", "size_of::<u64>()", None),
        ("X", "B", None),
    ] {
        let found = evaluate(expression, &sources).map(|value| shown(name, value));
        assert_eq!(found.as_deref(), expected, "{expression}");
    }
}
