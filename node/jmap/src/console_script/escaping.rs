//! Keeps a user's `${…}` plain text in a script that requires `variables` (RFC 5229 §3).

/// The statement that an escaped text needs before it.
pub(super) const DEFINITION: &str = r#"set "dollar" "$";"#;
const PLAIN: &str = "${";
const ESCAPED: &str = "${dollar}{";

pub(super) fn escaped(text: &str) -> String {
    text.replace(PLAIN, ESCAPED)
}

pub(super) fn unescaped(text: &str) -> String {
    text.replace(ESCAPED, PLAIN)
}

pub(super) fn is_escaped(text: &str) -> bool {
    text.contains(ESCAPED)
}
