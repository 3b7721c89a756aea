//! Finds the name of a firm in a display name or a domain, such as `PayPal` in `PayPal Customer Service`.

use std::collections::HashMap;
use std::sync::LazyLock;

use sterna_gateway_message::search::comparable;

use super::display_name::{DEPARTMENTS, SERVICE_WORDS, has_word};
use super::lookalike::{ADDED_WORDS, site, skeleton};
use super::role_names::ROLES;

/// A name with more words is no firm's.
const FIRM_NAME_WORDS: usize = 6;
/// Words that stand beside the name of a firm, besides those of roles and services.
const GENERAL_WORDS: &str = "365 ag app bank banking benefits business card cloud co com de delivery deutschland email \
    express fraud id konto mail mailbox member membership net no noreply notice online paket parcel pay payment \
    payments personal personalabteilung prime protection refund rewards server sicherheit sign storage store tax \
    the tracking verification versand wallet web workspace zustellung";
/// Senders that phishers often pose as: their names without spaces, and the first labels of their sites. A name in
/// Chinese may have further characters after it.
const BRANDS: &[(&str, &str)] = &[
    ("adobe", "adobe adobesign echosign"),
    ("airbnb", "airbnb"),
    ("alipay 支付宝 taobao 淘宝网 alibaba", "alipay taobao alibaba alibaba-inc aliyun tmall"),
    ("amazon 亚马逊", "amazon amazonaws amazonses"),
    ("americanexpress amex", "americanexpress aexp amex"),
    ("apple icloud itunes", "apple icloud itunes"),
    ("bankofamerica", "bankofamerica bofa"),
    ("barclays", "barclays barclaycard"),
    ("binance", "binance"),
    ("chase", "chase jpmorgan jpmchase"),
    ("citibank", "citi citibank"),
    ("coinbase", "coinbase"),
    ("commerzbank", "commerzbank"),
    ("deutschebank", "db deutsche-bank deutschebank"),
    ("dhl deutschepost", "dhl deutschepost dpdhl dhl-news"),
    ("dkb", "dkb"),
    ("docusign", "docusign"),
    ("dpd", "dpd"),
    ("dropbox", "dropbox dropboxmail"),
    ("ebay", "ebay"),
    ("elster", "elster"),
    ("facebook instagram whatsapp", "facebook facebookmail fb instagram meta metamail whatsapp"),
    ("fedex", "fedex"),
    ("google", "google googlegroups youtube"),
    ("hmrc", "hmrc service"),
    ("hsbc", "hsbc"),
    ("ionos", "ionos"),
    ("irs", "irs govdelivery"),
    ("linkedin", "linkedin"),
    ("mcafee", "mcafee"),
    ("metamask", "metamask"),
    (
        "microsoft office365 onedrive sharepoint 微软",
        "microsoft microsoftonline microsoftstore office office365 onedrive sharepoint sharepointonline azure",
    ),
    ("netflix", "netflix"),
    ("paypal", "paypal paypal-communication"),
    ("postbank", "postbank"),
    ("royalmail", "royalmail"),
    ("sfexpress 顺丰", "sf-express"),
    ("spotify", "spotify spotifymail"),
    ("ups", "ups upsemail"),
    ("usps", "usps"),
    ("wellsfargo", "wellsfargo wf"),
    ("wetransfer", "wetransfer"),
    ("icbc 工商银行 中国工商银行", "icbc"),
    ("建设银行 中国建设银行", "ccb"),
    ("招商银行", "cmbchina"),
    ("国家税务总局", "chinatax"),
];

/// The labels of each brand, by the skeletons of its names.
static BRAND_LABELS: LazyLock<HashMap<String, &str>> = LazyLock::new(|| {
    let entries = |(names, labels): (&'static str, &'static str)| {
        names.split(' ').map(move |name| (skeleton(name), labels))
    };
    BRANDS.iter().copied().flat_map(entries).collect()
});

/// Returns the skeletons, without spaces, of what a name may call its firm: each run of words that has only general
/// words around it. `Apple Tree Nursery` does not name `Apple`.
pub(super) fn firm_names(name: &str) -> Vec<String> {
    let name = comparable(name);
    let words: Vec<&str> =
        name.split(|one: char| !one.is_alphanumeric()).filter(|word| !word.is_empty()).collect();
    if words.len() > FIRM_NAME_WORDS {
        return Vec::new();
    }
    let lists = [GENERAL_WORDS, ADDED_WORDS, ROLES, SERVICE_WORDS, DEPARTMENTS];
    let is_general = |word: &&&str| lists.iter().any(|list| has_word(list, word));
    let mut names = Vec::new();
    let first_end = words.len() - words.iter().rev().take_while(is_general).count();
    for start in 0..=words.iter().take_while(is_general).count() {
        names.extend(
            (first_end.max(start + 1)..=words.len()).map(|end| skeleton(&words[start..end].concat())),
        );
    }
    // Chinese has no spaces: the firm comes first, and a department may follow.
    if let Some(first) = words.first().filter(|word| word.contains(|one: char| one >= '\u{2e80}')) {
        let ends = first.char_indices().skip(2).take(FIRM_NAME_WORDS).map(|(end, _)| end);
        names.extend(ends.map(|end| skeleton(&first[..end])));
    }
    names
}

/// Returns whether an author's [`firm_names`] or its site name a brand to which the site does not belong.
pub(super) fn borrows_brand(firms: &[String], host: &str) -> bool {
    let Some((label, suffix)) = site(host).split_once('.') else { return false };
    // Brands have their name in many countries, but seldom write from the newer top-level domains.
    let is_usual =
        has_word("com gov net org", suffix) || suffix.rsplit('.').next().is_some_and(|top| top.len() == 2);
    let in_label = firm_names(label);
    let mut brands = firms.iter().chain(&in_label).filter_map(|name| BRAND_LABELS.get(name));
    brands.any(|labels| !(is_usual && has_word(labels, label)))
}
