//! Which credentials log in, and when sessions end.

mod ending;
mod holders;
mod lasting_access;
mod password_hints;
mod single_sign_on;
mod steps;
