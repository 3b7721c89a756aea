//! Ids of app passwords, tokens and sessions as text: 32 hexadecimal digits.

/// Formats an id.
pub fn format(id: [u8; 16]) -> String {
    format!("{:032x}", u128::from_be_bytes(id))
}

/// Parses an id; `None` for any other text.
pub fn parse(text: &str) -> Option<[u8; 16]> {
    let number = u128::from_str_radix(text, 16).ok().filter(|_| text.len() == 32 && !text.starts_with('+'));
    number.map(u128::to_be_bytes)
}
