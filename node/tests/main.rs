//! Generates the reference pages.

mod reference;
