//! Checks that clients can parse what a server sends. The checks use none of the server's own code.

/// Checks SMTP replies (RFC 5321 §4.2): lines of a code, a separator and text, ended by CRLF, at most 512
/// octets each. All lines of a reply have the same code, and only the last line has a space after the code.
/// Returns the codes.
pub fn smtp(output: &[u8]) -> Vec<u16> {
    let mut codes = Vec::new();
    let mut open: Option<u16> = None;
    for line in lines(output) {
        assert!(line.len() + 2 <= 512, "a reply line is too long: {} octets", line.len() + 2);
        assert!(line.iter().all(|octet| !octet.is_ascii_control()), "{}", line.escape_ascii());
        assert!(line.len() >= 4 && line[..3].iter().all(u8::is_ascii_digit), "{}", line.escape_ascii());
        assert!((b'2'..=b'5').contains(&line[0]), "{}", line.escape_ascii());
        let code = line[..3].iter().fold(0, |code, digit| code * 10 + u16::from(digit - b'0'));
        assert!(open.is_none_or(|open| open == code), "the lines of a reply have different codes");
        match line[3] {
            b' ' => {
                codes.push(code);
                open = None;
            }
            b'-' => open = Some(code),
            _ => panic!("{}", line.escape_ascii()),
        }
    }
    assert!(open.is_none(), "the last line of a reply is missing");
    codes
}

/// Returns the lines of an output, which must end with a line end.
pub fn lines(output: &[u8]) -> impl Iterator<Item = &[u8]> {
    assert!(output.is_empty() || output.ends_with(b"\r\n"), "the output ends within a line");
    output.strip_suffix(b"\r\n").into_iter().flat_map(|all| {
        // Split at CRLF only. A bare CR or LF then stays inside its line, where `smtp` and the other checks
        // report it as an error.
        let mut rest = Some(all);
        std::iter::from_fn(move || {
            let text = rest?;
            match text.windows(2).position(|pair| pair == b"\r\n") {
                Some(at) => {
                    rest = Some(&text[at + 2..]);
                    Some(&text[..at])
                }
                None => rest.take(),
            }
        })
    })
}

/// Parses one parenthesized or plain item of an IMAP response (RFC 9051 §9): atoms and numbers, quoted
/// strings, literals, lists. Returns the text that follows the item. Panics if the item is malformed.
pub fn imap_item(text: &[u8], depth: usize) -> &[u8] {
    assert!(depth < 200, "lists are nested deeper than any parsed message can be");
    match text.first() {
        Some(b'(') => {
            let mut rest = &text[1..];
            let mut first = true;
            loop {
                if let Some(after) = rest.strip_prefix(b")") {
                    return after;
                }
                if !first {
                    // The bodies of a multipart follow each other without spaces.
                    rest = rest.strip_prefix(b" ").unwrap_or_else(|| {
                        assert!(rest.starts_with(b"("), "no space between items: {}", shown(rest));
                        rest
                    });
                }
                first = false;
                rest = imap_item(rest, depth + 1);
            }
        }
        Some(b'"') => {
            let mut at = 1;
            loop {
                match text.get(at) {
                    Some(b'"') => return &text[at + 1..],
                    Some(b'\\') => {
                        assert!(matches!(text.get(at + 1), Some(b'"' | b'\\')), "{}", shown(text));
                        at += 2;
                    }
                    Some(octet) => {
                        assert!(!matches!(octet, b'\r' | b'\n' | 0), "{}", shown(text));
                        at += 1;
                    }
                    None => panic!("unterminated quoted string"),
                }
            }
        }
        Some(b'~') if text.get(1) == Some(&b'{') => imap_literal(&text[1..], true),
        Some(b'{') => imap_literal(text, false),
        Some(_) => imap_atom(text),
        None => panic!("an item is missing"),
    }
}

/// Parses a literal: `{n}`, CRLF and n octets. NUL is allowed only in a literal8.
fn imap_literal(text: &[u8], binary: bool) -> &[u8] {
    let end = text.iter().position(|octet| *octet == b'}').expect("a literal's length is terminated");
    let digits = text[..end].strip_prefix(b"{").and_then(|digits| std::str::from_utf8(digits).ok());
    let length: usize =
        digits.and_then(|digits| digits.parse().ok()).expect("a literal's length is a number");
    let octets = text[end + 1..].strip_prefix(b"\r\n").expect("CRLF follows a literal's length");
    assert!(binary || !octets[..length].contains(&0), "NUL in a literal");
    &octets[length..]
}

/// Parses an atom, a number or a flag. A square bracket does not end the item, because a keyword may contain
/// `[` (RFC 9051 §9, atom-specials).
fn imap_atom(text: &[u8]) -> &[u8] {
    let end = text.iter().position(|octet| b" ()\"{".contains(octet)).unwrap_or(text.len());
    assert!(end > 0 && !text[..end].iter().any(u8::is_ascii_control), "{}", shown(text));
    &text[end..]
}

/// Parses the list of a FETCH response: names with values (RFC 9051 §9, msg-att).
fn fetch_items(text: &[u8]) {
    let mut rest = text.strip_prefix(b"(").unwrap_or_else(|| panic!("not a list: {}", shown(text)));
    loop {
        let value = fetch_name(rest).strip_prefix(b" ");
        rest = imap_item(value.unwrap_or_else(|| panic!("no value: {}", shown(rest))), 1);
        match rest.strip_prefix(b" ") {
            Some(next) => rest = next,
            None => return assert!(rest == b")", "{}", shown(rest)),
        }
    }
}

/// Parses the name of a FETCH item, including its section and origin. The section may contain spaces, lists
/// and strings.
fn fetch_name(text: &[u8]) -> &[u8] {
    let end = text.iter().position(|octet| b" [".contains(octet)).unwrap_or(text.len());
    let has_section = [&b"BODY"[..], b"BINARY", b"BINARY.SIZE"].contains(&&text[..end]);
    let Some(mut rest) = text[end..].strip_prefix(b"[").filter(|_| has_section) else {
        return imap_atom(text);
    };
    loop {
        rest = match rest.first() {
            Some(b']') if rest[1..].starts_with(b" ") => return &rest[1..],
            Some(b']') => return imap_atom(&rest[1..]),
            Some(b'"' | b'{') => imap_item(rest, 0),
            Some(octet) if !octet.is_ascii_control() => &rest[1..],
            _ => panic!("unterminated section: {}", shown(text)),
        }
    }
}

fn shown(text: &[u8]) -> String {
    text[..text.len().min(80)].escape_ascii().to_string()
}

/// A client that applies the server's responses to its own state, and checks that the responses are
/// consistent.
#[derive(Debug, Default)]
pub struct ImapClient {
    /// Messages in the open mailbox.
    exists: u64,
    ended: bool,
    /// Whether everything that follows is compressed, and thus not checked.
    compressed: bool,
}

impl ImapClient {
    /// Processes everything that a server sends in a session, from the greeting to the end. The last response
    /// may be cut off if the client has disconnected.
    pub fn hears(&mut self, mut said: &[u8]) {
        assert!(said.starts_with(b"* OK ") || said.starts_with(b"* BYE "), "{}", shown(said));
        while !said.is_empty() && !self.compressed {
            let Some(length) = response_length(said) else { return };
            let (response, rest) = said.split_at(length);
            assert!(!self.ended || !response.starts_with(b"* "), "after BYE: {}", shown(response));
            self.hear(&response[..length - 2]);
            said = rest;
        }
    }

    fn hear(&mut self, response: &[u8]) {
        if response.starts_with(b"+ ") {
            return;
        }
        let (tag, rest) = split_word(response);
        assert!(!tag.is_empty() && !rest.is_empty(), "{}", shown(response));
        let (word, text) = split_word(rest);
        if tag != b"*" {
            assert!(matches!(word, b"OK" | b"NO" | b"BAD"), "{}", shown(response));
            self.compressed = rest == b"OK DEFLATE active";
            return;
        }
        match std::str::from_utf8(word).ok().and_then(|word| word.parse::<u64>().ok()) {
            Some(number) => self.hear_of(number, text),
            None => match word {
                b"BYE" => self.ended = true,
                b"OK" | b"NO" | b"BAD" => {}
                b"CAPABILITY" | b"ENABLED" => assert!(text.iter().all(u8::is_ascii)),
                b"VANISHED" if !text.starts_with(b"(EARLIER) ") => {
                    let expunged = set_length(text);
                    assert!((1..=self.exists).contains(&expunged), "{expunged} of {} vanished", self.exists);
                    self.exists -= expunged;
                }
                b"THREAD" => threads(text),
                _ => items(text),
            },
        }
    }

    fn hear_of(&mut self, number: u64, text: &[u8]) {
        let (what, rest) = split_word(text);
        match what {
            b"EXISTS" => self.exists = number,
            b"RECENT" => assert!(number <= self.exists),
            b"EXPUNGE" => {
                assert!((1..=self.exists).contains(&number), "EXPUNGE {number}, EXISTS {}", self.exists);
                self.exists -= 1;
            }
            b"FETCH" => {
                assert!((1..=self.exists).contains(&number), "FETCH {number}, EXISTS {}", self.exists);
                fetch_items(rest);
            }
            // UIDFETCH names the message by UID, so there is no sequence number to check.
            b"UIDFETCH" => fetch_items(rest),
            _ => panic!("{}", shown(text)),
        }
    }
}

/// Returns the length of the first response. A response ends with its first line that announces no literal.
/// Returns `None` if the response is incomplete.
fn response_length(said: &[u8]) -> Option<usize> {
    let mut at = 0;
    loop {
        let end = said[at..].windows(2).position(|pair| pair == b"\r\n")?;
        let line = &said[at..at + end];
        at += end + 2;
        let Some(inner) = line.strip_suffix(b"}") else { return Some(at) };
        let digits = inner.iter().rev().take_while(|octet| octet.is_ascii_digit()).count();
        let (before, digits) = inner.split_at(inner.len() - digits);
        if !before.ends_with(b"{") || digits.is_empty() {
            return Some(at);
        }
        let octets: usize = std::str::from_utf8(digits).expect("digits").parse().expect("a literal's length");
        at = at.checked_add(octets).filter(|at| *at <= said.len())?;
    }
}

fn split_word(text: &[u8]) -> (&[u8], &[u8]) {
    match text.iter().position(|octet| *octet == b' ') {
        Some(at) => (&text[..at], &text[at + 1..]),
        None => (text, b""),
    }
}

/// Parses the threads of a THREAD response, which follow each other without spaces (RFC 5256 §5).
fn threads(mut text: &[u8]) {
    while !text.is_empty() {
        assert!(text.starts_with(b"("), "{}", shown(text));
        text = imap_item(text, 0);
    }
}

/// Returns how many numbers a sequence set contains.
fn set_length(text: &[u8]) -> u64 {
    let number = |text: &str| text.parse::<u64>().unwrap_or_else(|_| panic!("not a number: {text}"));
    let ranges = std::str::from_utf8(text).expect("ASCII").split(',');
    ranges
        .map(|range| match range.split_once(':') {
            Some((first, last)) => number(last) - number(first) + 1,
            None => number(range).min(1),
        })
        .sum()
}

/// Parses items with spaces between them, up to the end.
fn items(mut text: &[u8]) {
    while !text.is_empty() {
        text = imap_item(text, 0);
        if !text.is_empty() {
            text =
                text.strip_prefix(b" ").unwrap_or_else(|| panic!("no space between items: {}", shown(text)));
        }
    }
}
