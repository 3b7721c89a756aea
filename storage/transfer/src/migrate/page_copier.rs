//! Reads the pages of a source, and makes a target equal to each of them.

use bytes::Bytes;
use futures::SinkExt;
use futures::channel::mpsc;
use sterna_storage_kv::moving::DatabaseRole;
use sterna_storage_kv::{Database, KeyRange};
use sterna_storage_types::{Error, Result};

use super::diff::Difference;
use super::key_ranges::copied_ranges;
use super::markers::Permit;
use super::page::Page;
use super::retry::Side;

/// Pages that are compared and written at once, and that the source is read ahead.
pub(super) const PAGES_AT_ONCE: usize = if cfg!(test) { 4 } else { 8 };

/// Databases of an installation. If the installation has a single database, both fields refer to it.
#[derive(Clone)]
pub struct InstallationDatabases {
    /// Mailboxes, bodies and the queue.
    pub mail: Database,
    /// The directory of domains and accounts.
    pub config: Database,
}

impl InstallationDatabases {
    fn database(&self, role: DatabaseRole) -> &Database {
        match role {
            DatabaseRole::Mail => &self.mail,
            DatabaseRole::Config => &self.config,
        }
    }
}

/// A page of the source.
pub(super) struct SourcePage {
    pub(super) role: DatabaseRole,
    /// Its first possible key.
    pub(super) begin: Bytes,
    pub(super) page: Page,
}

/// A page whose differences are written.
pub(super) struct Compared {
    pub(super) wanted: Page,
    /// The target's pairs, if there was no difference.
    pub(super) found: Vec<(Bytes, Bytes)>,
    pub(super) set: u64,
    pub(super) cleared: u64,
}

/// Copies pages for as long as its permit holds.
pub(super) struct PageCopier<'a> {
    pub(super) source: &'a InstallationDatabases,
    pub(super) target: &'a InstallationDatabases,
    pub(super) permit: Permit,
}

impl PageCopier<'_> {
    /// Sends the pages of the source that are within `keys`.
    pub(super) async fn read_source(
        &self,
        keys: KeyRange,
        mut pages: mpsc::Sender<SourcePage>,
    ) -> Result<()> {
        for (mut range, role) in copied_ranges() {
            let source = self.source.database(role);
            range.begin = range.begin.max(keys.begin.clone());
            range.end = range.end.min(keys.end.clone());
            while !range.is_empty() {
                let page = Side::Source.retry(async || Page::read(source, &range).await).await?;
                let begin = std::mem::replace(&mut range.begin, page.end.clone());
                pages.send(SourcePage { role, begin, page }).await.map_err(|_| Error::Closed)?;
            }
        }
        Ok(())
    }

    /// Makes the target equal to a page of the source.
    pub(super) async fn step(&self, SourcePage { role, begin, page }: SourcePage) -> Result<Compared> {
        let target = self.target.database(role);
        let mut rest = KeyRange::new(begin, page.end.clone());
        let mut compared = Compared { wanted: page, found: Vec::new(), set: 0, cleared: 0 };
        let mut unmatched = &compared.wanted.pairs[..];
        while !rest.is_empty() {
            let found = Side::Target.retry(async || Page::read(target, &rest).await).await?;
            let wanted;
            (wanted, unmatched) = unmatched.split_at(unmatched.partition_point(|(key, _)| *key < found.end));
            let difference = Difference::between(wanted, &found.pairs);
            compared.set += difference.set.len() as u64;
            compared.cleared += difference.cleared.len() as u64;
            if difference.is_empty() {
                compared.found.extend(found.pairs);
            }
            for difference in difference.into_batches(target) {
                self.write(&difference, role).await?;
            }
            rest.begin = found.end;
        }
        Ok(compared)
    }

    /// Writes a difference to the target, unless the permit has ended.
    ///
    /// In a cluster, the directory of domains and accounts has a separate database, to which this process has
    /// exclusive access. The mail database is then only asked for the permit.
    async fn write(&self, difference: &Difference, role: DatabaseRole) -> Result<()> {
        let InstallationDatabases { mail, config } = self.target;
        let is_apart = role == DatabaseRole::Config && !config.same_engine(mail);
        let write = async || {
            let run = mail.run_idempotent(async |tx| {
                self.permit.check(tx).await?;
                if !is_apart {
                    difference.write(tx);
                }
                Ok(())
            });
            run.await
        };
        Side::Target.retry(write).await?;
        if is_apart {
            let write_apart = async || {
                let run = config.run_idempotent(async |tx| {
                    difference.write(tx);
                    Ok(())
                });
                run.await
            };
            Side::Target.retry(write_apart).await?;
        }
        Ok(())
    }

    /// Like [`Self::step`], and reads back what it has written. Returns the page.
    pub(super) async fn verified_step(&self, page: SourcePage) -> Result<Page> {
        let (role, begin) = (page.role, page.begin.clone());
        let Compared { wanted, set, cleared, .. } = Box::pin(self.step(page)).await?;
        if set + cleared == 0 {
            return Ok(wanted);
        }
        let again = Box::pin(self.step(SourcePage { role, begin, page: wanted })).await?;
        if again.set + again.cleared > 0 {
            return Err(Error::Unavailable(
                "the new installation has not kept what was written to it".into(),
            ));
        }
        Ok(again.wanted)
    }
}
