//! Decompresses the RTF in `winmail.dat` (MS-OXRTFCP §2.1.3, §2.2). The checksum is ignored.

/// The first octets of the dictionary (§2.1.2.1).
const DICTIONARY: &[u8; 207] = b"{\\rtf1\\ansi\\mac\\deff0\\deftab720{\\fonttbl;}{\\f0\\fnil \\froman \\fswiss \
    \\fmodern \\fscript \\fdecor MS Sans SerifSymbolArialTimes New RomanCourier{\\colortbl\\red0\\green0\\blue0\r\n\
    \\par \\pard\\plain\\f0\\fs20\\b\\i\\u\\tab\\tx";
const WINDOW_OCTETS: usize = 4096;

/// Returns `None` if the input is damaged, or the result would be longer than `max_octets`.
pub(super) fn decompress(input: &[u8], max_octets: usize) -> Option<Vec<u8>> {
    let (header, data) = input.split_at_checked(16)?;
    if &header[8..12] == b"MELA" {
        return (data.len() <= max_octets).then(|| data.to_vec());
    }
    if &header[8..12] != b"LZFu" {
        return None;
    }
    let mut data = data.iter().copied();
    let mut out = DICTIONARY.to_vec();
    while out.len() - DICTIONARY.len() <= max_octets {
        let control = data.next()?;
        for bit in 0..8 {
            if control & (1 << bit) == 0 {
                out.push(data.next()?);
                continue;
            }
            let reference = usize::from(u16::from_be_bytes([data.next()?, data.next()?]));
            let distance = (out.len() + WINDOW_OCTETS - (reference >> 4)) % WINDOW_OCTETS;
            if distance == 0 {
                out.drain(..DICTIONARY.len());
                return (out.len() <= max_octets).then_some(out);
            }
            for _ in 0..(reference & 0xf) + 2 {
                let octet = out.len().checked_sub(distance).map_or(0, |at| out[at]);
                out.push(octet);
            }
        }
    }
    None
}
