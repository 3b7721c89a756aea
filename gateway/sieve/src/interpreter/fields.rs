//! Finds header fields for tests and actions, and reads their values.

use sterna_gateway_message::address::{self, HEADER_ADDRESSES};
use sterna_gateway_message::header;
use sterna_gateway_message::parameter::MIME_PARAMETERS;

use super::state::{State, Step};
use crate::header_view::FieldView;
use crate::meter::ITEM_OCTETS;
use crate::part_view::{elements, parameters_octets};
use crate::program::{AddressPart, FieldElement, HeaderSource, Index};
use crate::template::Template;

impl State<'_> {
    /// Returns the fields that a test names.
    pub(super) fn fields(
        &self,
        source: HeaderSource,
        names: &[Template],
        index: Option<Index>,
    ) -> Step<Vec<FieldView<'_>>> {
        let mut fields = Vec::new();
        for name in names {
            let name = self.expand(name)?;
            self.note_tested(&name);
            self.push_fields(source, &name, &mut fields)?;
        }
        Ok(match index {
            None => fields,
            Some(index) => select(&fields, index).to_vec(),
        })
    }

    /// Returns the fields with this name in the header of the message.
    pub(super) fn message_fields(&self, name: &str) -> Step<Vec<FieldView<'_>>> {
        let mut fields = Vec::new();
        self.push_fields(HeaderSource::Message, name, &mut fields)?;
        Ok(fields)
    }

    /// Returns the text of the message's first field with this name; empty if there is none.
    pub(super) fn first_text(&self, name: &str) -> Step<String> {
        let text = self.message_fields(name)?.first().map(|field| field.charged_text(&self.meter));
        Ok(text.transpose()?.unwrap_or_default())
    }

    pub(super) fn has_field(&self, source: HeaderSource, name: &str) -> Step<bool> {
        self.note_tested(name);
        let mut fields = Vec::new();
        self.push_fields(source, name, &mut fields)?;
        Ok(!fields.is_empty())
    }

    fn push_fields<'s>(
        &'s self,
        source: HeaderSource,
        name: &str,
        fields: &mut Vec<FieldView<'s>>,
    ) -> Step<()> {
        let current = self.frame.part.unwrap_or(0);
        let parts = match source {
            HeaderSource::Message => 0..1,
            HeaderSource::Part => current..current + 1,
            HeaderSource::PartTree => self.parts()?.subtree(current),
        };
        let mut push = |field: FieldView<'s>| -> Step<()> {
            self.meter.work(8)?;
            self.meter.scratch(3 * size_of::<FieldView<'_>>())?;
            fields.push(field);
            Ok(())
        };
        for part in parts {
            // The message's own header includes the changes that the script has made.
            if part == 0 {
                self.meter.work(self.header.entries() * (1 + name.len() / 8))?;
                self.header.fields(name).try_for_each(&mut push)?;
                continue;
            }
            let section = self.parts()?.header(part);
            self.meter.work(64 + section.len())?;
            for (position, field) in header::fields(section).enumerate().filter(|(_, field)| field.is(name)) {
                push(FieldView { position, name: field.name, value: field.value })?;
            }
        }
        Ok(())
    }

    /// Returns the values that a `header` test compares.
    pub(super) fn field_values(&self, fields: &[FieldView<'_>], element: &FieldElement) -> Step<Vec<String>> {
        let parameters = match element {
            FieldElement::Parameters(names) => self.expand_all(names)?,
            _ => Vec::new(),
        };
        let names_octets: usize = parameters.iter().map(|name| 1 + name.len() / 8).sum();
        let mut values = Vec::new();
        for field in fields {
            let mark = self.meter.mark();
            if !matches!(element, FieldElement::Value) {
                self.meter
                    .work(4 * field.value.len() + names_octets * field.value.len().min(MIME_PARAMETERS))?;
                self.meter.scratch(parameters_octets(field.value))?;
            }
            field.charge_decoding(&self.meter)?;
            let found = elements(field.name, field.value, element, &parameters);
            self.meter.release_scratch(mark);
            self.keep_values(&mut values, found)?;
        }
        Ok(values)
    }

    /// Returns the requested part of each address in the fields.
    pub(super) fn addresses(&self, fields: &[FieldView<'_>], part: AddressPart) -> Step<Vec<String>> {
        let text = |octets: &[u8]| String::from_utf8_lossy(octets).into_owned();
        let read = |entry: address::HeaderAddress<'_>| {
            // The entries that mark the start and the end of an address group have no host.
            let local = text(entry.mailbox.as_deref()?);
            let domain = text(entry.host.as_deref()?);
            if domain.is_empty() {
                return (part != AddressPart::Domain && part != AddressPart::Detail).then_some(local);
            }
            address_part(&local, &domain, part)
        };
        let mut values = Vec::new();
        for field in fields {
            let separators = field.value.iter().filter(|octet| b",;:<@".contains(octet)).count();
            let entries = (4 + 2 * separators).min(4 + HEADER_ADDRESSES);
            // Each octet that is not UTF-8 becomes three.
            let copies = if field.value.is_ascii() { 10 } else { 24 };
            self.meter.work(4 * field.value.len() + 16 * entries)?;
            self.meter
                .check(copies * field.value.len() + entries * 4 * size_of::<address::HeaderAddress<'_>>())?;
            let found = address::parse(&header::unfold(field.value)).into_iter().filter_map(read).collect();
            self.keep_values(&mut values, found)?;
        }
        Ok(values)
    }

    /// Adds the values of one field to those of a test. The caller has made sure that there is memory for
    /// reading that field.
    fn keep_values(&self, values: &mut Vec<String>, found: Vec<String>) -> Step<()> {
        self.meter.scratch(found.iter().map(|value| ITEM_OCTETS + value.capacity()).sum())?;
        values.extend(found);
        Ok(())
    }
}

/// Returns the field that `:index` selects, if it exists.
pub(super) fn select<T>(fields: &[T], index: Index) -> &[T] {
    let position = match index.from_last {
        true => fields.len().checked_sub(index.number),
        false => index.number.checked_sub(1),
    };
    position.and_then(|position| fields.get(position..=position)).unwrap_or_default()
}

pub(super) fn address_part(local: &str, domain: &str, part: AddressPart) -> Option<String> {
    let detail = local.split_once('+');
    Some(match part {
        AddressPart::All => format!("{local}@{domain}"),
        AddressPart::LocalPart => local.into(),
        AddressPart::Domain => domain.into(),
        AddressPart::User => detail.map_or(local, |(user, _)| user).into(),
        AddressPart::Detail => detail?.1.into(),
    })
}
