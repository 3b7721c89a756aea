"""The features of the tour, in the order of their checks.

Each check creates its own accounts, so it can run alone. It writes on one node and reads on another where it can.
"""

from collections.abc import Callable
from typing import NamedTuple

import check_accounts
import check_groupware
import check_mail
import check_operations
import check_protection
from installation import Installation


class Feature(NamedTuple):
    name: str
    title: str
    check: Callable[[Installation], None]


FEATURES = [
    Feature("receiving", "receiving", check_mail.receiving),
    Feature("submission", "submission with DKIM", check_mail.submission),
    Feature("outgoing", "queue and bounces", check_mail.outgoing),
    Feature("imap", "IMAP", check_mail.imap),
    Feature("pop3", "POP3", check_mail.pop3),
    Feature("jmap", "JMAP", check_mail.jmap),
    Feature("search", "search", check_mail.search),
    Feature("sieve", "Sieve", check_mail.sieve),
    Feature("aliases", "aliases and groups", check_accounts.aliases),
    Feature("sharing", "sharing", check_accounts.sharing),
    Feature("quotas", "quotas", check_accounts.quotas),
    Feature("logins", "app passwords, second factor", check_accounts.logins),
    Feature("roles", "roles and audit log", check_accounts.roles),
    Feature("scim", "SCIM", check_accounts.scim),
    Feature("directory-sync", "LDAP sync and login", check_accounts.directory_sync),
    Feature("spam", "spam learning", check_protection.spam),
    Feature("phishing", "phishing", check_protection.phishing),
    Feature("quarantine", "quarantine", check_protection.quarantine),
    Feature("recall", "recall", check_protection.recall),
    Feature("retention", "undelete and legal hold", check_protection.retention),
    Feature("trace", "trace", check_operations.trace),
    Feature("statistics", "statistics", check_operations.statistics),
    Feature("webhooks", "webhooks", check_operations.webhooks),
    Feature("import", "import", check_operations.importing),
    Feature("calendars", "calendars", check_groupware.calendars),
    Feature("meetings", "meetings", check_groupware.meetings),
    Feature("contacts", "contacts", check_groupware.contacts),
    Feature("webmail", "webmail", check_groupware.webmail),
    Feature("backup", "backup and restore", check_operations.backup),
    Feature("key-rotation", "key rotation", check_operations.key_rotation),
    Feature("killed-node", "a killed node", check_operations.killed_node),
]
