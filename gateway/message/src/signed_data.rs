//! Reads the content of an opaque S/MIME signature: SignedData in BER (RFC 5652 §5, X.690 §8). It verifies
//! nothing.

use crate::search::push_names;
use crate::structure::Part;

/// The object identifier `id-signedData`.
const SIGNED_DATA: [u8; 9] = [0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x07, 0x02];
/// The object identifier `id-data`. A signed receipt has another one.
const DATA: [u8; 9] = [0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x07, 0x01];

// The tags of elements.
const END_OF_CONTENTS: u8 = 0;
const INTEGER: u8 = 0x02;
const OCTET_STRING: u8 = 0x04;
const OBJECT_IDENTIFIER: u8 = 0x06;
const SEQUENCE: u8 = 0x30;
const SET: u8 = 0x31;
const FIRST_EXPLICIT: u8 = 0xa0;
const CONSTRUCTED: u8 = 0x20;

/// Maximum nesting of elements within one that is read or skipped. Programs write two levels.
const ELEMENT_DEPTH: usize = 8;

/// Returns whether a part may be a signed entity. A signed file, such as `invoice.pdf.p7m`, is none.
pub(crate) fn is_declared(part: &Part<'_>) -> bool {
    let is_other = |kind: &[u8]| !kind.eq_ignore_ascii_case(b"signed-data");
    if part.parameter("smime-type").is_some_and(is_other) {
        return false;
    }
    let mut names = String::new();
    push_names(part, &mut names);
    let has_type = part.is_type("application", "pkcs7-mime") || part.is_type("application", "x-pkcs7-mime");
    names.lines().any(|name| name == "smime.p7m") || has_type && names.is_empty()
}

/// Returns what is signed. Returns `None` for other input, such as encrypted data or a detached signature.
pub(crate) fn content(file: &[u8]) -> Option<Vec<u8>> {
    let mut input = Input(file);
    input.enter(SEQUENCE)?;
    input.identifier(&SIGNED_DATA)?;
    input.enter(FIRST_EXPLICIT)?;
    input.enter(SEQUENCE)?;
    input.element(INTEGER, &mut Vec::new())?;
    input.element(SET, &mut Vec::new())?;
    input.enter(SEQUENCE)?;
    input.identifier(&DATA)?;
    input.enter(FIRST_EXPLICIT)?;
    let mut content = Vec::with_capacity(input.0.len());
    input.element(OCTET_STRING, &mut content)?;
    Some(content)
}

/// The octets that are not read yet.
struct Input<'f>(&'f [u8]);

impl<'f> Input<'f> {
    fn take(&mut self, octets: usize) -> Option<&'f [u8]> {
        let (taken, rest) = self.0.split_at_checked(octets)?;
        self.0 = rest;
        Some(taken)
    }

    /// Takes the tag and the length of an element. An indefinite length is `None`.
    fn head(&mut self) -> Option<(u8, Option<usize>)> {
        let &[tag, first] = self.take(2)? else { return None };
        let add = |sum: usize, octet: &u8| sum.checked_mul(256)?.checked_add(usize::from(*octet));
        let length = match first {
            0..0x80 => Some(usize::from(first)),
            0x80 => None,
            _ => Some(self.take(usize::from(first & 0x7f))?.iter().try_fold(0, add)?),
        };
        Some((tag, length))
    }

    /// Takes the head of an element that has this tag.
    fn enter(&mut self, tag: u8) -> Option<()> {
        (self.head()?.0 == tag).then_some(())
    }

    fn identifier(&mut self, wanted: &[u8]) -> Option<()> {
        let mut found = Vec::new();
        self.element(OBJECT_IDENTIFIER, &mut found)?;
        (found == wanted).then_some(())
    }

    /// Takes an element that has this tag, be it primitive or constructed.
    fn element(&mut self, tag: u8, out: &mut Vec<u8>) -> Option<()> {
        (self.values(ELEMENT_DEPTH, out)? | CONSTRUCTED == tag | CONSTRUCTED).then_some(())
    }

    /// Takes an element, appends the values of the primitive elements in it, and returns its tag.
    fn values(&mut self, levels: usize, out: &mut Vec<u8>) -> Option<u8> {
        let levels = levels.checked_sub(1)?;
        let (tag, length) = self.head()?;
        if tag & CONSTRUCTED == 0 {
            out.extend_from_slice(self.take(length?)?);
        } else if let Some(length) = length {
            let mut inner = Input(self.take(length)?);
            while !inner.0.is_empty() {
                inner.values(levels, out)?;
            }
        } else {
            while self.values(levels, out)? != END_OF_CONTENTS {}
        }
        Some(tag)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    fn definite(tag: u8, value: &[u8]) -> Vec<u8> {
        [&[tag, 0x84][..], &(value.len() as u32).to_be_bytes(), value].concat()
    }

    fn indefinite(tag: u8, value: &[u8]) -> Vec<u8> {
        [&[tag, 0x80][..], value, &[0, 0]].concat()
    }

    fn around(string: &[u8], constructed: fn(u8, &[u8]) -> Vec<u8>) -> Vec<u8> {
        let typed = |identifier: &[u8], value: &[u8]| {
            let fields = [definite(OBJECT_IDENTIFIER, identifier), constructed(FIRST_EXPLICIT, value)];
            constructed(SEQUENCE, &fields.concat())
        };
        let digests = constructed(SET, &constructed(SEQUENCE, &[OBJECT_IDENTIFIER, 1, 7]));
        let fields = [vec![INTEGER, 1, 1], digests, typed(&DATA, string), constructed(SET, &[])];
        typed(&SIGNED_DATA, &constructed(SEQUENCE, &fields.concat()))
    }

    /// Returns SignedData without a signer, as a program writes it that streams.
    pub(crate) fn signed(entity: &[u8]) -> Vec<u8> {
        let chunks: Vec<u8> = entity.chunks(1000).flat_map(|chunk| definite(OCTET_STRING, chunk)).collect();
        around(&indefinite(OCTET_STRING | CONSTRUCTED, &chunks), indefinite)
    }

    #[test]
    fn content_is_read_whole_or_not() {
        let entity = b"text\0\0".repeat(400);
        for file in [signed(&entity), around(&definite(OCTET_STRING, &entity), definite)] {
            assert_eq!(content(&file).as_ref(), Some(&entity));
            assert!((0..file.len()).all(|end| content(&file[..end]).is_none_or(|found| found == entity)));
        }
        let deep = [OCTET_STRING | CONSTRUCTED, 0x80].repeat(100_000);
        assert_eq!(content(&around(&deep, indefinite)), None);
    }
}
