//! Tests of DMARC against a test name server.

use sterna_gateway_net::dns::test_names::TestNames;

use super::evaluation::{DmarcResult, Identifier, evaluate};
use super::record::Policy;

fn dkim(domain: &str) -> Identifier {
    Identifier { domain: domain.into(), is_spf: false, is_confirmed: Some(true) }
}

#[tokio::test]
async fn dmarc_results_follow_records() {
    use DmarcResult::{Fail, None, Pass, TempError};
    let mut names = TestNames::default();
    for (name, record) in [
        ("plain.example", "v=DMARC1; p=reject; sp=quarantine; np=none"),
        ("strict.example", "v=DMARC1; p=reject; adkim=s; aspf=s"),
        ("testing.example", "v=DMARC1; p=reject; t=y"),
        ("reports.example", "v=DMARC1; p=bogus; rua=mailto:d@reports.example"),
        ("bogus.example", "v=DMARC1; p=bogus"),
        ("sloppy.example", "v=DMARC1;p=Quarantine;adkim=x;;unknown=1;"),
        ("repeated.example", "v=DMARC1; p=reject; rua=mailto:a@x.example; rua=mailto:b@x.example; p=none"),
        ("capital.example", "V=DMARC1; P=reject"),
        ("old.example", "v=dmarc1; p=reject"),
        ("suffix.example", "v=DMARC1; p=reject; psd=y"),
        ("own.suffix.example", "v=DMARC1; p=quarantine"),
        ("unit.plain.example", "v=DMARC1; p=reject; psd=n"),
        ("twice.example", "v=DMARC1; p=reject"),
        ("twice.example", "v=DMARC1; p=none"),
        ("down.example", "TIMEOUT"),
        ("own.down.example", "v=DMARC1; p=reject"),
    ] {
        names.add(&format!("_dmarc.{name}"), "TXT", record);
    }
    names.add("mail.plain.example", "A", "192.0.2.1");
    names.add("text.plain.example", "TXT", "no address, no MX");
    names.add("_dmarc.evil.plain.example.net", "TXT", "TIMEOUT");
    let resolver = names.resolver().await;
    let reject = Some(Policy::Reject);
    for (author, identifier, result, policy) in [
        ("plain.example", "plain.example", Pass, reject),
        ("plain.example", "news.plain.example", Pass, reject),
        ("plain.example", "plain.example.net", Fail, reject),
        ("plain.example", "evil.plain.example.net", Fail, reject),
        ("plain.example", "notplain.example", Fail, reject),
        // This subdomain is a separate organizational domain.
        ("plain.example", "unit.plain.example", Fail, reject),
        ("mail.plain.example", "x.example", Fail, Some(Policy::Quarantine)),
        // A record of any type makes a domain exist (RFC 9989 §A.4).
        ("text.plain.example", "x.example", Fail, Some(Policy::Quarantine)),
        ("missing.plain.example", "x.example", Fail, Some(Policy::None)),
        ("mail.plain.example", "news.plain.example", Pass, Some(Policy::Quarantine)),
        ("strict.example", "strict.example", Pass, reject),
        ("strict.example", "mail.strict.example", Fail, reject),
        ("testing.example", "x.example", Fail, Some(Policy::Quarantine)),
        ("reports.example", "x.example", Fail, Some(Policy::None)),
        ("sloppy.example", "x.example", Fail, Some(Policy::Quarantine)),
        ("repeated.example", "x.example", Fail, reject),
        ("capital.example", "x.example", Fail, reject),
        ("bogus.example", "bogus.example", None, Option::None),
        ("old.example", "old.example", None, Option::None),
        ("twice.example", "x.example", None, Option::None),
        ("absent.example", "x.example", None, Option::None),
        ("down.example", "x.example", TempError, Option::None),
        ("own.down.example", "own.down.example", Pass, reject),
        // Two domains below a public suffix are not aligned with each other.
        ("own.suffix.example", "other.suffix.example", Fail, Some(Policy::Quarantine)),
        ("own.suffix.example", "mail.own.suffix.example", Pass, Some(Policy::Quarantine)),
        ("third.suffix.example", "other.suffix.example", Fail, reject),
    ] {
        let domain = author.parse().expect("a name");
        let outcome = evaluate(&resolver, &domain, &[dkim("unrelated.example"), dkim(identifier)]).await;
        assert_eq!((outcome.result, outcome.policy), (result, policy), "{author}, {identifier}");
    }
}

#[tokio::test]
async fn unfinished_check_of_author_is_temporary_error() {
    let resolver = TestNames::with_texts(&[("_dmarc.plain.example", "v=DMARC1; p=reject")]).await;
    let author = "plain.example".parse().expect("a name");
    for (domain, expected) in [("plain.example", DmarcResult::TempError), ("evil.example", DmarcResult::Fail)]
    {
        let unknown = Identifier { is_confirmed: None, ..dkim(domain) };
        assert_eq!(evaluate(&resolver, &author, &[unknown]).await.result, expected, "{domain}");
    }
}

#[tokio::test]
async fn signer_is_judged_although_spf_passes() {
    for (tags, signer, is_aligned) in [
        ("p=reject; adkim=s", "mail.a.example", true),
        ("p=reject; adkim=s", "a.example", false),
        ("p=reject; adkim=s", "x.mail.a.example", false),
        ("p=reject", "news.a.example", true),
        ("p=quarantine; t=y", "example", false),
    ] {
        let record = format!("v=DMARC1; {tags}");
        let resolver = TestNames::with_texts(&[("_dmarc.a.example", record.as_str())]).await;
        let identifiers = [Identifier { is_spf: true, ..dkim("mail.a.example") }, dkim(signer)];
        let outcome = evaluate(&resolver, &"mail.a.example".parse().expect("a name"), &identifiers).await;
        assert!(outcome.is_aligned_by_spf && outcome.is_protected, "{tags}");
        assert_eq!(outcome.is_aligned_by_dkim, is_aligned, "{tags}, {signer}");
    }
}
