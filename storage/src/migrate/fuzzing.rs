//! Fuzz checks of everything that a migration decodes.

use super::markers::{SourceMarker, TargetMarker};
use crate::bodies::fuzzing::noted;
use crate::fuzzing::{Check, record};

/// The order is part of the fuzz corpus, so add new checks only at the end.
pub(crate) const CHECKS: &[Check] = &[record::<SourceMarker>, record::<TargetMarker>, noted];
