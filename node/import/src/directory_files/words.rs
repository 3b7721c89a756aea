//! Names of columns and values that mean the same in every import file, however they are spelled.

/// How databases, spreadsheets and scripts write a missing value. Case matters, because Nan is a name.
const NULLS: [&str; 13] =
    ["NULL", "null", "Null", "\\N", "\\\\N", "None", "NaN", "N/A", "n/a", "#N/A", "#NV", "<NA>", "undefined"];

/// Returns a value without surrounding space, or an empty text if it is a spelling of NULL.
pub(super) fn value(text: &str) -> &str {
    let text = text.trim();
    let inner = text.trim_matches(['(', ')', '<', '>', '[', ']', '{', '}', '\'', '"', '$']);
    let is_enclosed = inner.len() < text.len()
        && ["null", "nil", "none"].iter().any(|null| inner.eq_ignore_ascii_case(null));
    if is_enclosed || NULLS.contains(&text) { "" } else { text }
}

/// Returns a name in lower case, without spaces and punctuation, and without the remarks that Google and
/// Microsoft append to the names of columns.
pub(super) fn fold(name: &str) -> String {
    let folded: String =
        name.chars().filter(|character| character.is_alphanumeric()).flat_map(char::to_lowercase).collect();
    let remarks = ["required", "readonly", "uploadonly", "yesno"];
    remarks.iter().fold(folded.as_str(), |name, remark| name.strip_suffix(remark).unwrap_or(name)).to_owned()
}
