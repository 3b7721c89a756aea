//! The list of this crate's tables.

use sterna_storage_kv::table::Tables;

use crate::{
    certificates, counters, doctor, domain_moves, observations, policy_cache, reports, spam, statistics,
    subscribers, sync_status, trace, webhooks,
};

/// The tables of this crate.
pub static TABLES: Tables = Tables::Joined(&[
    &certificates::tables::TABLES,
    &counters::TABLES,
    &doctor::TABLES,
    &domain_moves::tables::TABLES,
    &observations::TABLES,
    &policy_cache::TABLES,
    &reports::TABLES,
    &spam::tables::TABLES,
    &statistics::TABLES,
    &subscribers::TABLES,
    &sync_status::TABLES,
    &trace::tables::TABLES,
    &webhooks::tables::TABLES,
]);

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use sterna_storage_kv::testing::tables::assert_keys;
    use sterna_storage_types::{AccountId, DomainId, DomainName, OperationId, QueueId, Timestamp};

    use super::*;
    use crate::certificates::{CertificateId, Challenge};
    use crate::observations::Observed;
    use crate::reports::ReportKind;
    use crate::spam::{ExampleClass, Mark, TaskKind};
    use crate::statistics::Resolution;
    use crate::webhooks::WebhookId;

    // The ids are legible in the expected keys.
    const ANN: AccountId = AccountId(u64::from_be_bytes(*b"account1"));
    const HOME: DomainId = DomainId(u64::from_be_bytes(*b"domain_1"));
    const AT: Timestamp = Timestamp::from_millis(i64::from_be_bytes(*b"the_time"));
    const DAY: u32 = u32::from_be_bytes(*b"day1");
    const ID: [u8; 16] = *b"0123456789abcdef";

    type Samples = Vec<(Bytes, &'static [u8])>;

    fn of_spam_filter() -> Samples {
        use crate::spam::tables::*;
        vec![
            (SPAM_KEYS.key(HOME), b"dSkdomain_1"),
            (SPAM_CONTACTS.key(ANN, 15), b"dSaaccount1c\x0f"),
            (SENDER_LISTS.key(ANN), b"dSaaccount1l\0"),
            (ACCOUNT_MODELS.key(ANN, 0), b"dSaaccount1m\0"),
            (ACCOUNT_REPUTATIONS.key(ANN), b"dSaaccount1r\0"),
            (DOMAIN_MODELS.key(HOME, 2), b"dSddomain_1m\x02"),
            (DOMAIN_REPUTATIONS.key(HOME), b"dSddomain_1r\0"),
            (SPAM_EXAMPLES.key(ANN, ExampleClass::Junk), b"naaccount1i\x01"),
            (SPAM_FEATURES.key(ANN, Mark(*b"the_mark")), b"naaccount1xthe_mark"),
            (SPAM_ORIGINS.key(ANN, Mark(*b"the_mark")), b"naaccount1othe_mark"),
            (SPAM_MOVES.key(ANN), b"naaccount1m"),
            (SPAM_CONTRIBUTORS.key(HOME), b"nddomain_1c"),
            (SPAM_TASKS.key(TaskKind::Domain, HOME, ANN), b"nt\x02domain_1account1"),
            (LAST_ALLOWED_SENDERS.key(ANN), b"nlaccount1"),
            (SPAM_RESETS.key(ANN), b"nfaccount1"),
        ]
    }

    fn of_logs() -> Samples {
        use crate::trace::tables::*;
        let id = QueueId(*b"queue_id_1");
        vec![
            (TRACE_PERIODS.key(DAY), b"T\0day1"),
            (TRACE_SIZES.key(DAY), b"T\x01day1"),
            (TRACE_STEPS.key(DAY, id, AT, 7), b"T\x02day1queue_id_1the_time\0\0\0\x07"),
            (TRACE_SEARCH_TERMS.key(DAY, *b"the_hash", id), b"T\x03day1the_hashqueue_id_1"),
            (TRACE_SCOPED_SIZES.key(DAY), b"T\x03day1"),
            (TRACE_FEED.key(id, AT, 7), b"OfTqueue_id_1the_time\0\0\0\x07"),
            (AUDIT_PERIODS.key(DAY), b"H\0day1"),
            (AUDIT_SIZES.key(DAY), b"H\x01day1"),
            (AUDIT_STEPS.key(DAY, id, AT, 7), b"H\x02day1queue_id_1the_time\0\0\0\x07"),
            (AUDIT_SEARCH_TERMS.key(DAY, *b"the_hash", id), b"H\x03day1the_hashqueue_id_1"),
            (AUDIT_SCOPED_SIZES.key(DAY), b"H\x03day1"),
            (AUDIT_FEED.key(id, AT, 7), b"OfHqueue_id_1the_time\0\0\0\x07"),
        ]
    }

    fn of_moves() -> Samples {
        use crate::domain_moves::tables::*;
        vec![
            (DOMAIN_MOVES.key(HOME), b"9jdomain_1"),
            (DOMAIN_MOVE_CREDENTIALS.key(HOME), b"9cdomain_1"),
            (DOMAIN_MOVE_PASSWORDS.key(HOME, "ann@a.example"), b"9pdomain_1ann@a.example\0"),
            (DOMAIN_MOVE_ACCOUNTS.key(HOME, ANN), b"9adomain_1account1"),
            (DOMAIN_MOVE_REPORTS.key(HOME, ANN), b"9rdomain_1account1"),
        ]
    }

    fn of_webhooks() -> Samples {
        use crate::webhooks::tables::*;
        let id = WebhookId(*b"domain_1webhook1");
        vec![
            (subscribers::STORED_WEBHOOKS.key(id), b"Ohdomain_1webhook1"),
            (WEBHOOK_STATES.key(id), b"Osdomain_1webhook1"),
            (WEBHOOK_COUNTERS.key(id, Counted::Dropped), b"Ocdomain_1webhook1\x02"),
            (DUE_WEBHOOKS.key(id), b"Oddomain_1webhook1"),
            (WEBHOOK_EVENTS.key(id, AT, 7, ID), b"Oedomain_1webhook1the_time\0\0\0\x070123456789abcdef"),
            (CREATED_WEBHOOKS.key(), b"Ow"),
        ]
    }

    #[test]
    fn keys_are_those_of_released_versions() {
        use crate::certificates::tables::{
            CERTIFICATE_CHANGES, CERTIFICATES, FAILED_ORDERS, ORDER_LEASE, acme_account, answer_to,
        };
        let id = OperationId(ID);
        let name: DomainName = "a.example".parse().expect("valid");
        let certificate = CertificateId(*b"the_hash_of_the_names_0123456789");
        let account = [&b"a\x03"[..], blake3::hash(b"https://ca.example/").as_bytes()].concat();
        let mut keys: Vec<(Bytes, &[u8])> = vec![
            (CERTIFICATES.key(certificate), b"a\x01the_hash_of_the_names_0123456789"),
            (CERTIFICATE_CHANGES.key(), b"a\x02"),
            (acme_account("https://ca.example/").key(), &account),
            (FAILED_ORDERS.key(certificate), b"a\x04the_hash_of_the_names_0123456789"),
            (answer_to(Challenge::Http("token")).key(), b"a\x05\x01token\0"),
            (answer_to(Challenge::Tls("name")).key(), b"a\x05\x02name\0"),
            (ORDER_LEASE.key(), b"a\x06"),
            (counters::SHARED_COUNTERS.key(DAY, id), b"rday10123456789abcdef"),
            (doctor::LAST_DOCTOR_RUN.key(), b"us"),
            (doctor::FINDINGS.key("subject"), b"ufsubject\0"),
            (doctor::ACCEPTANCES.key("id"), b"uaid\0"),
            (doctor::FINDINGS_REVISION.key(), b"ur"),
            (doctor::DOCTOR_LEASE.key(), b"uh"),
            (
                observations::OBSERVATIONS.key(Observed::Connections, DAY, "a.example", id),
                b"e\x04day1a.example\0\x000123456789abcdef",
            ),
            (policy_cache::TLS_POLICIES.key(&name), b"pa.example\0"),
            (
                reports::RECEIVED_REPORTS.key(ReportKind::Tls, DAY, HOME, id),
                b"e\x02day1domain_10123456789abcdef",
            ),
            (statistics::SERVER_STATISTICS.key(Resolution::Day, DAY, 7), b"V\0\0\0\0\0\0\0\0\0\x01day1\x07"),
            (statistics::DOMAIN_STATISTICS.key(HOME, Resolution::Hour, DAY, 7), b"V\x01domain_1\0day1\x07"),
            (sync_status::SYNC_STATUSES.key("ldap"), b"yldap\0"),
        ];
        keys.extend_from_slice(&[of_spam_filter(), of_logs(), of_moves(), of_webhooks()].concat());
        assert_keys(&TABLES, &keys);
    }
}
