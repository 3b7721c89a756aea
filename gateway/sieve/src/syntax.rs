//! Parses tokens by the generic grammar (RFC 5228 §8.2), before the meaning of any command is known.

use super::error::ScriptError;
use super::lexer::{Token, TokenKind, tokens};

/// Maximum nesting of blocks and tests in a Sieve script; RFC 5228 §2.10.7 requires at least 15.
const SIEVE_NESTING: usize = 32;

/// A command or a test.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Node {
    pub(super) line: u32,
    /// The name of the command or test, in lower case.
    pub(super) name: String,
    pub(super) arguments: Vec<Argument>,
    pub(super) tests: Vec<Node>,
    /// `None` if the command ends in a semicolon, and for tests.
    pub(super) block: Option<Vec<Node>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Argument {
    /// A tag, in lower case and without the colon.
    Tag(String),
    Number(u64),
    /// A string, or a list of strings.
    Strings(Vec<String>),
}

/// Parses a whole script.
pub(super) fn parse(script: &str) -> Result<Vec<Node>, ScriptError> {
    let tokens = tokens(script)?;
    let last_line = tokens.last().map_or(1, |token| token.line);
    let mut parser = Parser { tokens: tokens.into_iter().peekable(), last_line, depth: 0 };
    let commands = parser.commands()?;
    match parser.tokens.next() {
        None => Ok(commands),
        Some(token) => Err(unexpected(&token, "a command")),
    }
}

fn unexpected(token: &Token, wanted: &str) -> ScriptError {
    let found = match &token.kind {
        TokenKind::Identifier(word) => word.clone(),
        TokenKind::Tag(tag) => format!(":{tag}"),
        TokenKind::Number(number) => number.to_string(),
        TokenKind::Text(_) => "a string".into(),
        TokenKind::Symbol(symbol) => format!("{symbol:?}"),
    };
    ScriptError::new(token.line, format!("found {found}, expected {wanted}"))
}

struct Parser {
    tokens: std::iter::Peekable<std::vec::IntoIter<Token>>,
    last_line: u32,
    depth: usize,
}

impl Parser {
    fn peek(&mut self) -> Option<&TokenKind> {
        self.tokens.peek().map(|token| &token.kind)
    }

    fn next(&mut self, wanted: &str) -> Result<Token, ScriptError> {
        let end = || ScriptError::new(self.last_line, format!("the script ends, expected {wanted}"));
        self.tokens.next().ok_or_else(end)
    }

    /// Consumes the symbol if it is next.
    fn accept(&mut self, symbol: char) -> bool {
        self.tokens.next_if(|token| token.kind == TokenKind::Symbol(symbol)).is_some()
    }

    fn expect(&mut self, symbol: char) -> Result<(), ScriptError> {
        let wanted = format!("{symbol:?}");
        let token = self.next(&wanted)?;
        match token.kind == TokenKind::Symbol(symbol) {
            true => Ok(()),
            false => Err(unexpected(&token, &wanted)),
        }
    }

    /// Enters a nested block or test. Fails at the nesting limit, which bounds the recursion.
    fn enter(&mut self, line: u32) -> Result<(), ScriptError> {
        self.depth += 1;
        match self.depth > SIEVE_NESTING {
            true => Err(ScriptError::new(line, format!("more than {SIEVE_NESTING} nested blocks and tests"))),
            false => Ok(()),
        }
    }

    fn commands(&mut self) -> Result<Vec<Node>, ScriptError> {
        let mut commands = Vec::new();
        while matches!(self.peek(), Some(TokenKind::Identifier(_))) {
            let mut command = self.node("a command")?;
            if self.accept('{') {
                self.enter(command.line)?;
                command.block = Some(self.commands()?);
                self.expect('}')?;
                self.depth -= 1;
            } else {
                self.expect(';')?;
            }
            commands.push(command);
        }
        commands.shrink_to_fit();
        Ok(commands)
    }

    /// Parses a name, its arguments and tests.
    fn node(&mut self, wanted: &str) -> Result<Node, ScriptError> {
        let token = self.next(wanted)?;
        let TokenKind::Identifier(name) = token.kind else { return Err(unexpected(&token, wanted)) };
        let mut node = Node { line: token.line, name, arguments: Vec::new(), tests: Vec::new(), block: None };
        while let Some(argument) = self.argument()? {
            node.arguments.push(argument);
        }
        if self.accept('(') {
            self.enter(node.line)?;
            node.tests.push(self.node("a test")?);
            while self.accept(',') {
                node.tests.push(self.node("a test")?);
            }
            self.expect(')')?;
            self.depth -= 1;
        } else if matches!(self.peek(), Some(TokenKind::Identifier(_))) {
            self.enter(node.line)?;
            node.tests.push(self.node("a test")?);
            self.depth -= 1;
        }
        // Without this, each list would have room for four items.
        node.arguments.shrink_to_fit();
        node.tests.shrink_to_fit();
        Ok(node)
    }

    fn argument(&mut self) -> Result<Option<Argument>, ScriptError> {
        let is_argument = |token: &Token| match &token.kind {
            TokenKind::Tag(_) | TokenKind::Number(_) | TokenKind::Text(_) => true,
            TokenKind::Symbol(symbol) => *symbol == '[',
            TokenKind::Identifier(_) => false,
        };
        let Some(token) = self.tokens.next_if(is_argument) else { return Ok(None) };
        Ok(Some(match token.kind {
            TokenKind::Tag(tag) => Argument::Tag(tag),
            TokenKind::Number(number) => Argument::Number(number),
            TokenKind::Text(text) => Argument::Strings(vec![text]),
            TokenKind::Symbol(_) | TokenKind::Identifier(_) => Argument::Strings(self.string_list()?),
        }))
    }

    /// Parses a string list after its opening bracket. An empty list is accepted, because some script editors
    /// write one.
    fn string_list(&mut self) -> Result<Vec<String>, ScriptError> {
        let mut list = Vec::new();
        if self.accept(']') {
            return Ok(list);
        }
        loop {
            let token = self.next("a string")?;
            let TokenKind::Text(text) = token.kind else { return Err(unexpected(&token, "a string")) };
            list.push(text);
            if !self.accept(',') {
                self.expect(']')?;
                return Ok(list);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_have_arguments_tests_and_block() {
        let parsed = parse("if anyof (not a :x [\"1\", \"2\"], b 3) { keep; }\nstop;").expect("valid");
        let [condition, stop] = &parsed[..] else { panic!("{parsed:?}") };
        let tests = &condition.tests[0].tests;
        assert_eq!(tests[0].tests[0].arguments[1], Argument::Strings(vec!["1".into(), "2".into()]));
        assert_eq!((tests[1].name.as_str(), &tests[1].arguments[..]), ("b", &[Argument::Number(3)][..]));
        assert_eq!(condition.block.as_ref().map(Vec::len), Some(1));
        assert_eq!((stop.line, &stop.block), (2, &None));
    }

    #[test]
    fn syntax_errors_name_line_and_expectation() {
        let error = |script: &str| parse(script).expect_err("invalid").to_string();
        assert_eq!(error("keep;\n}"), "line 2: found '}', expected a command");
        assert_eq!(error("if true {\nkeep;"), "line 2: the script ends, expected '}'");
        assert_eq!(error("a [1];"), "line 1: found 1, expected a string");
        let deep = "if true {".repeat(SIEVE_NESTING + 1);
        assert!(error(&deep).contains("nested"), "{}", error(&deep));
    }
}
