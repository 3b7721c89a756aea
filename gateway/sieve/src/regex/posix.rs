//! Rewrites a POSIX extended regular expression in the syntax of the library. Perl's forms, such as `\d` and
//! `(?:a)`, keep their meaning, because imported rules use them.

/// The characters in front of which a backslash in brackets is an escape. In POSIX it never is.
const ESCAPES: &str = r"dDsSwWpPxuUfnrtv\[^-";
const UNCLOSED: &str = "unclosed character class";

/// Returns the pattern for the library, or the reason why it is invalid.
pub(super) fn translate(mut rest: &str) -> Result<String, &'static str> {
    let mut pattern = String::new();
    let mut open_groups = 0_usize;
    while let Some(character) = next(&mut rest) {
        match character {
            '[' => brackets(&mut rest, &mut pattern)?,
            '\\' => match next(&mut rest).ok_or("a backslash at the end")? {
                escaped if escaped.is_ascii() => pattern.extend(['\\', escaped]),
                other => pattern.push(other),
            },
            '{' if rest.starts_with(',') => pattern.push_str("{0"),
            ')' if open_groups == 0 => pattern.push_str(r"\)"),
            other => {
                open_groups = open_groups + usize::from(other == '(') - usize::from(other == ')');
                pattern.push(other);
            }
        }
    }
    Ok(pattern)
}

fn next(rest: &mut &str) -> Option<char> {
    let character = rest.chars().next()?;
    *rest = &rest[character.len_utf8()..];
    Some(character)
}

/// Rewrites a bracket expression, from after its `[`.
fn brackets(rest: &mut &str, pattern: &mut String) -> Result<(), &'static str> {
    pattern.push('[');
    if rest.starts_with('^') {
        pattern.extend(next(rest));
    }
    loop {
        let is_character = item(rest, pattern)?;
        if is_character && rest.starts_with('-') && !rest.starts_with("-]") {
            pattern.extend(next(rest));
            item(rest, pattern)?;
        }
        if rest.starts_with(']') {
            pattern.extend(next(rest));
            return Ok(());
        }
    }
}

/// Rewrites a character or a class in brackets. Returns whether it is a character.
fn item(rest: &mut &str, pattern: &mut String) -> Result<bool, &'static str> {
    let mut character = next(rest).ok_or(UNCLOSED)?;
    if character == '\\' && is_escape(rest) {
        let escaped = next(rest).ok_or(UNCLOSED)?;
        pattern.extend(['\\', escaped]);
        return Ok(!"dDsSwW".contains(escaped));
    }
    if character == '[' && rest.starts_with([':', '.', '=']) {
        let kind = next(rest).ok_or(UNCLOSED)?;
        let (mut name, after) = rest.split_once(&format!("{kind}]")).ok_or(UNCLOSED)?;
        *rest = after;
        if kind == ':' {
            regex_syntax::ast::ClassAsciiKind::from_name(name.strip_prefix('^').unwrap_or(name))
                .ok_or("unknown character class")?;
            pattern.extend(["[:", name, ":]"]);
            return Ok(false);
        }
        character = next(&mut name).filter(|_| name.is_empty()).ok_or("unknown collating element")?;
    }
    if r"\[]^-&~".contains(character) {
        pattern.push('\\');
    }
    pattern.push(character);
    Ok(true)
}

/// Returns whether a backslash in brackets escapes the start of `rest`. It escapes `]` only if another `]`
/// can close the brackets.
fn is_escape(rest: &str) -> bool {
    let Some(mut after) = rest.strip_prefix(']') else {
        return rest.starts_with(|one| ESCAPES.contains(one));
    };
    loop {
        match next(&mut after) {
            Some(']') => return true,
            Some('[') if !after.starts_with(':') => return false,
            Some('\\') if !after.starts_with(']') => _ = next(&mut after),
            Some(_) => {}
            None => return false,
        }
    }
}
