//! Tests of what the declarations of settings decide: data formats and rights.

use sterna_storage_kv::{CommonFormat, DataFormat, Database, MemoryEngine};
use sterna_storage_types::Result;

use super::fixture::*;
use crate::{ChangedBy, Domain, NeedsMailAccess, Setting};

#[tokio::test]
async fn only_default_is_stored_before_its_format() {
    let formats = CommonFormat::single_node();
    let directory =
        Directory::open(Database::shared(MemoryEngine::new(), formats.clone())).await.expect("opens");
    let domain = name("a.example");
    directory.create_domain(NewDomain::named(domain.clone())).await.expect("created");
    let ann = account(&directory, "ann@a.example").await;
    formats.set_running([DataFormat::WITHHELD_MAIL]);
    let forwarding = |is_allowed: bool| {
        move |domain: &mut Domain| -> Result<()> {
            domain.mark_external = true;
            domain.external_forwarding = is_allowed;
            Ok(())
        }
    };
    directory.update_domain(&domain, forwarding(true)).await.expect("the default needs no format");
    let refused = directory.update_domain(&domain, forwarding(false)).await.expect_err("too new");
    assert!(refused.to_string().contains("cannot forbid forwarding until"), "{refused}");
    let restrict = |account: &mut Account| -> Result<()> {
        account.login_networks = vec!["192.0.2.0/24".into()];
        Ok(())
    };
    let refused = directory.update_account(ann.id, restrict).await.expect_err("too new");
    assert!(refused.to_string().contains("login_networks needs all nodes"), "{refused}");
    formats.set_running([DataFormat::CURRENT]);
    directory.update_domain(&domain, forwarding(false)).await.expect("all nodes read it");
    directory.update_account(ann.id, restrict).await.expect("all nodes read it");
}

#[tokio::test]
async fn language_waits_for_its_format() {
    let formats = CommonFormat::single_node();
    let directory =
        Directory::open(Database::shared(MemoryEngine::new(), formats.clone())).await.expect("opens");
    let domain = name("a.example");
    directory.create_domain(NewDomain::named(domain.clone())).await.expect("created");
    formats.set_running([DataFormat::MOVING_IN]);
    let language = |tag: &'static str| {
        move |domain: &mut Domain| -> Result<()> {
            domain.language = Some(tag.parse()?);
            Ok(())
        }
    };
    let refused = directory.update_domain(&domain, language("de")).await.expect_err("too new");
    assert!(refused.to_string().contains("needs all nodes"), "{refused}");
    formats.set_running([DataFormat::CURRENT]);
    directory.update_domain(&domain, language("de")).await.expect("all nodes read it");
}

#[test]
fn released_settings_keep_their_rights() {
    let names = |is_meant: fn(&Setting) -> bool| {
        let settings = Domain::SETTINGS[..25].iter().chain(&Account::SETTINGS[..8]);
        settings.filter(|setting| is_meant(setting)).map(|setting| setting.name).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(
        names(|setting| setting.changed_by == ChangedBy::Server),
        "enabled quota_octets relay_to any_recipient journal subdomains recipients_per_day"
    );
    assert_eq!(
        names(|setting| setting.needs_mail_access == NeedsMailAccess::IfStrict),
        "trash_days age_limits quarantine_score quarantine_days mark_external external_forwarding footer"
    );
    assert_eq!(
        names(|setting| setting.needs_mail_access == NeedsMailAccess::Always),
        "catch_all contact relay_to any_recipient journal subdomains login_networks \
         forward keep_copy shared recipients_per_day login_networks"
    );
}
