//! Cuts input into pieces, as it arrives over a network.

/// Splits the fuzzer's input into the settings of a run (the first `N` octets) and the octets to receive.
pub fn settings<const N: usize>(input: &[u8]) -> Option<([u8; N], &[u8])> {
    input.split_first_chunk().map(|(settings, wire)| (*settings, wire))
}

/// How the input is cut.
#[derive(Debug, Clone, Copy)]
pub enum Cut {
    /// The input arrives in one piece.
    Whole,
    /// The input arrives octet by octet.
    Octets,
    /// The input arrives in pieces, many short and some long. Their lengths depend on the seed.
    Pieces(u8),
}

impl Cut {
    /// Returns the pieces of the input, none of them empty.
    pub fn pieces(self, wire: &[u8]) -> impl Iterator<Item = &[u8]> {
        let mut rest = wire;
        let mut state = if let Self::Pieces(seed) = self { u32::from(seed) + 1 } else { 0 };
        std::iter::from_fn(move || {
            let length = match self {
                Self::Whole => rest.len(),
                Self::Octets => 1,
                Self::Pieces(_) => {
                    // A Lehmer generator is enough, because the values only need to vary.
                    state = state.wrapping_mul(48_271) % 0x7fff_ffff;
                    let bound = if state & 0x700 == 0 { 5_000 } else { 17 };
                    1 + (state >> 12) as usize % bound
                }
            };
            let (piece, after) = rest.split_at_checked(length.min(rest.len()))?;
            rest = after;
            (!piece.is_empty()).then_some(piece)
        })
    }
}
