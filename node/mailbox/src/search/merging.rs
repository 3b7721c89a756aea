//! Chooses the parts of a mailbox's index that are merged, so that a search opens few parts, and a message's text
//! is rewritten only a few times.

use std::ops::Range;

use sterna_storage_mail::mailstore::INDEX_PART_MESSAGES;

/// Number of index parts of similar size that cause a merge. It takes as many of them as fit, and at least half.
const MERGED_PARTS: usize = 8;
/// The level of the parts that are not merged any more.
const TOP_LEVEL: u8 = 4;
/// Limit for the word tables of a merge together. The merge needs up to four times as much memory.
const MERGED_TABLE_OCTETS: u64 = 16 << 20;

/// What the choice depends on.
#[derive(Debug, Clone, Copy)]
pub(super) struct PartSize {
    pub(super) messages: u32,
    pub(super) table_octets: u64,
    pub(super) text_version: u8,
}

fn level(messages: u32) -> u8 {
    match messages {
        0..64 => 0,
        64..512 => 1,
        512..2_048 => 2,
        2_048..8_192 => 3,
        _ => TOP_LEVEL,
    }
}

/// Returns the positions of adjacent parts that should be merged. They are of one level, and their messages and
/// word tables are limited in total. A part takes the level of a larger one behind it, because it would otherwise
/// never have enough neighbours.
pub(super) fn to_merge(parts: &[PartSize]) -> Option<Range<usize>> {
    let mut classes: Vec<_> = parts.iter().map(|part| (level(part.messages), part.text_version)).collect();
    for at in (1..classes.len()).rev() {
        let (level, text_version) = classes[at];
        if level < TOP_LEVEL && classes[at - 1].1 == text_version {
            classes[at - 1].0 = classes[at - 1].0.max(level);
        }
    }
    let fits = |merged: &Range<usize>| {
        let messages: u32 = parts[merged.clone()].iter().map(|part| part.messages).sum();
        let table_octets: u64 = parts[merged.clone()].iter().map(|part| part.table_octets).sum();
        messages <= 2 * INDEX_PART_MESSAGES && table_octets <= MERGED_TABLE_OCTETS
    };
    let runs = classes.windows(MERGED_PARTS).enumerate();
    runs.filter(|(_, run)| run[0].0 < TOP_LEVEL && run.iter().all(|class| *class == run[0]))
        .flat_map(|(first, _)| (MERGED_PARTS / 2..=MERGED_PARTS).rev().map(move |count| first..first + count))
        .find(fits)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn part(messages: u32, octets_per_message: u64) -> PartSize {
        PartSize { messages, table_octets: u64::from(messages) * octets_per_message, text_version: 1 }
    }

    /// Adds parts of these sizes in turn until there are `wanted` messages. Returns the most parts at any time,
    /// and how often a message was rewritten on average.
    fn grow(sizes: &[u32], octets_per_message: u64, wanted: u32) -> (usize, u32) {
        let mut parts = Vec::new();
        let mut most = 0;
        let mut total = 0;
        let mut rewritten = 0;
        for messages in sizes.iter().copied().cycle() {
            parts.push(part(messages, octets_per_message));
            while let Some(merged) = to_merge(&parts) {
                let messages = parts[merged.clone()].iter().map(|part| part.messages).sum();
                parts.splice(merged, [part(messages, octets_per_message)]);
                rewritten += messages;
            }
            most = most.max(parts.len());
            total += messages;
            if total >= wanted {
                break;
            }
        }
        (most, rewritten.div_ceil(total))
    }

    #[test]
    fn small_parts_do_not_pile_up() {
        for sizes in [&[8][..], &[16], &[16, 100], &[8, 8, 8, 600], &[256]] {
            let (most, rewrites) = grow(sizes, 500, 8_000);
            assert!(
                most <= 3 * MERGED_PARTS && rewrites <= 4,
                "{sizes:?}: {most} parts, {rewrites} rewrites"
            );
        }
    }

    #[test]
    fn limit_of_word_tables_adds_few_parts_and_rewrites() {
        let (most, rewrites) = grow(&[16], 3_000, 48_000);
        assert!(most <= 4 * MERGED_PARTS && rewrites <= 4, "{most} parts, {rewrites} rewrites");
    }

    #[test]
    fn parts_with_many_words_stay_apart() {
        let mut parts = vec![part(32, 200_000); MERGED_PARTS];
        assert_eq!(to_merge(&parts), None);
        parts.extend([part(32, 500); MERGED_PARTS]);
        assert_eq!(to_merge(&parts), Some(6..14));
    }

    #[test]
    fn fewer_parts_are_merged_if_all_are_too_large() {
        assert_eq!(to_merge(&[part(2_048, 1_500); MERGED_PARTS - 1]), None);
        assert_eq!(to_merge(&[part(2_048, 1_500); MERGED_PARTS]), Some(0..5));
        assert_eq!(to_merge(&[part(8_000, 100); MERGED_PARTS]), Some(0..4));
    }

    #[test]
    fn parts_of_different_text_versions_stay_apart() {
        let parts: Vec<_> = (0..14).map(|at| PartSize { text_version: at / 7, ..part(16, 500) }).collect();
        assert_eq!(to_merge(&parts), None);
    }
}
