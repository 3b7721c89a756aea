//! Distinguishes a service that writes for a colleague, such as a ticket system or a calendar, from a sender that poses as
//! the colleague. Authentication alone does not, because a stranger's free mailbox passes DMARC too.

use std::collections::HashSet;

use sterna_gateway_message::address::{self, HeaderAddress};
use sterna_gateway_message::{authors, encoded_word, header};
use sterna_storage_types::DomainName;

use super::display_name::{Mention, SERVICE_WORDS, has_word, spelled_out};
use super::firm_names::{borrows_brand, firm_names};
use super::lookalike::{ComparedName, site};
use super::own_names::OwnNames;
use super::signs::Origin;
use crate::gather::AUTHOR_DOMAINS;
use crate::sign_codes::{BRAND_NAME, Findings, REPLY_ELSEWHERE};

/// Octets at the start of a display name that are compared.
const DISPLAY_NAME_OCTETS: usize = 1_000;
/// The first labels of large sites that offer addresses to the public.
const FREE_MAIL: &str = "126 163 aol bk daum fastmail foxmail freenet gmail gmx googlemail hotmail icloud inbox \
    laposte libero live mail me msn naver orange outlook pm posteo proton protonmail qq seznam sina sohu \
    t-online tuta tutanota web wp yahoo yandex yeah ymail zohomail";
/// Header fields of mail that a program has written.
const AUTOMATIC_FIELDS: [&str; 5] =
    ["Auto-Submitted", "List-Id", "List-Unsubscribe", "Precedence", "X-Auto-Response-Suppress"];

/// Words that follow the name of a firm.
const FIRM_WORDS: &str = "ag co com company corp gmbh group hq inc llc ltd plc sa team";

/// A mailbox in From or Reply-To.
struct Author {
    name: String,
    /// In lower case.
    local_part: String,
    domain: Option<DomainName>,
    /// The [`firm_names`] in `name`.
    firms: Vec<String>,
}

impl Author {
    fn new(mailbox: &HeaderAddress<'_>) -> Self {
        let name = mailbox.name.as_deref().unwrap_or_default();
        let local_part = String::from_utf8_lossy(mailbox.mailbox.as_deref().unwrap_or_default());
        let name = encoded_word::decode(&name[..name.len().min(DISPLAY_NAME_OCTETS)]).into_owned();
        Self {
            firms: firm_names(&name),
            name,
            local_part: local_part.to_ascii_lowercase(),
            domain: domain_of(mailbox),
        }
    }

    fn host(&self) -> &str {
        self.domain.as_ref().map_or("", DomainName::as_str)
    }

    fn local_words(&self) -> impl Iterator<Item = &str> {
        self.local_part.split(|one: char| !one.is_alphabetic())
    }

    fn is_free_mailbox(&self) -> bool {
        site(self.host()).split('.').next().is_some_and(|label| has_word(FREE_MAIL, label))
    }

    /// Returns whether the address is made of the colleague's name.
    fn has_name(&self, mention: &Mention) -> bool {
        self.local_words().any(|word| word.len() > 1 && mention.person.iter().any(|own| own == word))
    }

    fn is_program(&self) -> bool {
        self.local_words().any(|word| word.ends_with("reply") || has_word(SERVICE_WORDS, word))
    }

    /// Returns whether the address is one from which web sites send what a visitor has written.
    fn is_form(&self) -> bool {
        let words = "contact form forms formular invitations kontakt mailer notification notifications web \
            webmaster website wordpress www";
        self.local_words().any(|word| word.ends_with("reply") || has_word(words, word))
    }

    fn mention(&self, people: &HashSet<u64>, domains: &[ComparedName]) -> Option<Mention> {
        Mention::find(&self.name, people, domains)
            .or_else(|| Mention::find(&spelled_out(&self.name), people, domains))
    }

    /// Returns whether the label is only the name of the recipient's firm, and the host is not named after the firm
    /// as those of help desks are.
    fn borrows_firm(&self, mention: &Mention, own: &OwnNames) -> bool {
        let is_firm = |word: &str| own.domains.iter().any(|one| one.is_called(word));
        let words = mention.label.iter().map(String::as_str);
        let name: String = words.filter(|word| !has_word(FIRM_WORDS, word)).collect();
        is_firm(&name) && !self.host().split('.').any(is_firm)
    }

    /// Returns whether the local part and the form of the name are those of a program, or the label is in the domain.
    fn is_service(&self, mention: &Mention, own: &OwnNames) -> bool {
        let is_named = |label: &str| {
            mention.label.iter().any(|word| word == label)
                && !own.domains.iter().any(|one| one.is_called(label))
        };
        self.is_program() && (mention.is_bare || mention.has_brackets)
            || self.host().rsplit('.').skip(1).any(is_named)
    }
}

fn domain_of(mailbox: &HeaderAddress<'_>) -> Option<DomainName> {
    str::from_utf8(mailbox.host.as_deref()?).ok()?.parse().ok()
}

/// What the header of a message says about its senders.
#[derive(Default)]
pub(super) struct Originators {
    authors: Vec<Author>,
    reply_to: Vec<Author>,
    is_automatic: bool,
    is_list: bool,
}

impl Originators {
    pub(super) fn of(section: &[u8]) -> Self {
        let reply_to = header::fields(section).find(|field| field.is("Reply-To"));
        let reply_to = reply_to.map(|field| address::parse(field.value)).unwrap_or_default();
        Self {
            authors: authors::authors(section).from.iter().take(AUTHOR_DOMAINS).map(Author::new).collect(),
            reply_to: reply_to
                .iter()
                .take(AUTHOR_DOMAINS)
                .map(Author::new)
                .filter(|one| one.domain.is_some())
                .collect(),
            is_list: header::fields(section).any(|field| field.is("List-Id") || field.is("List-Post")),
            is_automatic: header::fields(section)
                .any(|field| AUTOMATIC_FIELDS.iter().any(|name| field.is(name))),
        }
    }

    /// Returns the domains in From, then those in Reply-To.
    pub(super) fn domains(&self) -> impl Iterator<Item = &DomainName> {
        self.authors.iter().chain(&self.reply_to).filter_map(|one| one.domain.as_ref())
    }

    /// Returns the total length of the display names in From, and of the local parts in From and Reply-To.
    pub(super) fn name_octets(&self) -> usize {
        let local_parts = self.authors.iter().chain(&self.reply_to).map(|one| one.local_part.len());
        self.authors.iter().map(|author| author.name.len()).chain(local_parts).sum()
    }

    /// Returns the display name with which an outside author names a colleague, and what kind of author that is.
    /// `reader` has the keys of the name of the only recipient.
    pub(super) fn colleague(&self, own: &OwnNames, reader: &HashSet<u64>) -> Option<(&str, Origin)> {
        let outside = self.authors.iter().filter(|author| !own.has_host(author.host()));
        let found = outside.filter_map(|author| {
            let origin = self.origin(author, own)?;
            // People write to themselves from home, and their own name does not deceive them.
            let is_reader = author.mention(reader, &[]).is_some_and(|mention| mention.is_bare);
            Some((author.name.as_str(), if is_reader { Origin::Service } else { origin }))
        });
        found.min_by_key(|(_, origin)| (*origin == Origin::Service, *origin == Origin::PossibleService))
    }

    /// Returns the display name with which an outside author names the company. Help desks and the like have a host
    /// that is named after it.
    pub(super) fn company(&self, own: &OwnNames) -> Option<&str> {
        let borrows = |author: &&Author| {
            let named = own.domains.iter().find(|one| author.firms.iter().any(|firm| one.is_spelled(firm)));
            named.is_some_and(|named| !author.host().split('.').any(|label| named.is_called(label)))
                && !own.has_host(author.host())
        };
        self.authors.iter().find(borrows).map(|author| author.name.as_str())
    }

    /// Returns the signs that do not depend on the recipient.
    pub(super) fn findings(&self) -> Findings {
        let mut found = Findings::default();
        for author in &self.authors {
            if borrows_brand(&author.firms, author.host()) {
                found.add(BRAND_NAME, &format!("{} at {}", author.name, author.host()));
            }
            // People have several free mailboxes, and lists and contact forms put the writer into Reply-To.
            let is_other = |one: &&Author| {
                one.is_free_mailbox() && one.local_part != author.local_part && one.host() != author.host()
            };
            if let Some(other) =
                self.reply_to.iter().find(is_other).filter(|_| !self.is_list && !author.is_form())
            {
                found.add(REPLY_ELSEWHERE, other.host());
            }
        }
        found
    }

    /// Returns whether replies go to a person at a third party. A stranger can take a colleague's name at an honest
    /// service, and then gets the replies. A service may also have a second domain for them.
    fn diverts_replies(&self, author: &Author, own: &OwnNames) -> bool {
        let is_elsewhere =
            |one: &Author| !own.has_host(one.host()) && site(one.host()) != site(author.host());
        let is_for_program = |one: &Author| self.is_list || one.is_program() || one.local_part.contains('+');
        self.reply_to.iter().any(|one| is_elsewhere(one) && (one.is_free_mailbox() || !is_for_program(one)))
    }

    fn origin(&self, author: &Author, own: &OwnNames) -> Option<Origin> {
        let mention = author.mention(&own.people, &own.domains)?;
        // As in `ann=home.test@lists.test`.
        let is_rewritten = self.is_list && author.local_part.contains('=');
        if author.is_free_mailbox() || (author.has_name(&mention) && !is_rewritten) {
            return Some(Origin::Sender);
        }
        let diverts_replies = self.diverts_replies(author, own);
        if mention.is_via && !diverts_replies {
            return None;
        }
        // A list that rewrites From puts the author into Reply-To.
        if is_rewritten || (self.is_list && mention.is_via) {
            return Some(Origin::Service);
        }
        let is_service = (mention.is_bare || !mention.label.is_empty()) && author.is_service(&mention, own);
        let is_declared = !mention.is_bare || self.is_automatic || !self.reply_to.is_empty();
        if is_service && is_declared && !diverts_replies && !author.borrows_firm(&mention, own) {
            return Some(Origin::Service);
        }
        let is_possible = is_service || mention.is_via || (self.is_list && mention.is_bare);
        Some(if is_possible { Origin::PossibleService } else { Origin::Sender })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::phishing::display_name::person_keys;

    fn origin(fields: &str) -> Option<Origin> {
        origin_for("", fields)
    }

    fn origin_for(reader: &str, fields: &str) -> Option<Origin> {
        let reader: HashSet<u64> = person_keys(reader).into_iter().flatten().collect();
        let mut own = OwnNames::default();
        own.domains.push(ComparedName::new("example.org"));
        own.people.extend(
            ["Ann Miller", "Jürgen Müller", "Joerg Beck"].into_iter().flat_map(person_keys).flatten(),
        );
        Originators::of(format!("From: {fields}\r\n\r\n").as_bytes())
            .colleague(&own, &reader)
            .map(|(_, origin)| origin)
    }

    #[test]
    fn services_may_name_colleagues() {
        for fields in [
            "\"Ann Miller (Tracker)\" <notifications@service.test>",
            "\"Ann Miller (IT Helpdesk)\" <helpdesk@service.test>",
            "\"Ann Miller (Jira Service Management)\" <jira@example.service.test>",
            "Ann Miller | Boards <x7@boards.test>",
            "\"Ann Miller [Boards]\" <x7@mail.boards.test>",
            "\"Ann Miller (Example)\" <support@example.desk.test>",
            "\"Ann Miller (via Docs)\" <drive-shares-noreply@docs.test>\r\nReply-To: ann@example.org",
            "Ann Miller <notifications@code.test>\r\nList-Id: <a.code.test>\r\nReply-To: x@reply.code.test",
            "\"'Ann Miller' via Dev\" <dev@lists.test>\r\nList-Id: <dev.lists.test>\r\nReply-To: ann.miller@gmail.com",
            "Ann Miller <ann.miller=home.test@lists.test>\r\nList-Id: <dev.lists.test>",
            "Ann Miller <no-reply@tasks.test>\r\nReply-To: x+123@mail.tasks.test",
            "Ann Miller <no-reply@tasks.test>\r\nReply-To: x+123@tasks-mail.test",
            "Ann Miller <notifications@forum.test>\r\nList-Id: <a.forum.test>\r\nReply-To: a1@forum.host.test",
            "Ann Miller <calendar-notification@dates.test>\r\nReply-To: ann@example.org",
        ] {
            assert_eq!(origin(fields), Some(Origin::Service), "{fields}");
        }
        assert_eq!(origin("\"'Ann Miller' via Users\" <users@lists.test>"), None);
        assert_eq!(origin("\"'Ann Miller' via Sales\" <sales@partner.test>"), None);
    }

    #[test]
    fn doubtful_services_are_told_apart() {
        for fields in [
            "\"Ann Miller (via Docs)\" <noreply@docs.test>\r\nReply-To: x@free.test",
            "Ann Miller <noreply@evil.test>",
            "Ann Miller <noreply@evil.test>\r\nList-Id: <a.evil.test>\r\nReply-To: reply+1@gmail.com",
            "\"Ann Miller (Example)\" <noreply@evil.test>",
            "\"Ann Miller (Example Ltd)\" <noreply@evil.test>",
        ] {
            assert_eq!(origin(fields), Some(Origin::PossibleService), "{fields}");
        }
    }

    #[test]
    fn people_may_write_to_themselves() {
        assert_eq!(origin_for("Ann Miller", "Ann Miller <annie@gmail.com>"), Some(Origin::Service));
        assert_eq!(origin_for("Joerg Beck", "Ann Miller <annie@gmail.com>"), Some(Origin::Sender));
    }

    #[test]
    fn strangers_do_not_pass_for_services() {
        for fields in [
            "\"Ann Miller (Tracker)\" <x123@free.test>\r\nAuto-Submitted: auto-generated",
            "\"Ann Miller (Tracker)\" <notifications7@gmail.com>",
            "\"Ann Miller (Tracker)\" <miller.noreply@free.test>",
            "\"Ann Miller (CEO)\" <noreply@evil.test>\r\nList-Id: <a.evil.test>",
            "\"Ann Miller (Example)\" <x@example.evil.test>",
            "Ann Miller via Docs <ann.miller@free.test>",
            "Ann Miller via Dev <dev7@gmail.com>\r\nList-Id: <dev.lists.test>",
            "Juergen Mueller <x@gmail.com>",
            "Jörg Beck <x@gmail.com>",
            "\"Ann Miller, Keeper of the Keys\" <support@evil.test>",
            "\"Ann Miller (Finance)\" <noreply@finance.test>",
            "\"Ann Miller (Finance Team)\" <support@evil.test>",
            "\"Ann Miller, IT Support\" <support@evil.test>",
            "\"[Urgent] Ann Miller\" <alerts@evil.test>",
            "Ann Miller via iPhone <x123@free.test>",
        ] {
            assert_eq!(origin(fields), Some(Origin::Sender), "{fields}");
        }
    }
}
