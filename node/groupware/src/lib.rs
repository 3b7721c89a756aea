//! Calendars, contacts and meetings, for all protocols.
