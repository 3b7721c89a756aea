//! Finds the language in which each recipient gets the mail about a meeting.

use std::collections::{BTreeMap, BTreeSet};

use futures::{FutureExt as _, StreamExt as _, stream};
use sterna_gateway_language::Language;
use sterna_storage_directory::{Account, Resolution};
use sterna_storage_types::{Address, Result};

use crate::mailer::Languages;
use crate::scheduling::task::LanguageTags;
use crate::service::Groupware;

/// Number of recipients that are looked up at once.
const CONCURRENT_LOOKUPS: usize = 32;

/// Returns the languages of a sender, and of those mailed recipients that are one account of this installation.
pub(in crate::scheduling) async fn find_languages(
    service: &Groupware,
    sender: &Account,
    places: &BTreeMap<&str, usize>,
    mailed: &BTreeSet<&str>,
) -> Result<Option<LanguageTags>> {
    let Some(notices) = service.notices.as_ref().filter(|_| !mailed.is_empty()) else { return Ok(None) };
    let mut lookups = Vec::with_capacity(mailed.len());
    for recipient in mailed {
        let Some(place) = places.get(*recipient).copied() else { continue };
        let Ok(address) = recipient.parse::<Address>() else { continue };
        let lookup = async move {
            let resolution = service.directory.resolve(&address).await;
            let known = match resolution {
                Ok(Resolution::Deliver { accounts, groups, .. })
                    if accounts.len() == 1 && groups.is_empty() =>
                {
                    notices.known_language(&accounts[0]).await
                }
                _ => Ok(None),
            };
            (place, known)
        };
        lookups.push(lookup.boxed());
    }
    let sender = notices.known_language(sender).await?.unwrap_or_default().tag();
    let mut tags = LanguageTags { sender: sender.to_owned(), others: BTreeMap::new() };
    let mut lookups = stream::iter(lookups).buffer_unordered(CONCURRENT_LOOKUPS);
    while let Some((place, known)) = lookups.next().await {
        if let Some(tag) = known?.map(Language::tag).filter(|tag| *tag != sender) {
            tags.others.entry(tag.to_owned()).or_default().insert(place);
        }
    }
    Ok(Some(tags))
}

/// Returns the languages that the tags name for the recipients with these places.
pub(in crate::scheduling) fn languages_of(
    tags: Option<&LanguageTags>,
    places: &BTreeMap<&str, usize>,
) -> Languages {
    let Some(tags) = tags else { return Languages::default() };
    let mut known = BTreeMap::new();
    for (recipient, place) in places {
        if let Some((tag, _)) = tags.others.iter().find(|(_, readers)| readers.contains(place))
            && let Ok(address) = recipient.parse::<Address>()
        {
            known.insert(address, Language::named(tag).unwrap_or_default());
        }
    }
    Languages { sender: Language::named(&tags.sender).unwrap_or_default(), known }
}

#[cfg(test)]
mod tests {
    use sterna_storage_kv::record::Record as _;

    use super::*;
    use crate::scheduling::task::Progress;

    #[test]
    fn progress_keeps_language_of_each_recipient() {
        let others = BTreeMap::from([("zh".to_owned(), BTreeSet::from([1]))]);
        let languages = Some(LanguageTags { sender: "de".to_owned(), others });
        let stored = Progress { languages, ..Progress::default() }.encode();
        let progress = Progress::decode(&stored).expect("decodes");
        let places = BTreeMap::from([("ann@a.example", 0), ("bob@a.example", 1)]);
        let languages = languages_of(progress.languages.as_ref(), &places);
        let tag_of = |address: &str| languages.of(&address.parse().expect("an address")).tag();
        assert_eq!(["ann@a.example", "bob@a.example"].map(tag_of), ["de", "zh"]);
    }
}
