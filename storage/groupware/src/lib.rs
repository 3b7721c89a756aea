//! The store of calendars and address books.
