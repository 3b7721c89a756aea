//! Decides which text of HTML a reader sees. Only attributes are interpreted, not style sheets.

use super::tag::{Tag, UNDISPLAYED};

/// Maximum number of open elements that are tracked. A further one replaces the innermost.
const OPEN_ELEMENTS: usize = 256;
/// Elements without content.
const VOID: [&str; 11] = ["area", "base", "br", "col", "embed", "hr", "img", "input", "link", "meta", "wbr"];
/// The background of a page that sets none.
const WHITE: u32 = 0xff_ffff;

/// How text appears to a reader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Appearance {
    /// The text can be read.
    Shown,
    /// The text has the color of its background.
    Camouflaged,
    /// The text is too small, or transparent.
    Illegible,
    /// The element is not rendered, which its content cannot undo.
    Removed,
}

/// Follows the tags of a document, and knows how the text after the last one appears.
#[derive(Debug, Default)]
pub struct Visibility {
    /// The open elements, outermost first, each with the first eight octets of its name. Numbers keep the search
    /// for a start tag short.
    open: Vec<(u64, Look)>,
    /// The open style, script or the like. Other tags within it are only text.
    undisplayed: Option<&'static str>,
    /// Buffer for an attribute in lower case.
    lower: String,
}

impl Visibility {
    /// Returns how text appears at this place.
    pub fn appearance(&self) -> Appearance {
        match self.look() {
            _ if self.undisplayed.is_some() => Appearance::Removed,
            Look { is_removed: true, .. } => Appearance::Removed,
            Look { is_illegible: true, .. } => Appearance::Illegible,
            Look { color: color @ Some(_), background, .. } if color == background => Appearance::Camouflaged,
            _ => Appearance::Shown,
        }
    }

    /// Opens or closes an element. An end tag also closes the elements within its own.
    pub fn follow(&mut self, tag: Tag<'_>) {
        if let Some(open) = self.undisplayed {
            if tag.is_end && tag.is(open) {
                self.undisplayed = None;
            }
            return;
        }
        let name = tag.name();
        let undisplayed = UNDISPLAYED.into_iter().find(|one| name.eq_ignore_ascii_case(one));
        let id = id_of(name);
        if tag.is_end {
            self.open.truncate(self.open.iter().rposition(|(open, _)| *open == id).unwrap_or(OPEN_ELEMENTS));
        } else if undisplayed.is_some() && !self.is_in_svg() {
            self.undisplayed = undisplayed;
        } else if !VOID.iter().any(|one| name.eq_ignore_ascii_case(one)) {
            let mut look = self.look();
            look.is_removed |= undisplayed.is_some();
            for (name, value) in tag.attributes() {
                self.lower.clear();
                self.lower.extend([name, value]);
                self.lower.make_ascii_lowercase();
                let (name, value) = self.lower.split_at(name.len());
                look.apply_attribute(name, value);
            }
            self.open.truncate(OPEN_ELEMENTS - 1);
            self.open.push((id, look));
        }
    }

    /// Treats the innermost open element as rendered and legible, whatever it has inherited or declared.
    pub fn reveal(&mut self) {
        self.undisplayed = None;
        if let Some((_, look)) = self.open.last_mut() {
            look.is_removed = false;
            look.is_illegible = false;
        }
    }

    /// Within SVG, styles and titles are ordinary elements, which an outer end tag closes too.
    fn is_in_svg(&self) -> bool {
        let svg = id_of("svg");
        self.open.iter().any(|(open, _)| *open == svg)
    }

    fn look(&self) -> Look {
        self.open.last().map_or(Look::PAGE, |(_, look)| *look)
    }
}

fn id_of(name: &str) -> u64 {
    name.bytes().take(8).fold(0, |id, octet| (id << 8) | u64::from(octet.to_ascii_lowercase()))
}

/// What an element passes on to its content.
#[derive(Debug, Clone, Copy)]
struct Look {
    is_removed: bool,
    is_illegible: bool,
    color: Option<u32>,
    /// `None` for an image or an unknown color.
    background: Option<u32>,
}

impl Look {
    const PAGE: Self =
        Self { is_removed: false, is_illegible: false, color: Some(0), background: Some(WHITE) };

    fn apply_attribute(&mut self, name: &str, value: &str) {
        match name {
            "hidden" => self.is_removed = true,
            "color" | "text" => self.apply_declaration("color", value),
            "bgcolor" | "background" => self.apply_declaration("background", value),
            "style" => {
                for (property, value) in value.split(';').filter_map(|one| one.split_once(':')) {
                    self.apply_declaration(property.trim(), value);
                }
            }
            _ => {}
        }
    }

    fn apply_declaration(&mut self, property: &str, value: &str) {
        // Without `!important`.
        let value = value.split_once('!').map_or(value, |(value, _)| value).trim();
        let number = || value.trim_end_matches(|one: char| !one.is_ascii_digit()).parse::<f32>().ok();
        match property {
            "display" => self.is_removed |= value.starts_with("none"),
            "visibility" => self.is_removed |= value.starts_with("hidden"),
            // Only Outlook obeys it.
            "mso-hide" => self.is_removed |= value.starts_with("all"),
            "opacity" => self.is_removed |= number().is_some_and(|opacity| opacity < 0.05),
            "font-size" => {
                let unit = value.trim_start_matches(|one: char| !one.is_ascii_alphabetic());
                let smallest = if matches!(unit, "" | "px" | "pt") { 3.0 } else { 0.2 };
                self.is_illegible = number().is_some_and(|size| size < smallest);
            }
            "color" if value == "transparent" => self.is_illegible = true,
            "color" => self.color = color(value),
            "background" | "background-color" | "background-image" => self.background = color(value),
            _ => {}
        }
    }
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
