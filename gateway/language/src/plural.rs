//! Evaluates the plural rules of CLDR for whole numbers (Unicode Technical Standard 35, part 3, §5.1).

/// Returns whether a rule such as `n % 10 = 2..4 and n % 100 != 12..14` applies to a number. A malformed rule applies to
/// none.
pub(crate) fn applies(rule: &str, count: u64) -> bool {
    // Samples may follow.
    let condition = rule.split('@').next().unwrap_or_default();
    condition.split(" or ").any(|all| all.split(" and ").all(|relation| holds(relation, count) == Some(true)))
}

fn holds(relation: &str, count: u64) -> Option<bool> {
    let number = |text: &str| text.trim().parse::<u64>().ok();
    let (left, ranges) = relation.split_once('=')?;
    let is_negated = left.ends_with('!');
    let mut terms = left.trim_end_matches('!').split('%');
    let mut value = match terms.next()?.trim() {
        "n" | "i" => count,
        // The digits of the fraction, and the exponent.
        "v" | "w" | "f" | "t" | "c" | "e" => 0,
        _ => return None,
    };
    if let Some(modulus) = terms.next() {
        value = value.checked_rem(number(modulus)?)?;
    }
    let mut is_within = false;
    for range in ranges.split(',') {
        let (first, last) = range.split_once("..").unwrap_or((range, range));
        is_within |= (number(first)?..=number(last)?).contains(&value);
    }
    Some(is_within != is_negated)
}
