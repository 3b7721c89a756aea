//! Converts the RTF of a message to HTML. If the RTF encapsulates HTML (MS-OXRTFEX §2.2.3), that is the result.
//! Other RTF keeps its paragraphs, tables, emphasis, colours, links, and pictures in PNG or JPEG.

use std::mem::take;

use crate::rtf::{Token, Tokens};

/// Further colours of a document are ignored.
const COLORS: usize = 256;
/// The control words for emphasis, with their elements.
const EMPHASES: [(&str, &str); 6] =
    [("b", "b"), ("i", "i"), ("ul", "u"), ("strike", "s"), ("super", "sup"), ("sub", "sub")];

/// HTML, with the pictures to which it refers.
#[derive(Default)]
pub(super) struct Converted {
    pub(super) html: String,
    pub(super) pictures: Vec<Picture>,
    /// Whether a picture is left out because browsers do not know its format.
    pub(super) lacks_picture: bool,
}

pub(super) struct Picture {
    pub(super) id: String,
    pub(super) subtype: &'static str,
    pub(super) content: Vec<u8>,
}

/// What the text of a group is.
#[derive(Default, Clone, Copy, PartialEq, Eq)]
enum Destination {
    #[default]
    Text,
    Hidden,
    Markup,
    Colors,
    Instruction,
    Picture,
}

/// The state that a group inherits from its enclosing group.
#[derive(Default, Clone, Copy)]
struct Group {
    destination: Destination,
    /// For each of [`EMPHASES`], whether it is on.
    emphases: [bool; 6],
    color: usize,
    is_link: bool,
    is_invisible: bool,
    /// Whether the text is only for readers that do not extract the encapsulated HTML.
    is_substitute: bool,
}

#[derive(Default)]
struct Converter {
    done: Converted,
    group: Group,
    around: Vec<Group>,
    has_html: bool,
    /// The content of the current paragraph or cell.
    line: String,
    /// The finished cells of the current row.
    row: String,
    is_in_cell: bool,
    is_in_table: bool,
    colors: Vec<Option<[u8; 3]>>,
    next_color: Option<[u8; 3]>,
    /// The instruction of the current field, and the escaped target if it is a link.
    instruction: String,
    target: String,
    /// The hexadecimal digits of the current picture, and its subtype if browsers know it.
    digits: String,
    picture_subtype: Option<&'static str>,
    /// Makes the ids of pictures unique in a message.
    number: usize,
}

/// Returns `None` if the HTML would be longer than `max_octets`. `number` differs for each document of a message.
pub(super) fn convert(rtf: &[u8], number: usize, max_octets: usize) -> Option<Converted> {
    let mut converter = Converter { number, ..Converter::default() };
    for token in Tokens::new(rtf) {
        converter.read(token);
        if converter.done.html.len() + converter.row.len() + converter.line.len() > max_octets {
            return None;
        }
    }
    if !converter.row.is_empty() {
        converter.end_row();
    }
    if !converter.line.is_empty() {
        converter.end_paragraph();
    }
    converter.end_table();
    Some(converter.done)
}

impl Converter {
    fn read(&mut self, token: Token<'_>) {
        let destination = self.group.destination;
        match token {
            Token::Open => self.around.push(self.group),
            Token::Close => {
                self.group = self.around.pop().unwrap_or(self.group);
                if destination == Destination::Picture && self.group.destination != destination {
                    self.end_picture();
                }
            }
            _ if destination == Destination::Hidden => {}
            Token::Optional("htmltag") if self.has_html => self.group.destination = Destination::Markup,
            Token::Optional("fldinst") => self.group.destination = Destination::Instruction,
            Token::Optional("shppict") => {}
            Token::Word("colortbl", _) => self.group.destination = Destination::Colors,
            Token::Word("pict", _) if !self.has_html => self.group.destination = Destination::Picture,
            // These repeat the preceding group for older readers.
            Token::Word("nonshppict" | "nonesttables", _) => self.group.destination = Destination::Hidden,
            _ if token.hides_group() => self.group.destination = Destination::Hidden,
            Token::Optional(_) => {}
            Token::Text(text) => self.text(&text),
            Token::Word("tab", _) => self.text("\t"),
            Token::Word("bullet", _) => self.text("•"),
            Token::Word("fromhtml", _) => self.has_html = true,
            Token::Word("htmlrtf", number) => self.group.is_substitute = number != Some(0),
            Token::Word("par" | "line", _) if self.has_html => self.text("\r\n"),
            Token::Word(..) if self.has_html => {}
            Token::Word(word, number) => {
                self.format(word, number);
                if destination == Destination::Text {
                    self.arrange(word);
                }
            }
        }
    }

    fn text(&mut self, text: &str) {
        match self.group.destination {
            Destination::Markup => self.done.html.push_str(text),
            Destination::Colors => {
                for _ in text.matches(';').take(COLORS - self.colors.len()) {
                    self.colors.push(self.next_color.take());
                }
            }
            Destination::Instruction => self.instruction.push_str(text),
            Destination::Picture => self.digits.push_str(text),
            Destination::Text if self.group.is_substitute || self.group.is_invisible => {}
            Destination::Text if self.has_html => self.done.html.push_str(&escaped(text)),
            Destination::Text => self.push_formatted(escaped(text)),
            Destination::Hidden => {}
        }
    }

    fn push_formatted(&mut self, mut html: String) {
        for ((_, element), _) in EMPHASES.iter().zip(self.group.emphases).filter(|(_, is_on)| *is_on) {
            html = format!("<{element}>{html}</{element}>");
        }
        // Black is the usual colour, and backgrounds are lost, on which white was readable.
        let color = self.colors.get(self.group.color).copied().flatten();
        if let Some([red, green, blue]) = color.filter(|color| ![[0; 3], [255; 3]].contains(color)) {
            html = format!("<span style=\"color:#{red:02x}{green:02x}{blue:02x}\">{html}</span>");
        }
        if self.group.is_link {
            html = format!("<a href=\"{}\">{html}</a>", self.target);
        }
        self.line.push_str(&html);
    }

    /// Applies a control word that affects the following text or picture.
    fn format(&mut self, word: &str, number: Option<i32>) {
        let is_on = number != Some(0);
        if let Some(at) = EMPHASES.iter().position(|(name, _)| *name == word) {
            self.group.emphases[at] = is_on;
        } else if let Some(at) = ["red", "green", "blue"].iter().position(|name| *name == word) {
            self.next_color.get_or_insert_default()[at] = number.unwrap_or_default() as u8;
        }
        match word {
            "plain" => {
                self.group = Group { emphases: [false; 6], color: 0, is_invisible: false, ..self.group };
            }
            "ulnone" => self.group.emphases[2] = false,
            "nosupersub" => self.group.emphases[4..].fill(false),
            "v" => self.group.is_invisible = is_on,
            "cf" => self.group.color = usize::try_from(number.unwrap_or_default()).unwrap_or_default(),
            "pngblip" => self.picture_subtype = Some("png"),
            "jpegblip" => self.picture_subtype = Some("jpeg"),
            "fldrslt" => {
                self.target = link_target(&take(&mut self.instruction)).map(escaped).unwrap_or_default();
                self.group.is_link = !self.target.is_empty();
            }
            _ => {}
        }
    }

    /// Applies a control word for paragraphs and tables. A table within a cell becomes lines of that cell.
    fn arrange(&mut self, word: &str) {
        match word {
            "pard" => self.is_in_cell = false,
            "intbl" => self.is_in_cell = true,
            "par" | "sect" | "page" if !self.is_in_cell => self.end_paragraph(),
            "par" | "line" | "nestrow" => self.line.push_str("<br>"),
            "nestcell" => self.line.push('\t'),
            "cell" => {
                let cell = format!("<td dir=\"auto\">{}</td>", take(&mut self.line));
                self.row.push_str(&cell);
            }
            "row" => self.end_row(),
            _ => {}
        }
    }

    fn end_paragraph(&mut self) {
        self.end_table();
        let line = take(&mut self.line);
        let line = if line.is_empty() { "<br>" } else { line.as_str() };
        self.done.html.extend(["<div dir=\"auto\" style=\"white-space:pre-wrap\">", line, "</div>"]);
    }

    fn end_row(&mut self) {
        if !std::mem::replace(&mut self.is_in_table, true) {
            self.done.html.push_str("<table border=\"1\" cellspacing=\"0\" cellpadding=\"4\">");
        }
        let row = take(&mut self.row);
        self.done.html.extend(["<tr>", row.as_str(), "</tr>"]);
    }

    fn end_table(&mut self) {
        if take(&mut self.is_in_table) {
            self.done.html.push_str("</table>");
        }
    }

    fn end_picture(&mut self) {
        let digits = take(&mut self.digits);
        let mut values = digits.chars().filter_map(|digit| digit.to_digit(16));
        let next_octet = || Some((values.next()? * 16 + values.next()?) as u8);
        let content: Vec<u8> = std::iter::from_fn(next_octet).collect();
        let Some(subtype) = self.picture_subtype.take().filter(|_| !content.is_empty()) else {
            self.done.lacks_picture = true;
            return;
        };
        let id = format!("{}.{}@rtf.invalid", self.number, self.done.pictures.len());
        self.push_formatted(format!("<img src=\"cid:{id}\">"));
        self.done.pictures.push(Picture { id, subtype, content });
    }
}

/// Returns the URL in an instruction such as `HYPERLINK "https://example.org/"`.
fn link_target(instruction: &str) -> Option<&str> {
    let rest = instruction.trim().strip_prefix("HYPERLINK")?.trim_start();
    match rest.strip_prefix('"') {
        Some(quoted) => quoted.split('"').next(),
        None => rest.split_whitespace().next().filter(|word| word.contains(':')),
    }
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}
