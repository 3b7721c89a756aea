//! What a source or an imported file says about an account's entry in the company's address book.

use super::account::Account;

/// Changes of the settings of [`Account`] that have the same names. `None` keeps a value.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DetailsChange {
    /// See [`Account::phone`].
    pub phone: Option<String>,
    /// See [`Account::mobile`].
    pub mobile: Option<String>,
    /// See [`Account::title`].
    pub title: Option<String>,
    /// See [`Account::department`].
    pub department: Option<String>,
    /// See [`Account::hidden`]. A group has only this setting.
    pub hidden: Option<bool>,
    /// See [`Account::room`].
    pub room: Option<bool>,
}

impl DetailsChange {
    /// Returns whether all values are kept.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub(crate) fn of(account: &Account) -> Self {
        Self {
            phone: Some(account.phone.clone()),
            mobile: Some(account.mobile.clone()),
            title: Some(account.title.clone()),
            department: Some(account.department.clone()),
            hidden: Some(account.hidden),
            room: Some(account.room),
        }
    }

    pub(crate) fn apply(&self, account: &mut Account) {
        for (text, new) in [
            (&mut account.phone, &self.phone),
            (&mut account.mobile, &self.mobile),
            (&mut account.title, &self.title),
            (&mut account.department, &self.department),
        ] {
            if let Some(new) = new {
                text.clone_from(new);
            }
        }
        account.hidden = self.hidden.unwrap_or(account.hidden);
        account.room = self.room.unwrap_or(account.room);
    }
}
