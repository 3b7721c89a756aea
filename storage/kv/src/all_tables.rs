//! The list of this crate's tables.

use crate::table::Tables;
use crate::{
    bookmark, clock_sync, commit_journal, damage_record, data_loss, idempotency, key_arrival, late_rewrite,
    merge, moving, shards,
};

/// The tables of this crate.
pub static TABLES: Tables = Tables::Joined(&[
    &bookmark::TABLES,
    &clock_sync::TABLES,
    &damage_record::TABLES,
    &data_loss::TABLES,
    &idempotency::TABLES,
    &commit_journal::TABLES,
    &key_arrival::TABLES,
    &late_rewrite::TABLES,
    &merge::baseline::TABLES,
    &merge::position::TABLES,
    &merge::reports::TABLES,
    &moving::record::TABLES,
    &shards::conversion::TABLES,
    &shards::sharing::TABLES,
]);

#[cfg(test)]
mod tests {
    use sterna_storage_types::OperationId;

    use super::*;
    use crate::Versionstamp;
    use crate::data_loss::IdAllocator;
    use crate::merge::{baseline, position, reports};
    use crate::moving::DatabaseRole;
    use crate::testing::tables::assert_keys;

    #[test]
    fn keys_are_those_of_released_versions() {
        let id = *b"0123456789abcdef";
        let stamp = Versionstamp(*b"0123456789");
        assert_keys(
            &TABLES,
            &[
                (bookmark::BOOKMARK.key(), b"wb"),
                (clock_sync::CLOCK.key(), b"t"),
                (damage_record::DAMAGE_FINDINGS.key(3, 1, "ab"), b"kDf\x03\0\0\0\0\0\0\0\x01ab\0"),
                (damage_record::DAMAGE_EXTENTS.key(0, 0, "ab"), b"kDb\0\0\0\0\0\0\0\0\0ab\0"),
                (damage_record::COMPLETED_SCRUBS.key(3, 1), b"kDs\x03\0\0\0\0\0\0\0\x01"),
                (data_loss::DATA_LOSSES.key(), b"l"),
                (data_loss::SKIP_PROGRESS.key(IdAllocator::Cluster), b"ln"),
                (idempotency::OPERATION_RESULTS.key(OperationId(id)), b"I0123456789abcdef"),
                (idempotency::RESULT_EXPIRIES.key(1, 2, OperationId(id)), b"i\x01\0\0\0\x020123456789abcdef"),
                (commit_journal::MOVE_JOURNAL.key(stamp, 1, 2), b"wj0123456789\x01\0\0\0\x02"),
                (commit_journal::MOVE_JOURNAL_START.key(), b"wJ"),
                (key_arrival::CONFIG_ANNOUNCEMENT.key(), b"dK"),
                (key_arrival::MAIL_ANNOUNCEMENT.key(), b"br"),
                (key_arrival::UNFINISHED_ROTATION.key(), b"Wk"),
                (late_rewrite::LATE_REWRITE.key(), b"kDr"),
                (baseline::BASELINES.key(1), b"cMb\0\0\0\0\0\0\0\x01"),
                (baseline::BASELINE_DIGESTS.key(1, id), b"cMe\0\0\0\0\0\0\0\x010123456789abcdef"),
                (position::row(DatabaseRole::Mail, 2).key(), b"cMp\x01\0\0\0\0\0\0\0\x02"),
                (reports::UNFINISHED_MERGES.key(1), b"cMu\0\0\0\0\0\0\0\x01"),
                (reports::REPORT_LINES.key(1, 2), b"cMl\0\0\0\0\0\0\0\x01\0\0\0\x02"),
                (reports::CONFIRMED_REPORTS.key("ab"), b"cMcab\0"),
                (moving::MOVES.key(DatabaseRole::Config), b"wm\x01"),
                (moving::COPY_PROGRESS.key(DatabaseRole::Mail), b"wp\0"),
                (shards::conversion::CONVERSIONS.key(b"name"), b"Wcname"),
                (shards::sharing::WORKER_LEASES.key(1), b"Wl\0\0\0\0\0\0\0\x01"),
                (shards::sharing::BLOCK_BITS.key(), b"Wm"),
                (shards::sharing::WORKERS_REVISION.key(), b"Wr"),
            ],
        );
    }
}
