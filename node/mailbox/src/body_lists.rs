//! Sorts the body parts of a message into the lists that clients show: plain text, HTML and attachments
//! (RFC 8621 §4.1.4).

use sterna_gateway_message::parameter::{self, Parameter};
use sterna_gateway_message::{Kind, Part, Structure, encoded_word};

/// Indexes of the parts in [`Structure::parts`].
#[derive(Debug, Default, PartialEq, Eq)]
pub struct BodyLists {
    /// The parts to show as plain text.
    pub text: Vec<usize>,
    /// The parts to show as HTML.
    pub html: Vec<usize>,
    /// The other parts.
    pub attachments: Vec<usize>,
}

/// The context that an enclosing multipart passes to its subparts.
#[derive(Clone, Copy)]
struct Surroundings<'s> {
    subtype: &'s str,
    in_alternative: bool,
    to_text: bool,
    to_html: bool,
}

/// Sorts the parts into lists, by the algorithm that RFC 8621 suggests.
pub fn body_lists(structure: &Structure<'_>) -> BodyLists {
    let mut lists = BodyLists::default();
    let outside = Surroundings { subtype: "mixed", in_alternative: false, to_text: true, to_html: true };
    lists.add(structure, [0].into_iter(), outside);
    lists
}

impl BodyLists {
    fn add(
        &mut self,
        structure: &Structure<'_>,
        parts: impl Iterator<Item = usize>,
        around: Surroundings<'_>,
    ) {
        let Surroundings { subtype, in_alternative, mut to_text, mut to_html } = around;
        let before = (self.text.len(), self.html.len());
        for (position, index) in parts.enumerate() {
            let part = &structure.parts()[index];
            if part.kind == Kind::Multipart {
                let subtype = lower(&part.media_subtype);
                let in_alternative = in_alternative || subtype == "alternative";
                let around = Surroundings { subtype: &subtype, in_alternative, to_text, to_html };
                // The message parser limits the depth of this recursion.
                self.add(structure, structure.children(index).collect::<Vec<_>>().into_iter(), around);
                continue;
            }
            let is_plain = part.is_type("text", "plain");
            let is_html = part.is_type("text", "html");
            let is_media = is_media(part);
            let is_first = position == 0;
            let is_inline = !part.is_attachment()
                && (is_plain || is_html || is_media)
                && (is_first || subtype != "related" && (is_media || name(part).is_none()));
            if !is_inline {
                self.attachments.push(index);
                continue;
            }
            if subtype == "alternative" {
                match (is_plain, is_html) {
                    (true, _) => self.text.push(index),
                    (_, true) => self.html.push(index),
                    _ => self.attachments.push(index),
                }
                continue;
            }
            if in_alternative {
                to_html &= !is_plain;
                to_text &= !is_html;
            }
            self.text.extend(to_text.then_some(index));
            self.html.extend(to_html.then_some(index));
            if is_media && !(to_text && to_html) {
                self.attachments.push(index);
            }
        }
        if subtype == "alternative" && to_text && to_html {
            // If the alternatives include only plain text or only HTML, those parts go into both lists.
            let text = self.text[before.0..].to_vec();
            let html = self.html[before.1..].to_vec();
            match (text.is_empty(), html.is_empty()) {
                (true, false) => self.text.extend(html),
                (false, true) => self.html.extend(text),
                _ => {}
            }
        }
    }
}

fn is_media(part: &Part<'_>) -> bool {
    ["image", "audio", "video"].iter().any(|kind| part.media_type.eq_ignore_ascii_case(kind.as_bytes()))
}

/// Returns a media type or another token in lower case.
pub fn lower(text: &[u8]) -> String {
    String::from_utf8_lossy(text).to_lowercase()
}

/// Returns the file name of a part.
pub fn name(part: &Part<'_>) -> Option<String> {
    let disposition = part.disposition.as_ref().map(|(_, parameters)| &parameters[..]).unwrap_or_default();
    named(disposition, "filename").or_else(|| named(&part.parameters, "name"))
}

fn named(parameters: &[Parameter<'_>], name: &str) -> Option<String> {
    let extended = parameter::find(parameters, &format!("{name}*")).map(parameter::decode_extended);
    let plain = || parameter::find(parameters, name).map(|value| encoded_word::decode(value).into_owned());
    extended.or_else(plain).filter(|name| !name.is_empty())
}
