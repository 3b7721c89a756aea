//! Daily upkeep of mailboxes. Deletes old messages in the folders for which the domain has an age limit.
//! Also warns the owners of mailboxes that are almost full, and users that no directory confirms, and erases what
//! is left of deleted mail.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, stream};
use sterna_gateway_delivery::scripts::MailFilter;
use sterna_gateway_login::Authenticator;
use sterna_node_cluster::stores::Stores;
use sterna_node_config::{LiveConfig, RetentionSection};
use sterna_storage_directory::{Account, AgeLimit, Domain, NEW_DOMAIN_TRASH_DAYS};
use sterna_storage_kv::shards::{Duty, FailureLog, Outcome, Shard, ShardSet, Worker};
use sterna_storage_kv::{Database, idempotency};
use sterna_storage_mail::mailstore::{ExpiryTime, Mailbox, SpecialUse};
use sterna_storage_types::{Error, MailboxKey, OperationId, Result, Timestamp};

use super::remnants::Remnants;
use super::spared_accounts::SparedAccounts;

/// How often a node checks whether today's upkeep of its shards is done.
const UPKEEP_CHECK_INTERVAL: Duration = Duration::from_secs(30 * 60);
/// Number of accounts that a node looks after at the same time.
const UPKEEP_CONCURRENCY: usize = 8;
/// Days between the two readings of the store clock's lag that confirm it.
const LAG_DAYS: u32 = 30;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// What decides, besides a domain's settings, which messages are too old.
#[derive(Clone, Copy)]
struct Expiry<'a> {
    now: ExpiryTime,
    spared: &'a SparedAccounts,
}

/// What the upkeep needs besides the stores.
pub(crate) struct Services {
    pub(crate) sender: MailFilter,
    pub(crate) authenticator: Authenticator,
    pub(crate) remnants: Remnants,
}

/// Returns the worker.
pub(crate) fn worker(stores: Stores, config: LiveConfig, services: Services) -> Worker {
    let state = (stores, config, services);
    Worker::calling("upkeep", UPKEEP_CHECK_INTERVAL, state, |(stores, config, services), shards| {
        Box::pin(async move {
            let retention = config.current().retention;
            Box::pin(look_after_due(stores, retention, shards.owned(), Some(&*services))).await?;
            Ok(Outcome::CAUGHT_UP)
        })
    })
    .on_duty(Duty::Upkeep)
    .in_background()
    .waiting_first()
    // Meaning: old messages in Junk and Trash are still there.
    // Remedy: see the lines on storage.
    .on_failure(FailureLog::Warn("mailbox upkeep failed, will be retried"))
}

/// Runs today's upkeep for those of the `owned` shards that have not had it, and returns these shards. They are
/// marked afterwards, so that another node repeats an interrupted run.
async fn look_after_due(
    stores: &Stores,
    retention: RetentionSection,
    owned: ShardSet,
    services: Option<&Services>,
) -> Result<ShardSet> {
    let now = stores.mail_db.now().await?;
    // Do not change this string: ids that are already stored were derived from it.
    let marker = |shard: Shard| {
        // A shard has other accounts in each division of the work.
        let shard: Vec<u8> = [shard.0].into_iter().chain(owned.block_bits()).collect();
        OperationId::derived(&[b"upkeep of mailboxes", &now.day().to_be_bytes(), &shard])
    };
    let keys: Vec<_> = owned.iter().map(marker).map(idempotency::key).collect();
    let markers = stores.mail_db.begin().get_many(&keys, true).await?;
    let due: ShardSet =
        owned.iter().zip(markers).filter_map(|(shard, done)| done.is_none().then_some(shard)).collect();
    let due = due.with_block_bits(owned.block_bits());
    if !due.is_empty() {
        let date = confirmed_date(&stores.mail_db, now, Timestamp::now()).await?;
        look_after_all(stores, retention, due, ExpiryTime { wall: date, store: now }, services).await?;
        let mark = stores.mail_db.run_idempotent(async |tx| {
            due.iter()
                .try_for_each(|shard| idempotency::store_result(tx, marker(shard), now.plus(2 * DAY), &()))
        });
        mark.await?;
    }
    Ok(due)
}

/// Returns the time with which save dates are compared. They are from the wall clock, behind which the store
/// clock lags by all downtime. A wall clock that is ahead must not delete new messages, so only the lag that was
/// also seen `LAG_DAYS` ago is added to the store's time `now`.
async fn confirmed_date(database: &Database, now: Timestamp, wall: Timestamp) -> Result<Timestamp> {
    // Do not change this string: ids that are already stored were derived from it.
    let id = |time: Timestamp| OperationId::derived(&[b"lag of store clock", &time.day().to_be_bytes()]);
    let earlier = database.run_idempotent(async |tx| {
        if idempotency::load_result::<u64>(tx, id(now)).await?.is_none() {
            idempotency::store_result(
                tx,
                id(now),
                now.plus(DAY * (LAG_DAYS + 1)),
                &wall.since(now).as_secs(),
            )?;
        }
        idempotency::load_result::<u64>(tx, id(now.minus(DAY * LAG_DAYS))).await
    });
    Ok(now.plus(Duration::from_secs(earlier.await?.unwrap_or(0))).min(wall))
}

async fn look_after_all(
    stores: &Stores,
    retention: RetentionSection,
    shards: ShardSet,
    now: ExpiryTime,
    services: Option<&Services>,
) -> Result<()> {
    let spared = Box::pin(SparedAccounts::read(&stores.directory, retention)).await?;
    let expiry = Expiry { now, spared: &spared };
    let mut reports = BTreeMap::new();
    let outcome = look_after(stores, shards, expiry, services, &mut reports).await;
    for (domain, report) in reports {
        log_report(&domain, report);
    }
    outcome
}

/// What the upkeep has done in the accounts of one domain.
#[derive(Default)]
struct DomainReport {
    expired: usize,
    failed: u64,
    first_failure: Option<(Arc<Account>, Error)>,
}

/// Runs the upkeep of the accounts in `shards`, and adds to the `reports` of their domains. Continues after an account
/// that fails.
async fn look_after(
    stores: &Stores,
    shards: ShardSet,
    expiry: Expiry<'_>,
    services: Option<&Services>,
    reports: &mut BTreeMap<String, DomainReport>,
) -> Result<()> {
    let mut from = None;
    loop {
        let page = stores.directory.accounts_of_shards(shards, from).await?;
        if let Some(error) = page.error {
            // Meaning: old messages in Junk and Trash are still there.
            // Remedy: see the lines on storage.
            tracing::warn!(%error, "mailbox upkeep failed, will continue tomorrow");
        }
        let visits: Vec<_> = page
            .accounts
            .iter()
            .map(|(account, domain)| async move {
                let expired = expire(stores, domain, account, expiry).await;
                let warning = warn(stores, account, services).await;
                let erasure = match services {
                    Some(services) => Box::pin(services.remnants.erase(account, expiry.now)).await,
                    None => Ok(()),
                };
                (account, domain, expired, warning.and(erasure))
            })
            .collect();
        let mut visits = stream::iter(visits).buffered(UPKEEP_CONCURRENCY);
        while let Some((account, domain, expired, warning)) = visits.next().await {
            Duty::Upkeep.count_done(1);
            if matches!((&expired, &warning), (Ok(0), Ok(()))) {
                continue;
            }
            let report = reports.entry(domain.name.to_string()).or_default();
            if let Err(error) = expired.map(|messages| report.expired += messages).and(warning) {
                report.failed += 1;
                report.first_failure.get_or_insert_with(|| (account.clone(), error));
            }
        }
        from = page.next;
        if from.is_none() {
            return Ok(());
        }
    }
}

/// Logs only the first account that has failed, so that a storage outage does not flood the log.
fn log_report(domain: &str, DomainReport { expired, failed, first_failure }: DomainReport) {
    if expired > 0 {
        // Meaning: once a day, [if the domain has a retention
        // period](docs/admin/retention.md#age-limits).
        tracing::info!(%domain, messages = expired, "old messages in Junk, Trash or folders with an age limit deleted");
    }
    if let Some((account, error)) = first_failure {
        let account = &account.address;
        // Meaning: in some accounts of one domain, old messages were not deleted or a quota warning was not
        // sent. `failed` is the number of these accounts; `account` and `error` describe the first failure.
        // Remedy: see `error` and the lines on storage.
        tracing::warn!(%account, %error, failed, "mailbox upkeep skipped accounts, will retry tomorrow");
    }
}

/// Deletes the messages that are older than the age limit of their folder. A folder in Junk or Trash has their limit,
/// once it has been there for as long. Returns how many were deleted. Also sets the timers of snoozed mail again.
async fn expire(stores: &Stores, domain: &Domain, account: &Account, expiry: Expiry<'_>) -> Result<usize> {
    let Expiry { now, spared } = expiry;
    let is_stricter =
        !domain.age_limits.is_empty() || domain.trash_days.is_some_and(|days| days < NEW_DOMAIN_TRASH_DAYS);
    let (age_limits, trash_days) = match is_stricter && spared.includes(&stores.directory, account).await? {
        true => (&[][..], domain.trash_days.map(|days| days.max(NEW_DOMAIN_TRASH_DAYS))),
        false => (&domain.age_limits[..], domain.trash_days),
    };
    let mut expired = 0;
    let mailboxes = stores.mail.mailboxes(account.id).await?;
    let bins: Vec<&Mailbox> = mailboxes.iter().filter(|mailbox| is_bin(mailbox)).collect();
    for mailbox in &mailboxes {
        // The list is sorted by name, so the nearest superior is the last.
        let bin = bins.iter().copied().rfind(|bin| is_discarded_in(mailbox, bin));
        let limit = age_limits
            .iter()
            .find(|limit| applies(limit, mailbox) || bin.is_some_and(|bin| applies(limit, bin)));
        let days = limit.map(|limit| limit.days).or(trash_days.filter(|_| is_bin(mailbox) || bin.is_some()));
        if mailbox.special_use == Some(SpecialUse::Snoozed) {
            let key = MailboxKey { account: account.id, mailbox: mailbox.id };
            stores.mail.review_snoozed(key, days.map(|days| now.minus(DAY * days).wall)).await?;
        }
        let Some(days) = days else { continue };
        let before = now.minus(DAY * days);
        if let Some(bin) = bin.filter(|_| !limit.is_some_and(|limit| applies(limit, mailbox)))
            && !stores.mail.is_inferior_since(account.id, mailbox.id, bin.id, before).await?
        {
            continue;
        }
        expired += stores.mail.expire(account.id, mailbox.id, before, limit.is_none()).await?;
    }
    Ok(expired)
}

fn applies(limit: &AgeLimit, mailbox: &Mailbox) -> bool {
    limit.applies_to(mailbox.name.as_str(), mailbox.special_use.map(SpecialUse::attribute))
}

/// Returns whether a mailbox is Junk or Trash.
fn is_bin(mailbox: &Mailbox) -> bool {
    matches!(mailbox.special_use, Some(SpecialUse::Junk | SpecialUse::Trash))
}

/// Returns whether a mailbox expires like `bin`. One with a special use is still in use.
fn is_discarded_in(mailbox: &Mailbox, bin: &Mailbox) -> bool {
    mailbox.special_use.is_none() && !bin.name.is_inbox() && mailbox.name.is_inferior_to(&bin.name)
}

async fn warn(stores: &Stores, account: &Arc<Account>, services: Option<&Services>) -> Result<()> {
    let Some(Services { sender, authenticator, .. }) = services else { return Ok(()) };
    if account.may_log_in()
        && let Some(end) = authenticator.renew_confirmation(account).await?
    {
        sender.warn_of_pause(account, end).await?;
    }
    let Some(quota) = account.quota_octets else { return Ok(()) };
    sender.warn_of_quota(account, stores.mail.usage(account.id).await?.octets, quota).await
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use sterna_node_mailbox::email_facts;
    use sterna_storage_directory::{AdminRole, Alias, NewAccount, NewDomain};
    use sterna_storage_mail::mailstore::{
        MailStore, MailStoreConfig, MailboxName, NewMessage, Quota, SNOOZED_MESSAGES,
    };
    use sterna_storage_types::{DomainName, Flags};

    use super::*;

    fn usual() -> RetentionSection {
        RetentionSection::default()
    }

    fn by_both_clocks(time: Timestamp) -> ExpiryTime {
        ExpiryTime { wall: time, store: time }
    }

    async fn append(stores: &Stores, account: &Account, mailbox: &str) {
        let body = stores.bodies.write(account.domain, [b'x'; 300].as_slice()).await.expect("stored");
        let message = NewMessage {
            body: body.into(),
            local_header: Bytes::new(),
            summary: Bytes::new(),
            flags: Flags::default(),
            internal_date: Timestamp::now(),
        };
        let mailbox =
            stores.mail.mailbox(account.id, &mailbox.parse().expect("a name")).await.expect("exists");
        stores.mail.append(account.id, mailbox.id, vec![message], Quota::default()).await.expect("stored");
    }

    #[tokio::test]
    async fn old_messages_in_junk_and_trash_are_deleted() {
        let folder = tempfile::tempdir().expect("a folder");
        let stores = Stores::in_memory(folder.path()).await;
        let mut accounts = Vec::new();
        for name in ["a.example", "b.example"] {
            let name: DomainName = name.parse().expect("a name");
            stores.directory.create_domain(NewDomain::named(name.clone())).await.expect("made");
            let new = NewAccount::at(format!("ann@{name}").parse().expect("an address"));
            let mailboxes = |id, domain| stores.mail.init_account(id, domain);
            accounts.push(stores.directory.create_account(new, mailboxes).await.expect("made"));
        }
        let keep = |domain: &mut Domain| {
            domain.trash_days = None;
            Ok(())
        };
        let second = accounts[1].address.domain();
        stores.directory.update_domain(second, keep).await.expect("changed");
        for (account, mailbox) in
            accounts.iter().flat_map(|one| [(one, "INBOX"), (one, "Trash"), (one, "Junk")])
        {
            append(&stores, account, mailbox).await;
        }
        let left = async |days: u32| {
            look_after_all(
                &stores,
                usual(),
                ShardSet::ALL,
                by_both_clocks(Timestamp::now().plus(DAY * days)),
                None,
            )
            .await
            .expect("done");
            let mut left = Vec::new();
            for account in &accounts {
                left.push(stores.mail.usage(account.id).await.expect("read").messages);
            }
            left
        };
        assert_eq!(left(29).await, [3, 3]);
        assert_eq!(left(31).await, [1, 3]);
        let due =
            async |owned| look_after_due(&stores, usual(), owned, None).await.expect("done").iter().count();
        assert_eq!(due(Shard::all().take(6).collect()).await, 6);
        assert_eq!(due(ShardSet::ALL).await, 250, "a node that takes over does the other shards");
        assert_eq!(due(ShardSet::ALL).await, 0);
    }

    #[tokio::test]
    async fn folders_in_trash_expire_after_their_move() {
        let folder = tempfile::tempdir().expect("a folder");
        let stores = Stores::in_memory(folder.path()).await;
        let domain: DomainName = "a.example".parse().expect("a name");
        stores.directory.create_domain(NewDomain::named(domain)).await.expect("made");
        let new = NewAccount::at("ann@a.example".parse().expect("an address"));
        let mailboxes = |id, domain| stores.mail.init_account(id, domain);
        let account = stores.directory.create_account(new, mailboxes).await.expect("made");
        for name in ["Trash/Project", "Junk/Old/Older", "Trashy", "Moved"] {
            stores.mail.create_mailbox(account.id, &name.parse().expect("a name"), None).await.expect("made");
            append(&stores, &account, name).await;
        }
        let filled = Timestamp::now().plus(Duration::from_millis(10));
        let filled_by_store = stores.mail_db.now().await.expect("read").plus(Duration::from_millis(10));
        tokio::time::sleep(Duration::from_millis(20)).await;
        let [from, to] = ["Moved", "Trash/Moved"].map(|name| name.parse::<MailboxName>().expect("a name"));
        stores.mail.rename_mailbox(account.id, &from, &to).await.expect("renamed");
        // In the third step, the wall clock has been put forward by a year since the move.
        for (days, wall_days, left) in [(29, 29, 4), (30, 30, 2), (30, 395, 2), (31, 31, 1)] {
            let now =
                ExpiryTime { wall: filled.plus(DAY * wall_days), store: filled_by_store.plus(DAY * days) };
            look_after_all(&stores, usual(), ShardSet::ALL, now, None).await.expect("done");
            assert_eq!(
                stores.mail.usage(account.id).await.expect("read").messages,
                left,
                "after {days} days, {wall_days} by the wall clock"
            );
        }
    }

    #[tokio::test]
    async fn first_age_limit_of_a_folder_decides() {
        let folder = tempfile::tempdir().expect("a folder");
        let stores = Stores::in_memory(folder.path()).await;
        let name: DomainName = "a.example".parse().expect("a name");
        stores.directory.create_domain(NewDomain::named(name.clone())).await.expect("made");
        let new = NewAccount::at("ann@a.example".parse().expect("an address"));
        let mailboxes = |id, domain| stores.mail.init_account(id, domain);
        let account = stores.directory.create_account(new, mailboxes).await.expect("made");
        let limit = |domain: &mut Domain| {
            let limits = ["lists/Keep=90", "Lists/*=5", "\\Sent=10", "Trash=60"];
            domain.age_limits = limits.map(|limit| limit.parse().expect("a limit")).into();
            Ok(())
        };
        stores.directory.update_domain(&name, limit).await.expect("changed");
        for name in ["Lists", "Lists/Keep", "Lists/News", "Listserv"] {
            stores.mail.create_mailbox(account.id, &name.parse().expect("a name"), None).await.expect("made");
        }
        for name in ["INBOX", "Junk", "Lists", "Lists/Keep", "Lists/News", "Listserv", "Sent", "Trash"] {
            append(&stores, &account, name).await;
        }
        for (days, expected) in [
            (4, "INBOX Junk Lists Lists/Keep Lists/News Listserv Sent Trash"),
            (6, "INBOX Junk Lists/Keep Listserv Sent Trash"),
            (31, "INBOX Lists/Keep Listserv Trash"),
            (91, "INBOX Listserv"),
        ] {
            look_after_all(
                &stores,
                usual(),
                ShardSet::ALL,
                by_both_clocks(Timestamp::now().plus(DAY * days)),
                None,
            )
            .await
            .expect("done");
            let mut left = Vec::new();
            for mailbox in stores.mail.mailboxes(account.id).await.expect("listed") {
                if stores.mail.status(account.id, mailbox.id).await.expect("read").messages > 0 {
                    left.push(mailbox.name.as_str().to_owned());
                }
            }
            left.sort();
            assert_eq!(left.join(" "), expected, "after {days} days");
        }
    }

    #[tokio::test]
    async fn age_limit_returns_all_of_overfull_snooze_folder() {
        let folder = tempfile::tempdir().expect("a folder");
        let mut stores = Stores::in_memory(folder.path()).await;
        // Snoozed messages return by way of the index of Emails.
        let config =
            MailStoreConfig { describe_email: Some(email_facts::describe), ..MailStoreConfig::default() };
        stores.mail = MailStore::new(stores.mail_db.clone(), stores.bodies.clone(), config);
        let name: DomainName = "a.example".parse().expect("a name");
        stores.directory.create_domain(NewDomain::named(name.clone())).await.expect("made");
        let new = NewAccount::at("ann@a.example".parse().expect("an address"));
        let mailboxes = |id, domain| stores.mail.init_account(id, domain);
        let account = stores.directory.create_account(new, mailboxes).await.expect("made");
        let limit = |domain: &mut Domain| {
            domain.age_limits = vec!["Snoozed=1".parse().expect("a limit")];
            Ok(())
        };
        stores.directory.update_domain(&name, limit).await.expect("changed");
        let snoozed: MailboxName = "Snoozed".parse().expect("a name");
        let snoozed = stores
            .mail
            .create_mailbox(account.id, &snoozed, Some(SpecialUse::Snoozed))
            .await
            .expect("made")
            .id;
        let time = ["year-2999", "month-01", "day-01", "hour-00", "minute-00"];
        let keywords = time.iter().map(|field| format!("$snooze-{field}").parse().expect("an atom"));
        let flags = Flags { keywords: keywords.collect(), ..Flags::default() };
        let mut messages = Vec::new();
        for number in 0..=SNOOZED_MESSAGES {
            let text = format!("Subject: {number}\r\n\r\n");
            messages.push(NewMessage {
                body: stores.bodies.write(account.domain, text.as_bytes()).await.expect("stored").into(),
                local_header: Bytes::new(),
                summary: Bytes::new(),
                flags: flags.clone(),
                internal_date: Timestamp::now(),
            });
        }
        stores.mail.append(account.id, snoozed, messages, Quota::default()).await.expect("stored");
        let now = by_both_clocks(Timestamp::now().plus(DAY * 2));
        let left = async || stores.mail.status(account.id, snoozed).await.expect("read").messages;
        // An upkeep ends early while the account is being indexed.
        for _ in 0..30 {
            look_after_all(&stores, usual(), ShardSet::ALL, now, None).await.expect("done");
            if left().await == 0 {
                break;
            }
        }
        assert_eq!(left().await, 0);
        assert_eq!(stores.mail.usage(account.id).await.expect("read").messages, SNOOZED_MESSAGES as u64 + 1);
    }

    #[tokio::test]
    async fn age_limits_spare_archives_and_higher_roles() {
        let folder = tempfile::tempdir().expect("a folder");
        let stores = Stores::in_memory(folder.path()).await;
        let directory = &stores.directory;
        let [name, other] =
            ["a.example", "b.example"].map(|name| name.parse::<DomainName>().expect("a name"));
        let own = directory.create_domain(NewDomain::named(name.clone())).await.expect("made").id;
        let other_id = directory.create_domain(NewDomain::named(other.clone())).await.expect("made").id;
        let of = |domain| AdminRole { domains: [domain].into(), ..AdminRole::default() };
        let mut accounts = Vec::new();
        for (user, role) in [
            ("ann", AdminRole::default()),
            ("boss", of(own)),
            ("archive", AdminRole::default()),
            ("neighbour", of(other_id)),
            ("root", AdminRole { server: true, ..AdminRole::default() }),
        ] {
            let new = NewAccount::at(format!("{user}@a.example").parse().expect("an address"));
            let mailboxes = |id, domain| stores.mail.init_account(id, domain);
            let account = directory.create_account(new, mailboxes).await.expect("made");
            directory.set_admin_role(account.id, &role).await.expect("set");
            append(&stores, &account, "INBOX").await;
            append(&stores, &account, "Trash").await;
            accounts.push(account);
        }
        let limit = |domain: &mut Domain| {
            domain.age_limits = vec!["INBOX=1".parse().expect("a limit")];
            domain.trash_days = Some(1);
            Ok(())
        };
        directory.update_domain(&name, limit).await.expect("changed");
        let journal = |domain: &mut Domain| {
            domain.journal = Some("archive@a.example".parse().expect("an address"));
            Ok(())
        };
        directory.update_domain(&other, journal).await.expect("changed");
        // The archive of a third domain is behind too many aliases.
        let third: DomainName = "c.example".parse().expect("a name");
        directory.create_domain(NewDomain::named(third.clone())).await.expect("made");
        let link = |number: u32| format!("link{number}@c.example").parse().expect("an address");
        for number in 0..20 {
            let alias = Alias::new(link(number), vec![link(number + 1)]);
            directory.create_alias(&alias).await.expect("made");
        }
        let deep = |domain: &mut Domain| {
            domain.journal = Some(link(0));
            Ok(())
        };
        directory.update_domain(&third, deep).await.expect("changed");
        assert!(directory.resolve(&link(0)).await.is_err());
        let spare_none = RetentionSection { spare_archives: false, spare_administrators: false };
        for (retention, days, expected) in
            [(usual(), 2, [0, 0, 2, 2, 2]), (usual(), 31, [0, 0, 1, 1, 1]), (spare_none, 2, [0; 5])]
        {
            let now = Timestamp::now().plus(DAY * days);
            look_after_all(&stores, retention, ShardSet::ALL, by_both_clocks(now), None).await.expect("done");
            let mut left = Vec::new();
            for account in &accounts {
                left.push(stores.mail.usage(account.id).await.expect("read").messages);
            }
            assert_eq!(left, expected, "after {days} days");
        }
    }

    #[tokio::test]
    async fn upkeep_continues_after_a_failed_account() {
        let folder = tempfile::tempdir().expect("a folder");
        let stores = Stores::in_memory(folder.path()).await;
        let mut accounts = Vec::new();
        for name in ["a.example", "b.example"] {
            let name: DomainName = name.parse().expect("a name");
            stores.directory.create_domain(NewDomain::named(name.clone())).await.expect("made");
            // The mail store does not have this account, so its upkeep fails.
            let broken = NewAccount::at(format!("ann@{name}").parse().expect("an address"));
            stores.directory.create_account(broken, |_, _| std::future::ready(Ok(()))).await.expect("made");
            let new = NewAccount::at(format!("bob@{name}").parse().expect("an address"));
            let mailboxes = |id, domain| stores.mail.init_account(id, domain);
            let account = stores.directory.create_account(new, mailboxes).await.expect("made");
            append(&stores, &account, "Trash").await;
            accounts.push(account);
        }
        look_after_all(
            &stores,
            usual(),
            ShardSet::ALL,
            by_both_clocks(Timestamp::now().plus(DAY * 31)),
            None,
        )
        .await
        .expect("done");
        for account in &accounts {
            assert_eq!(stores.mail.usage(account.id).await.expect("read").messages, 0);
        }
    }

    #[tokio::test]
    async fn only_lasting_lag_moves_the_date() {
        let database = Database::new(sterna_storage_kv::MemoryEngine::new());
        let start = Timestamp::now();
        let day = |number: u32| start.plus(DAY * number);
        // The server was off for a week. Twice its wall clock is far ahead.
        for (store, wall, expected) in [(0, 7, 0), (1, 900, 1), (30, 900, 37), (31, 38, 38), (61, 68, 68)] {
            assert_eq!(confirmed_date(&database, day(store), day(wall)).await.expect("read"), day(expected));
        }
    }
}
