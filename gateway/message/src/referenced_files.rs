//! Finds the parts of a message that `cid:` URLs name (RFC 2392), such as the files of an invitation.

use std::collections::HashMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::percent_decode;

use crate::files::bare_id;
use crate::part_encoding::as_usize;
use crate::search::RawCharset;
use crate::structure::{Kind, Part, Structure};
use crate::transfer_encoding::decode_part;
use crate::{encoded_word, parameter};

/// Returns the still encoded Content-ID in a `cid:` URL, or `None` for any other URL.
pub fn referenced_id(url: &str) -> Option<&str> {
    let (scheme, id) = url.trim().split_once(':')?;
    scheme.eq_ignore_ascii_case("cid").then_some(id)
}

/// The parts of a message that have a Content-ID.
pub struct ReferencedFiles<'m> {
    message: &'m [u8],
    parts: HashMap<&'m [u8], &'m Part<'m>>,
    charset: RawCharset,
}

impl<'m> ReferencedFiles<'m> {
    /// Lists the parts of `message`. Of several with one Content-ID, the first counts.
    pub fn of(message: &'m [u8], structure: &'m Structure<'m>) -> Self {
        let files = structure.parts().iter().rev().filter(|part| part.kind != Kind::Multipart);
        let parts = files.filter_map(|part| Some((bare_id(part.id.as_deref()?), part))).collect();
        Self { message, parts, charset: RawCharset::of(structure) }
    }

    /// Returns the part that a URL names.
    pub fn find(&self, url: &str) -> Option<&'m Part<'m>> {
        let id: Vec<u8> = percent_decode(referenced_id(url)?.as_bytes()).collect();
        self.parts.get(bare_id(&id)).copied()
    }

    /// Returns the content of a part in base64 without line breaks, or `None` if its encoding is unknown.
    pub fn base64(&self, part: &Part<'_>) -> Option<String> {
        Some(STANDARD.encode(decode_part(&part.encoding, self.message.get(as_usize(&part.body))?)?))
    }

    /// Returns the decoded file name of a part.
    pub fn name(&self, part: &Part<'_>) -> Option<String> {
        let disposition = part.disposition.as_ref().map_or(&[][..], |(_, parameters)| &parameters[..]);
        [(disposition, "filename"), (&part.parameters[..], "name")].into_iter().find_map(|(all, name)| {
            match parameter::find(all, &format!("{name}*")) {
                Some(value) => Some(parameter::decode_extended(value)),
                None => {
                    Some(encoded_word::decode(&self.charset.recode(parameter::find(all, name)?)).into_owned())
                }
            }
        })
    }
}
