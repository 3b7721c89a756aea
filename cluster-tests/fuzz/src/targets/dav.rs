//! The XML of a DAV request, a path, or the field `If`.

use sterna_node_dav::fuzzing::{check_request, tree_octets};

use crate::memory::bounded;

/// Memory that does not depend on the input, in octets.
const FIXED_OCTETS: usize = 1 << 20;

/// Panics if an input violates an invariant.
pub fn check(input: &[u8]) {
    bounded(FIXED_OCTETS + 8 * tree_octets(input), || check_request(input));
}
