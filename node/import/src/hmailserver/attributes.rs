//! The attributes of an element in `hMailServerBackup.xml`.

use std::collections::HashMap;

use quick_xml::escape::unescape;
use quick_xml::events::BytesStart;

/// Values by name. An absent attribute counts as empty, or as 0.
pub(super) struct Attributes(HashMap<String, String>);

impl Attributes {
    pub(super) fn of(element: &BytesStart<'_>) -> anyhow::Result<Self> {
        let mut all = HashMap::new();
        for attribute in element.attributes().with_checks(false) {
            let attribute = attribute?;
            // hMailServer escapes `& " ' < >` and nothing else. Line ends are part of the value, so the value
            // is not normalized (XML 1.0 §3.3.3). A bare `&` can only come from manual editing, and is kept.
            let value = unescape(&attribute.value).unwrap_or(attribute.value.clone());
            all.insert(attribute.key.0.to_owned(), value.into_owned());
        }
        Ok(Self(all))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn text(&self, name: &str) -> String {
        self.0.get(name).cloned().unwrap_or_default()
    }

    pub(super) fn number(&self, name: &str) -> u64 {
        self.0.get(name).and_then(|text| text.parse().ok()).unwrap_or(0)
    }

    pub(super) fn is_set(&self, name: &str) -> bool {
        self.number(name) > 0
    }

    /// Reads a size in megabytes and returns it in octets; `None` for 0, which means no limit.
    pub(super) fn quota(&self, name: &str) -> Option<u64> {
        Some(self.number(name).saturating_mul(1 << 20)).filter(|octets| *octets > 0)
    }
}
