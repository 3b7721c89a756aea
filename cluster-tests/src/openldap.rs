//! OpenLDAP's server on loopback.

use std::fs;
use std::net::{Ipv4Addr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

use crate::background::Background;
use crate::certificates::{self, Certificates};
use crate::host::{free_port, wait_for};
use crate::programs::run;

/// Base DN of all entries.
pub const BASE: &str = "dc=example,dc=test";
/// DN that is allowed to search.
pub const READER: &str = "cn=reader,dc=example,dc=test";
/// Password of [`READER`].
pub const READER_PASSWORD: &str = "reader word";
/// DN that has the same password, but gets at most 500 entries for a search.
pub const LIMITED_READER: &str = "cn=limited,dc=example,dc=test";

/// The attributes of Active Directory that Sterna reads, and its option for parts of long lists.
const ACTIVE_DIRECTORY_SCHEMA: &str = "attributeoptions range=\n\
    attributetype ( 1.2.840.113556.1.4.2 NAME 'objectGUID' SYNTAX 1.3.6.1.4.1.1466.115.121.1.40 )\n\
    attributetype ( 1.2.840.113556.1.4.8 NAME 'userAccountControl' SYNTAX 1.3.6.1.4.1.1466.115.121.1.27 )\n\
    attributetype ( 1.2.840.113556.1.4.221 NAME 'sAMAccountName' SYNTAX 1.3.6.1.4.1.1466.115.121.1.15 )\n\
    attributetype ( 1.2.840.113556.1.4.159 NAME 'accountExpires' SYNTAX 1.3.6.1.4.1.1466.115.121.1.27 )\n\
    attributetype ( 1.2.840.113556.1.2.210 NAME 'proxyAddresses' SYNTAX 1.3.6.1.4.1.1466.115.121.1.15 )\n\
    objectclass ( 1.2.840.113556.1.5.15 NAME 'contact' SUP top STRUCTURAL )\n";
/// Further attributes, mostly of Exchange. The schema has them as texts, with numbers from the arc for examples
/// (RFC 5612).
const EXCHANGE_ATTRIBUTES: [&str; 10] = [
    "objectSid",
    "primaryGroupID",
    "msExchRecipientTypeDetails",
    "msExchRequireAuthToSendTo",
    "msExchHideFromAddressLists",
    "department",
    "authOrig",
    "unauthOrig",
    "dLMemSubmitPerms",
    "dLMemRejectPerms",
];

/// The LDAP server. Dropping it stops it.
#[derive(Debug)]
pub struct OpenLdap {
    program: Background,
    folder: TempDir,
    authority: PathBuf,
    port: u16,
    tls_port: u16,
}

impl OpenLdap {
    /// Starts the server with the entry `uid=LOCAL,ou=people,dc=example,dc=test`, which has this mail address
    /// and password. `LOCAL` is the local part of the address.
    pub fn start(address: &str, password: &str) -> Self {
        Self::with_entries(&user_entry(address, password))
    }

    /// Starts the server with the entries of this LDIF text. [`BASE`] and `ou=people` below it exist already.
    pub fn with_entries(ldif: &str) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let certificates = certificates::generate(folder.path(), &["localhost"]);
        write_configuration(folder.path(), &certificates);
        add_entries(folder.path(), ldif);
        let port = free_port();
        let tls_port = free_port();
        let program = start(folder.path(), port, tls_port);
        let server = Self { program, folder, authority: certificates.authority, port, tls_port };
        server.wait();
        server
    }

    /// Returns the server's URL for connections that begin without TLS.
    pub fn url(&self) -> String {
        format!("ldap://localhost:{}", self.port)
    }

    /// Returns the server's URL for connections with TLS.
    pub fn tls_url(&self) -> String {
        format!("ldaps://localhost:{}", self.tls_port)
    }

    /// Returns the CA certificate that clients must trust.
    pub fn authority(&self) -> &Path {
        &self.authority
    }

    /// Kills the server, as if it had lost power.
    pub fn kill(&mut self) {
        self.program.kill();
    }

    /// Starts the server again.
    pub fn restart(&mut self) {
        self.program = start(self.folder.path(), self.port, self.tls_port);
        self.wait();
    }

    /// Removes the user, and adds another one.
    pub fn replace_user(&mut self, address: &str, password: &str) {
        self.replace_entries(&user_entry(address, password));
    }

    /// Restarts the server with other entries.
    pub fn replace_entries(&mut self, ldif: &str) {
        self.kill();
        let data = self.folder.path().join("data");
        fs::remove_dir_all(&data).and_then(|()| fs::create_dir(&data)).expect("a writable folder");
        add_entries(self.folder.path(), ldif);
        self.restart();
    }

    fn wait(&self) {
        for port in [self.port, self.tls_port] {
            wait_for("slapd", || TcpStream::connect((Ipv4Addr::LOCALHOST, port)).ok());
        }
    }
}

fn write_configuration(folder: &Path, certificates: &Certificates) {
    fs::create_dir(folder.join("data")).expect("a writable folder");
    let Certificates { authority, certificate, key } = certificates;
    let mut exchange = String::new();
    for (number, name) in EXCHANGE_ATTRIBUTES.iter().enumerate() {
        exchange += &format!(
            "attributetype ( 1.3.6.1.4.1.32473.{number} NAME '{name}' SYNTAX 1.3.6.1.4.1.1466.115.121.1.15 )\n"
        );
    }
    let configuration = format!(
        "include /etc/ldap/schema/core.schema\ninclude /etc/ldap/schema/cosine.schema\n\
         include /etc/ldap/schema/inetorgperson.schema\ninclude /etc/ldap/schema/nis.schema\n\
         {ACTIVE_DIRECTORY_SCHEMA}{exchange}modulepath /usr/lib/ldap\nmoduleload back_mdb\n\
         pidfile {folder}/pid\nTLSCACertificateFile {}\nTLSCertificateFile {}\nTLSCertificateKeyFile {}\n\
         database mdb\nsuffix \"{BASE}\"\nrootdn \"{READER}\"\nrootpw \"{READER_PASSWORD}\"\n\
         directory {folder}/data\nmaxsize 100000000\n\
         access to * by dn.exact=\"{LIMITED_READER}\" read by anonymous auth by * none\n",
        authority.display(),
        certificate.display(),
        key.display(),
        folder = folder.display(),
    );
    fs::write(folder.join("slapd.conf"), configuration).expect("a writable folder");
}

fn user_entry(address: &str, password: &str) -> String {
    let name = address.split('@').next().expect("a local part");
    format!(
        "dn: uid={name},ou=people,{BASE}\nobjectClass: inetOrgPerson\nuid: {name}\ncn: {name}\nsn: {name}\n\
         mail: {address}\nuserPassword: {password}\n"
    )
}

fn add_entries(folder: &Path, ldif: &str) {
    let entries = format!(
        "dn: {BASE}\nobjectClass: domain\ndc: example\n\n\
         dn: ou=people,{BASE}\nobjectClass: organizationalUnit\nou: people\n\n\
         dn: {LIMITED_READER}\nobjectClass: person\ncn: limited\nsn: x\nuserPassword: {READER_PASSWORD}\n\n{ldif}"
    );
    let file = folder.join("entries.ldif");
    fs::write(&file, entries).expect("a writable folder");
    // Without the check of the schema, an entry can have the attributes of any class.
    let mut command = Command::new("slapadd");
    run(command.args(["-q", "-s", "-f"]).arg(folder.join("slapd.conf")).arg("-l").arg(file)).succeeded();
}

fn start(folder: &Path, port: u16, tls_port: u16) -> Background {
    let mut command = Command::new("slapd");
    command.args(["-h", &format!("ldap://localhost:{port} ldaps://localhost:{tls_port}"), "-d", "0", "-f"]);
    Background::start(command.arg(folder.join("slapd.conf")), folder)
}
