//! Strings with references to variables (RFC 5229 §3) and encoded characters (RFC 5228 §2.4.2.4).

/// A string of a script; constant unless it refers to variables.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Template {
    /// The string before expansion.
    pub(super) source: String,
    /// Empty if the string is constant.
    pub(super) pieces: Vec<Piece>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Piece {
    Literal(String),
    Variable(Variable),
}

/// The name of a variable. Names are in lower case.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Variable {
    /// `${1}`: the text that a wildcard or regex group matched in the last match.
    Match(usize),
    /// A variable of the script, or of all scripts if the script declares it `global`.
    Named(String),
    /// `${global.name}` (RFC 6609 §3.4.2).
    Global(String),
}

impl Variable {
    /// Returns the length of the name, which a lookup has to read.
    pub(super) fn name_octets(&self) -> usize {
        match self {
            Self::Match(_) => 0,
            Self::Named(name) | Self::Global(name) => name.len(),
        }
    }

    /// Parses the name between `${` and `}`.
    pub(super) fn parse(name: &str) -> Option<Self> {
        if !name.is_empty() && name.bytes().all(|octet| octet.is_ascii_digit()) {
            return Some(Self::Match(name.parse().unwrap_or(usize::MAX)));
        }
        let name = name.to_ascii_lowercase();
        match name.split_once('.') {
            Some(("global", rest)) if is_identifier(rest) => Some(Self::Global(rest.into())),
            None if is_identifier(&name) => Some(Self::Named(name)),
            _ => None,
        }
    }
}

/// Returns the text up to the closing brace. Gives up at the next `$`, which keeps parsing linear.
fn braced(text: &str) -> Option<&str> {
    text.find(['}', '$']).filter(|end| text.as_bytes()[*end] == b'}').map(|end| &text[..end])
}

fn is_identifier(name: &str) -> bool {
    name.bytes().all(|octet| octet.is_ascii_alphanumeric() || octet == b'_')
        && name.bytes().next().is_some_and(|first| !first.is_ascii_digit())
}

impl Template {
    /// Creates a string that is not expanded.
    pub(super) fn constant(source: impl Into<String>) -> Self {
        Self { source: source.into(), pieces: Vec::new() }
    }

    /// Finds the references to variables. Text that looks like a reference but is invalid stays as it is.
    pub(super) fn parse(source: String) -> Self {
        let mut pieces = Vec::new();
        let mut literal = String::new();
        let mut rest = source.as_str();
        while let Some(start) = rest.find("${") {
            literal.push_str(&rest[..start]);
            let inner = &rest[start + 2..];
            let name = braced(inner);
            match name.and_then(|name| Some((Variable::parse(name)?, name.len()))) {
                Some((variable, length)) => {
                    if !literal.is_empty() {
                        pieces.push(Piece::Literal(std::mem::take(&mut literal)));
                    }
                    pieces.push(Piece::Variable(variable));
                    rest = &inner[length + 1..];
                }
                None => {
                    literal.push_str("${");
                    rest = inner;
                }
            }
        }
        literal.push_str(rest);
        if !pieces.is_empty() && !literal.is_empty() {
            pieces.push(Piece::Literal(literal));
        }
        Self { source, pieces }
    }

    /// Returns whether the string refers to no variable.
    pub(super) fn is_constant(&self) -> bool {
        self.pieces.is_empty()
    }
}

/// Replaces `${hex:…}` and `${unicode:…}`. Fails for a number that is not a Unicode character.
pub(super) fn decode_characters(source: &str) -> Result<String, String> {
    let mut text = Vec::with_capacity(source.len());
    let mut rest = source;
    while let Some(start) = rest.find("${") {
        text.extend_from_slice(&rest.as_bytes()[..start]);
        let inner = &rest[start + 2..];
        let found = braced(inner).and_then(|text| Some((encoded(text)?, text.len())));
        match found {
            Some((characters, end)) => {
                text.extend(characters?);
                rest = &inner[end + 1..];
            }
            None => {
                text.extend_from_slice(b"${");
                rest = inner;
            }
        }
    }
    text.extend_from_slice(rest.as_bytes());
    Ok(String::from_utf8_lossy(&text).into_owned())
}

/// Returns the octets of `hex:…` or `unicode:…`, or `None` if the text is neither.
fn encoded(text: &str) -> Option<Result<Vec<u8>, String>> {
    let (kind, numbers) = text.split_once(':')?;
    let digits = match kind.to_ascii_lowercase().as_str() {
        "hex" => 2,
        "unicode" => 6,
        _ => return None,
    };
    let mut octets = Vec::new();
    for number in numbers.split_ascii_whitespace() {
        let significant = number.trim_start_matches('0');
        if !number.bytes().all(|octet| octet.is_ascii_hexdigit()) || digits == 2 && number.len() > 2 {
            return None;
        }
        let value = match significant {
            "" => 0,
            _ => u32::from_str_radix(significant, 16).unwrap_or(u32::MAX),
        };
        match (digits, char::from_u32(value)) {
            (2, _) => octets.push(value as u8),
            (_, Some(character)) => octets.extend_from_slice(character.to_string().as_bytes()),
            (_, None) => return Some(Err(format!("{number} is not a Unicode character"))),
        }
    }
    (!octets.is_empty()).then_some(Ok(octets))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variable_references_follow_rfc_5229() {
        let literal = |text: &str| Piece::Literal(text.into());
        let named = |name: &str| Piece::Variable(Variable::Named(name.into()));
        let pieces = |text: &str| Template::parse(text.into()).pieces;
        assert_eq!(pieces("&%${}!${doh!}"), []);
        assert_eq!(pieces("${BAD${Company}"), [literal("${BAD"), named("company")]);
        assert_eq!(
            pieces("${President, ${Company} Inc.}"),
            [literal("${President, "), named("company"), literal(" Inc.}")]
        );
        assert_eq!(pieces("${01}"), [Piece::Variable(Variable::Match(1))]);
        assert_eq!(pieces("a${global.x}"), [literal("a"), Piece::Variable(Variable::Global("x".into()))]);
    }

    #[test]
    fn encoded_characters_follow_rfc_5228() {
        let decoded = |text: &str| decode_characters(text).expect("valid");
        assert_eq!(decoded("$${hex:40}"), "$@");
        assert_eq!(decoded("${hex: 40 }${HEX:40}${hex:40 24}"), "@@@$");
        assert_eq!(decoded("${hex:4${hex:30}}"), "${hex:40}");
        assert_eq!(decoded("${hex:400}${hex:}${hex:4 0 x}"), "${hex:400}${hex:}${hex:4 0 x}");
        assert_eq!(decoded("${unicode:00fc 20ac}"), "ü€");
        assert!(decode_characters("${unicode:200000}").is_err());
        assert!(decode_characters("${Unicode:D801}").is_err());
    }
}
