//! Regular expressions. `posix` rewrites a pattern for the library's parser, `shape` estimates its cost,
//! `alphabet` makes it small, and `key` compiles it and searches with it.

mod alphabet;
pub(crate) mod key;
mod posix;
mod shape;
