//! Which credentials log in, and when sessions end.

mod ending;
mod given_passwords;
mod holders;
mod lasting_access;
mod overlapping;
mod password_hints;
mod single_sign_on;
mod steps;
mod stolen_accounts;
