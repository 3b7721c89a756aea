//! Removes the elements of HTML that a reader does not see, so that hidden text cannot make junk look like good
//! mail. Only attributes are interpreted, not style sheets.

/// Maximum number of open elements that are tracked. Deeper elements look like their parent.
const OPEN_ELEMENTS: usize = 256;
/// Elements without content.
const VOID: [&str; 10] = ["area", "base", "br", "col", "embed", "hr", "img", "input", "link", "meta"];
/// The background of a page that sets none.
const WHITE: u32 = 0xff_ffff;

/// A document, divided into what is shown and how.
#[derive(Debug, Default)]
pub(crate) struct Page {
    /// The document without hidden text.
    pub(crate) visible: String,
    /// The start tags, without their angle brackets.
    pub(crate) tags: String,
}

/// What an element passes on to its content.
#[derive(Clone, Copy)]
struct Look {
    /// Whether the element is not rendered, which its content cannot undo.
    is_removed: bool,
    is_tiny: bool,
    color: Option<u32>,
    /// `None` for an image or an unknown color.
    background: Option<u32>,
}

impl Look {
    const PAGE: Self = Self { is_removed: false, is_tiny: false, color: Some(0), background: Some(WHITE) };

    fn hides_text(self) -> bool {
        self.is_removed || self.is_tiny || (self.color.is_some() && self.color == self.background)
    }

    /// Applies an attribute or a CSS declaration.
    fn apply(&mut self, name: &str, value: &str) {
        let value = value.trim_end_matches("!important").trim();
        let number = || value.trim_end_matches(|one: char| !one.is_ascii_digit()).parse::<f32>().ok();
        match name {
            "hidden" => self.is_removed = true,
            "display" => self.is_removed |= value == "none",
            "visibility" => self.is_removed |= value == "hidden",
            "opacity" => self.is_removed |= number().is_some_and(|opacity| opacity < 0.05),
            "font-size" => {
                let smallest = if value.ends_with("em") { 0.2 } else { 3.0 };
                self.is_tiny = number().is_some_and(|size| size < smallest);
            }
            "color" if value == "transparent" => self.is_tiny = true,
            "color" | "text" => self.color = color(value),
            "bgcolor" | "background" | "background-color" | "background-image" => {
                self.background = color(value);
            }
            _ => {}
        }
    }

    /// Returns the look of a child element with these attributes.
    fn child(mut self, mut attributes: &str) -> Self {
        while let Some((name, value, rest)) = attribute(attributes) {
            attributes = rest;
            if name != "style" {
                self.apply(name, value);
                continue;
            }
            for (name, value) in value.split(';').filter_map(|one| one.split_once(':')) {
                self.apply(name.trim(), value.trim());
            }
        }
        self
    }
}

/// Returns the name and value of the first attribute, and the text after it.
fn attribute(text: &str) -> Option<(&str, &str, &str)> {
    let text = text.trim_ascii_start();
    let end = text.find(|one: char| one == '=' || one.is_ascii_whitespace()).unwrap_or(text.len());
    let (name, rest) = text.split_at(end);
    let Some(rest) = rest.trim_ascii_start().strip_prefix('=').map(str::trim_ascii_start) else {
        return (!name.is_empty()).then_some((name, "", rest));
    };
    let (value, rest) = match rest.chars().next() {
        Some(quote @ ('"' | '\'')) => rest[1..].split_once(quote).unwrap_or((&rest[1..], "")),
        _ => rest.split_once(|one: char| one.is_ascii_whitespace()).unwrap_or((rest, "")),
    };
    Some((name, value, rest))
}

/// Returns a color with its lowest bits set, so that colors that look alike are equal.
fn color(value: &str) -> Option<u32> {
    let digits = value.trim_start_matches('#');
    let exact = match digits {
        "white" => WHITE,
        "black" => 0,
        _ if digits.len() == 3 => {
            digits.chars().try_fold(0, |color, digit| Some((color << 8) | (digit.to_digit(16)? * 17)))?
        }
        _ if digits.len() == 6 => u32::from_str_radix(digits, 16).ok()?,
        _ => {
            let parts = value.strip_prefix("rgb(")?.strip_suffix(')')?.split(',');
            parts
                .take(3)
                .try_fold(0, |color, part| Some((color << 8) | u32::from(part.trim().parse::<u8>().ok()?)))?
        }
    };
    Some(exact | 0x07_0707)
}

/// Divides a document. Takes time in proportion to its length.
pub(crate) fn read(html: &str) -> Page {
    let lower = html.to_ascii_lowercase();
    let mut page = Page { visible: String::with_capacity(html.len()), tags: String::new() };
    let mut open: Vec<(&str, Look)> = Vec::new();
    let mut at = 0;
    while at < html.len() {
        let look = open.last().map_or(Look::PAGE, |(_, look)| *look);
        let rest = &lower[at..];
        let length = markup_length(rest);
        if length == 0 {
            let first = rest.ceil_char_boundary(1);
            let length = rest[first..].find('<').map_or(rest.len(), |next| first + next);
            if !look.hides_text() {
                page.visible.push_str(&html[at..at + length]);
            }
            at += length;
            continue;
        }
        at += length;
        let tag = rest[1..length].trim_end_matches('>');
        let inner = tag.trim_start_matches('/');
        let name_length = inner.bytes().take_while(u8::is_ascii_alphanumeric).count();
        let (name, attributes) = inner.split_at(name_length);
        if name.is_empty() {
            continue;
        }
        page.visible.extend(["<", &tag[..tag.len() - attributes.len()], ">"]);
        if tag.starts_with('/') {
            open.truncate(open.iter().rposition(|(known, _)| *known == name).unwrap_or(open.len()));
            continue;
        }
        if !look.is_removed {
            page.tags.extend([tag, " "]);
        }
        if !VOID.contains(&name) && open.len() < OPEN_ELEMENTS {
            open.push((name, look.child(attributes)));
        }
    }
    page
}

/// Returns the length of the tag or comment at the start of `text`, or 0 if it starts with neither.
fn markup_length(text: &str) -> usize {
    let end = match text.as_bytes() {
        [b'<', b'!', b'-', b'-', ..] => "-->",
        [b'<', b'/' | b'!' | b'?' | b'a'..=b'z', ..] => {
            return text.find('>').map_or(text.len(), |at| at + 1);
        }
        _ => return 0,
    };
    text.find(end).map_or(text.len(), |at| at + end.len())
}
