//! Cargo gives a dependency only the features that the selected packages ask for. `cargo test -p NAME` would
//! therefore build many dependencies again for each package. This package asks for the features of the whole
//! workspace and has no library, so selecting it beside another one costs nothing. The alias `cargo unit`
//! does that, and so do the workspace's default members: `cargo test` reuses every library of `cargo run`.
//! Cargo demands one target, which is this file.

fn main() {}
