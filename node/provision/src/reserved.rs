//! Addresses that a source gives to no entry. Users can choose their address in many sources, and these would give
//! them the mail of the domain's operators, of a colleague, or of a group's owners.

use sterna_storage_directory::AddressGroup;
use sterna_storage_types::Address;

use crate::source::SyncSource;

/// Returns whether the address, without its `+detail`, has a local part that the source must not use.
pub(crate) fn has_reserved_name(source: &SyncSource, address: &Address) -> bool {
    let name = without_detail(address);
    source.reserved_names.iter().any(|reserved| reserved.to_lowercase() == name)
}

/// Returns the address of which this one is a subaddress.
pub(crate) fn base(address: &Address) -> Option<Address> {
    let (name, _) = address.local_part().split_once('+')?;
    Address::new(name, address.domain().clone()).ok()
}

/// Returns the address of the group whose owners get the mail for this one, if such a group exists.
pub(crate) fn owned_group(address: &Address) -> Option<Address> {
    Address::new(without_detail(address).strip_suffix(AddressGroup::OWNERS)?, address.domain().clone()).ok()
}

fn without_detail(address: &Address) -> String {
    let local_part = address.local_part();
    local_part.split_once('+').map_or(local_part, |(name, _)| name).to_lowercase()
}
