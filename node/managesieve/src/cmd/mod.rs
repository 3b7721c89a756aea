//! Implements the commands.

mod authenticate;
mod capability;
mod dispatch;
mod scripts;
