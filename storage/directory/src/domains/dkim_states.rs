//! Moves a domain's DKIM keys between the states pending, active and retired.

use sterna_storage_types::{Error, Result, Timestamp};

use crate::model::{DkimKey, Domain, InactiveKey, InactiveState};

impl Domain {
    /// Returns all DKIM keys, the active ones first. The state of an active key is `None`.
    pub fn dkim_keys(&self) -> impl Iterator<Item = (&DkimKey, Option<&InactiveState>)> {
        let inactive = self.inactive_dkim.iter().map(|one| (&one.key, Some(&one.state)));
        self.dkim.iter().map(|key| (key, None)).chain(inactive)
    }

    /// Adds a key that does not sign yet. Its activation retires the keys with the selectors `replaces`.
    pub fn add_pending_key(&mut self, key: DkimKey, replaces: Vec<String>) {
        self.inactive_dkim
            .push(InactiveKey { key, state: InactiveState::Pending { replaces, usable_at: None } });
    }

    /// Lets a key sign, and retires the keys that it replaces until `retired_until`. Both times are of the store
    /// clock. Does nothing if the key is active.
    pub fn activate_key(&mut self, selector: &str, now: Timestamp, retired_until: Timestamp) -> Result<()> {
        if self.dkim.iter().any(|key| key.selector == selector) {
            return Ok(());
        }
        let position = self.inactive_position(selector)?;
        let replaces = match &self.inactive_dkim[position].state {
            InactiveState::Pending { replaces, .. } => replaces.clone(),
            InactiveState::Retired { until } if *until > now => Vec::new(),
            // Its record may be deleted at any moment.
            InactiveState::Retired { .. } => {
                return Err(Error::Invalid(
                    format!("DKIM key {selector} has expired: create a new one").into(),
                ));
            }
        };
        self.dkim.push(self.inactive_dkim.remove(position).key);
        self.retire(&replaces, retired_until);
        Ok(())
    }

    /// Stops an active key from signing, and keeps it until `until`, by the store clock. Fails with `Invalid` for
    /// the last active key.
    pub fn retire_key(&mut self, selector: &str, until: Timestamp) -> Result<()> {
        if self.dkim.iter().all(|key| key.selector != selector) {
            self.inactive_position(selector)?;
            return Err(Error::Invalid(format!("DKIM key {selector} is not active").into()));
        }
        if self.dkim.len() == 1 {
            return Err(Error::Invalid(format!("{selector} is the last active DKIM key: rotate it").into()));
        }
        self.retire(&[selector.to_owned()], until);
        Ok(())
    }

    /// Deletes a key in any state.
    pub fn delete_key(&mut self, selector: &str) -> Result<()> {
        match self.dkim.iter().position(|key| key.selector == selector) {
            Some(position) => drop(self.dkim.remove(position)),
            None => {
                let position = self.inactive_position(selector)?;
                self.inactive_dkim.remove(position);
            }
        }
        // A later key with this selector is not the one to replace.
        for one in &mut self.inactive_dkim {
            if let InactiveState::Pending { replaces, .. } = &mut one.state {
                replaces.retain(|old| old != selector);
            }
        }
        Ok(())
    }

    fn retire(&mut self, selectors: &[String], until: Timestamp) {
        let retired = self.dkim.extract_if(.., |key| selectors.contains(&key.selector));
        self.inactive_dkim
            .extend(retired.map(|key| InactiveKey { key, state: InactiveState::Retired { until } }));
    }

    fn inactive_position(&self, selector: &str) -> Result<usize> {
        let position = self.inactive_dkim.iter().position(|one| one.key.selector == selector);
        position.ok_or_else(|| Error::NotFound(format!("DKIM key {selector}").into()))
    }
}
