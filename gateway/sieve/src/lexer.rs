//! Splits a script into tokens (RFC 5228 §8.1). Lines may end in LF or CRLF, because several script editors
//! mix the two.

use super::error::ScriptError;

/// A token with the line on which it begins.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Token {
    pub(super) line: u32,
    pub(super) kind: TokenKind,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum TokenKind {
    /// An identifier, in lower case.
    Identifier(String),
    /// A tag, in lower case and without the colon.
    Tag(String),
    Number(u64),
    Text(String),
    /// One of `; , ( ) [ ] { }`.
    Symbol(char),
}

/// Returns all tokens of a script.
pub(super) fn tokens(script: &str) -> Result<Vec<Token>, ScriptError> {
    let mut lexer = Lexer::new(script);
    let mut tokens = Vec::new();
    while let Some(token) = lexer.next_token()? {
        tokens.push(token);
    }
    Ok(tokens)
}

#[derive(Clone)]
pub(super) struct Lexer<'s> {
    rest: &'s str,
    line: u32,
}

impl<'s> Lexer<'s> {
    pub(super) fn new(script: &'s str) -> Self {
        Self { rest: script.strip_prefix('\u{feff}').unwrap_or(script), line: 1 }
    }

    /// Returns the text that has not been read yet.
    pub(super) fn rest(&self) -> &'s str {
        self.rest
    }

    pub(super) fn next_token(&mut self) -> Result<Option<Token>, ScriptError> {
        self.skip_white_space()?;
        let line = self.line;
        let Some(first) = self.rest.chars().next() else { return Ok(None) };
        let kind = match first {
            ';' | ',' | '(' | ')' | '[' | ']' | '{' | '}' => {
                self.advance(1);
                TokenKind::Symbol(first)
            }
            '"' => TokenKind::Text(self.quoted_string()?),
            ':' => {
                self.advance(1);
                match self.word() {
                    "" => return Err(self.error("a name must follow the colon")),
                    word => TokenKind::Tag(word.to_ascii_lowercase()),
                }
            }
            '0'..='9' => TokenKind::Number(self.number()?),
            'a'..='z' | 'A'..='Z' | '_' => {
                let word = self.word().to_ascii_lowercase();
                match word == "text" && self.rest.starts_with(':') {
                    true => TokenKind::Text(self.multi_line()?),
                    false => TokenKind::Identifier(word),
                }
            }
            other => return Err(self.error(format!("unexpected character {other:?}"))),
        };
        Ok(Some(Token { line, kind }))
    }

    fn error(&self, reason: impl Into<String>) -> ScriptError {
        ScriptError::new(self.line, reason)
    }

    /// Consumes `octets` octets, and advances the line number for each line ending among them.
    fn advance(&mut self, octets: usize) -> &'s str {
        let (consumed, rest) = self.rest.split_at(octets);
        self.line += consumed.bytes().filter(|octet| *octet == b'\n').count() as u32;
        self.rest = rest;
        consumed
    }

    pub(super) fn skip_white_space(&mut self) -> Result<(), ScriptError> {
        loop {
            let blank = self.rest.len() - self.rest.trim_start_matches([' ', '\t', '\r', '\n']).len();
            self.advance(blank);
            if self.rest.starts_with('#') {
                self.line_end();
            } else if self.rest.starts_with("/*") {
                let end = self.rest[2..].find("*/").ok_or_else(|| self.error("comment without */"))?;
                self.advance(end + 4);
            } else {
                return Ok(());
            }
        }
    }

    /// Consumes the rest of the line including the line ending, and returns the text without the line ending.
    fn line_end(&mut self) -> &'s str {
        let end = self.rest.find('\n').map_or(self.rest.len(), |end| end + 1);
        let line = self.advance(end);
        let line = line.strip_suffix('\n').unwrap_or(line);
        line.strip_suffix('\r').unwrap_or(line)
    }

    fn word(&mut self) -> &'s str {
        let is_part = |octet: u8| octet.is_ascii_alphanumeric() || octet == b'_';
        let end = self.rest.bytes().position(|octet| !is_part(octet)).unwrap_or(self.rest.len());
        self.advance(end)
    }

    fn number(&mut self) -> Result<u64, ScriptError> {
        let word = self.word();
        let digits = word.trim_end_matches(|last: char| !last.is_ascii_digit());
        let factor = match &word[digits.len()..] {
            "" => 1,
            "k" | "K" => 1 << 10,
            "m" | "M" => 1 << 20,
            "g" | "G" => 1 << 30,
            _ => return Err(self.error(format!("invalid number {word}"))),
        };
        let value = digits.parse::<u64>().ok().and_then(|value| value.checked_mul(factor));
        value.ok_or_else(|| self.error(format!("invalid number {word}")))
    }

    fn quoted_string(&mut self) -> Result<String, ScriptError> {
        let mut text = String::new();
        let mut escaped = false;
        for (position, character) in self.rest.char_indices().skip(1) {
            match character {
                '\0' => return Err(self.error("string with a NUL character")),
                '"' if !escaped => {
                    self.advance(position + 1);
                    return Ok(text);
                }
                '\\' if !escaped => escaped = true,
                _ => {
                    text.push(character);
                    escaped = false;
                }
            }
        }
        Err(self.error("string without closing quote"))
    }

    /// Reads a multi-line string, from `text:` up to the line with a single dot. In the result, each line
    /// ends in CRLF.
    fn multi_line(&mut self) -> Result<String, ScriptError> {
        let begin = self.line;
        self.advance(1);
        let head = self.line_end().trim();
        if !head.is_empty() && !head.starts_with('#') {
            return Err(ScriptError::new(begin, "the text must begin on the line after text:"));
        }
        let mut text = String::new();
        while !self.rest.is_empty() {
            let line = self.line_end();
            if line == "." {
                return Ok(text);
            }
            text.push_str(if line.starts_with("..") { &line[1..] } else { line });
            text.push_str("\r\n");
        }
        Err(ScriptError::new(begin, "text: without a line that has only a dot"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kinds(script: &str) -> Vec<TokenKind> {
        tokens(script).expect("valid").into_iter().map(|token| token.kind).collect()
    }

    #[test]
    fn tokens_ignore_comments_and_line_ends() {
        use TokenKind::{Identifier, Number, Symbol, Tag, Text};
        assert_eq!(
            kinds("IF size :Over 100K /* a \n ** b */ { # c\r\n\"a\\\"\\\\\\b\";}"),
            [
                Identifier("if".into()),
                Identifier("size".into()),
                Tag("over".into()),
                Number(102_400),
                Symbol('{'),
                Text("a\"\\b".into()),
                Symbol(';'),
                Symbol('}'),
            ]
        );
    }

    #[test]
    fn multi_line_text_is_unstuffed() {
        let text = "x text: # note\n.x\r\n..y\n\n.\n;";
        assert_eq!(kinds(text)[1], TokenKind::Text(".x\r\n.y\r\n\r\n".into()));
        assert_eq!(tokens(text).expect("valid").last().map(|token| token.line), Some(6));
    }

    #[test]
    fn lexical_errors_name_their_line() {
        let error = |script: &str| tokens(script).expect_err("invalid").to_string();
        assert_eq!(error("keep;\r\n\n \"open"), "line 3: string without closing quote");
        assert_eq!(error("a\n/* open"), "line 2: comment without */");
        assert_eq!(error("99999999999999999999G"), "line 1: invalid number 99999999999999999999G");
        assert_eq!(error("12x"), "line 1: invalid number 12x");
        assert_eq!(error("text:\nabc\n"), "line 1: text: without a line that has only a dot");
        assert_eq!(error("keep €"), "line 1: unexpected character '€'");
    }
}
