//! Writes text into Sieve scripts.

/// Quotes a text as a Sieve string (RFC 5228 §2.4.2).
pub fn quote(text: &str) -> String {
    let text = text.replace("\r\n", "\n").replace('\n', "\r\n").replace('\\', "\\\\").replace('"', "\\\"");
    format!("\"{text}\"")
}
