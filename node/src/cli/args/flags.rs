//! Turns pairs of flags into the fields of a change. A field is `None` if neither flag is set.

/// Returns `true` for the first flag, and `false` for the second.
pub fn switch(on: bool, off: bool) -> Option<bool> {
    (on || off).then_some(on)
}

/// Returns the value of the first flag, or no value for the second.
pub(super) fn value_or_none<T>(value: Option<T>, none: bool) -> Option<Option<T>> {
    (none || value.is_some()).then_some(value)
}

/// Returns the items of the first flag, or an empty list for the second.
pub(super) fn items_or_empty<T>(items: Vec<T>, empty: bool) -> Option<Vec<T>> {
    (empty || !items.is_empty()).then_some(items)
}
