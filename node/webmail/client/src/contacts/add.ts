// Adds an address to the contacts, from any page.

import { t } from "../core";
import { runExtra } from "../ui";
import type { Recipient } from "./recipients";

export function addToContacts(recipient: Recipient): void {
  runExtra(t("Add to contacts"), (loaded) => loaded.addToContacts(recipient));
}
