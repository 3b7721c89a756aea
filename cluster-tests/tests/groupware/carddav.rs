//! CardDAV: personal address books, the company's, and searches for principals.

use sterna_cluster_tests::dav_client::{DavClient, card, document};
use sterna_cluster_tests::server::TestServer;

/// Returns the content of an `addressbook-query` for a part of a name.
fn name_query(text: &str) -> String {
    let filter = format!("<r:prop-filter name='FN'><r:text-match>{text}</r:text-match></r:prop-filter>");
    format!("<d:prop><r:address-data/></d:prop><r:filter>{filter}</r:filter>")
}

#[test]
fn cards_are_stored_converted_and_found() {
    let server = TestServer::start(&["ann"]);
    let ann = DavClient::new(&server, "ann");
    let book = ann.contacts("friends/");
    let properties = "<d:resourcetype><d:collection/><r:addressbook/></d:resourcetype>";
    let body = document("d:mkcol", &format!("<d:set><d:prop>{properties}</d:prop></d:set>"));
    ann.send("MKCOL", &book, &[], &body).expect(201);
    let modern = card("b", "FN:Jörg König").replace("3.0", "4.0");
    ann.put(&format!("{book}a.vcf"), &card("a", "FN:Jo\u{1}\nN:;Jo;;;")).expect(201);
    ann.put(&format!("{book}b.vcf"), &modern).expect(201);
    assert_eq!(
        ann.put(&format!("{book}c.vcf"), "BEGIN:VCARD\r\n").refusal(),
        (403, "valid-address-data".into())
    );

    assert!(ann.get(&format!("{book}b.vcf")).body.contains("VERSION:3.0"));
    assert_eq!(
        ann.send("GET", &format!("{book}b.vcf"), &[("Accept", "text/vcard;version=4.0")], "").body,
        modern
    );
    assert_eq!(ann.get(&book).body.matches("BEGIN:VCARD").count(), 2);
    assert_eq!(
        ann.report(&book, "r:addressbook-query", &name_query("KÖN")).hrefs(),
        [format!("{book}b.vcf")]
    );
    // The control character in the first card leaves the XML well-formed.
    assert_eq!(ann.report(&book, "r:addressbook-query", &name_query("J")).hrefs().len(), 2);
    let limited = name_query("J") + "<r:limit><r:nresults>1</r:nresults></r:limit>";
    let limited = ann.report(&book, "r:addressbook-query", &limited).xml();
    assert!(limited.all("address-data").len() == 1 && limited.has("number-of-matches-within-limits"));
}

#[test]
fn colleagues_are_listed_and_read_only() {
    let server = TestServer::start(&["ann", "bob"]);
    let ann = DavClient::new(&server, "ann");
    let company =
        ann.propfind(&ann.principal(), 0, "<r:directory-gateway/>").xml().text_of("directory-gateway");
    let books = ann.list(&ann.contacts(""));
    assert!(books[0] != company && books.contains(&company), "{books:?}");
    let found = ann.report(&company, "r:addressbook-query", &name_query("bob"));
    assert!(found.xml().text_of("address-data").contains("bob@example.test"), "{}", found.body);
    assert_eq!(ann.sync(&company, "", None).expect("all cards").changed.len(), 2);
    assert_eq!(ann.delete(&found.hrefs()[0]).refusal(), (403, "need-privileges".into()));

    let bob = DavClient::new(&server, "bob").principal();
    let search =
        "<d:property-search><d:prop><d:displayname/></d:prop><d:match>BO</d:match></d:property-search>";
    let wanted = "<d:prop><c:calendar-user-type/></d:prop>";
    let found = ann.report("/dav/principals/", "d:principal-property-search", &format!("{search}{wanted}"));
    assert_eq!(
        (found.hrefs(), found.xml().text_of("calendar-user-type")),
        (vec![bob.clone()], "INDIVIDUAL".into())
    );
    let tokens = format!("<s:search-token>bo</s:search-token>{wanted}");
    assert_eq!(ann.report("/dav/principals/", "s:calendarserver-principal-search", &tokens).hrefs(), [bob]);
    let own = ann.report("/dav/principals/", "d:principal-match", "<d:self/>");
    assert_eq!(own.hrefs(), [ann.principal()]);
}
