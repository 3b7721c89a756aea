//! Relations between domain names.

/// Returns whether `name` is `domain` or one of its subdomains. Ignores case, and a final dot in `domain`.
pub fn is_same_or_below(name: &str, domain: &str) -> bool {
    let domain = domain.strip_suffix('.').unwrap_or(domain);
    let split = name.len().checked_sub(domain.len()).filter(|split| name.is_char_boundary(*split));
    split.is_some_and(|split| {
        name[split..].eq_ignore_ascii_case(domain) && (split == 0 || name[..split].ends_with('.'))
    })
}

/// Returns whether two names are the same, or one is a subdomain of the other.
pub(crate) fn are_related(one: &str, other: &str) -> bool {
    is_same_or_below(one, other) || is_same_or_below(other, one)
}
