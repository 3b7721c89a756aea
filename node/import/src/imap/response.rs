//! Parses responses of IMAP servers (RFC 9051 §9). The parser is lenient: it reads each response as a list of
//! generic values, without a grammar for each kind of response.

/// A value in a response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Value {
    /// An atom, a number, a flag, or a section such as `BODY[]`.
    Atom(String),
    /// A quoted string or a literal.
    Text(Vec<u8>),
    List(Vec<Value>),
}

impl Value {
    /// Returns the octets, or `None` for a list and for NIL.
    pub(super) fn octets(&self) -> Option<&[u8]> {
        match self {
            Self::Atom(atom) if atom.eq_ignore_ascii_case("NIL") => None,
            Self::Atom(atom) => Some(atom.as_bytes()),
            Self::Text(text) => Some(text),
            Self::List(_) => None,
        }
    }

    /// Returns the text; empty for a list and for NIL.
    pub(super) fn text(&self) -> String {
        String::from_utf8_lossy(self.octets().unwrap_or_default()).into_owned()
    }

    pub(super) fn number<T: std::str::FromStr>(&self) -> Option<T> {
        self.text().parse().ok()
    }

    pub(super) fn list(&self) -> &[Self] {
        match self {
            Self::List(items) => items,
            _ => &[],
        }
    }
}

/// A response: its line, and the literals that were announced in it.
#[derive(Debug, Default)]
pub(super) struct Response {
    /// The text, without the octets of literals and without the last line ending. The `{n}` and the line
    /// ending before each literal remain in the text.
    pub(super) line: Vec<u8>,
    /// The literals, in order.
    pub(super) literals: Vec<Vec<u8>>,
}

/// Returns the length of the literal that `line` announces. `line` must not include its line ending.
pub(super) fn announced_literal(line: &[u8]) -> Option<u64> {
    let inner = line.strip_suffix(b"}")?;
    let digits = &inner[inner.iter().rposition(|octet| *octet == b'{')? + 1..];
    std::str::from_utf8(digits).ok()?.trim_end_matches('+').parse().ok()
}

impl Response {
    /// Parses all values of the response. If the response is malformed, the last values may be missing.
    pub(super) fn values(self) -> Vec<Value> {
        let mut parser = Parser { rest: &self.line, literals: self.literals.into_iter() };
        parser.list(None, 0)
    }

    /// Returns the line as text.
    pub(super) fn text(&self) -> String {
        String::from_utf8_lossy(&self.line).into_owned()
    }
}

/// Parentheses nested more deeply than this are ignored. The responses that the import reads are nested at
/// most three levels deep.
const DEPTH: usize = 16;

struct Parser<'a> {
    rest: &'a [u8],
    literals: std::vec::IntoIter<Vec<u8>>,
}

impl Parser<'_> {
    fn list(&mut self, end: Option<u8>, depth: usize) -> Vec<Value> {
        let mut items = Vec::new();
        while let Some((first, after)) = self.rest.split_first() {
            match *first {
                octet if Some(octet) == end => {
                    self.rest = after;
                    break;
                }
                b' ' | b'\r' | b'\n' | b')' => self.rest = after,
                b'(' => {
                    self.rest = after;
                    if depth < DEPTH {
                        items.push(Value::List(self.list(Some(b')'), depth + 1)));
                    }
                }
                b'"' => {
                    self.rest = after;
                    items.push(Value::Text(self.quoted()));
                }
                b'{' => {
                    let end = self
                        .rest
                        .iter()
                        .position(|octet| *octet == b'\n')
                        .map_or(self.rest.len(), |end| end + 1);
                    self.rest = &self.rest[end..];
                    items.push(Value::Text(self.literals.next().unwrap_or_default()));
                }
                _ => items.push(self.atom()),
            }
        }
        items
    }

    fn quoted(&mut self) -> Vec<u8> {
        let mut text = Vec::new();
        let mut at = 0;
        while let Some(octet) = self.rest.get(at) {
            at += 1;
            match octet {
                b'"' => break,
                b'\\' => {
                    text.extend(self.rest.get(at));
                    at += 1;
                }
                octet => text.push(*octet),
            }
        }
        self.rest = &self.rest[at.min(self.rest.len())..];
        text
    }

    /// Reads up to the next delimiter. Delimiters within brackets belong to the atom, as in
    /// `BODY[HEADER.FIELDS (TO)]`.
    fn atom(&mut self) -> Value {
        let mut brackets = 0_usize;
        let end = self.rest.iter().position(|octet| {
            match octet {
                b'[' => brackets += 1,
                b']' => brackets = brackets.saturating_sub(1),
                _ => {}
            }
            matches!(octet, b'\r' | b'\n') || brackets == 0 && b" ()".contains(octet)
        });
        let (atom, rest) = self.rest.split_at(end.unwrap_or(self.rest.len()));
        self.rest = rest;
        Value::Atom(String::from_utf8_lossy(atom).into_owned())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn values(line: &str, literals: &[&str]) -> Vec<Value> {
        let literals = literals.iter().map(|text| text.as_bytes().to_vec()).collect();
        Response { line: line.into(), literals }.values()
    }

    #[test]
    fn fetch_response_parses_with_literal() {
        let line = "* 12 FETCH (UID 7 FLAGS (\\Seen $x) BODY[] {4}\r\n INTERNALDATE \"a \\\"b\")";
        let all = values(line, &["a)b\""]);
        assert_eq!(all[1].number(), Some(12));
        let items = all[3].list();
        assert_eq!((items[1].number(), items[3].list().len()), (Some(7), 2));
        assert_eq!((items[4].text().as_str(), items[5].octets()), ("BODY[]", Some(&b"a)b\""[..])));
        assert_eq!(items[7].text(), "a \"b");
    }

    #[test]
    fn literals_are_announced_at_line_end() {
        assert_eq!(announced_literal(b"* 1 FETCH (BODY[] {310}"), Some(310));
        assert_eq!(announced_literal(b"* 1 FETCH (BODY[] {3+}"), Some(3));
        for line in [&b"* OK {x}"[..], b"* OK {3} ", b"}", b""] {
            assert_eq!(announced_literal(line), None);
        }
    }

    proptest! {
        #[test]
        fn any_line_parses(line in "[ ()\"\\\\{}\\[\\]\r\na-z0-9]{0,60}") {
            let _ = values(&line, &["x"]);
        }

        #[test]
        fn deep_lists_parse(depth in 0usize..20_000) {
            let _ = values(&"(".repeat(depth), &[]);
        }
    }
}
