// The items of a message's menu that act on further mail like it.

import { ListFilter, ShieldBan } from "lucide";
import { blockSender, blockable } from "../account";
import { identities, loadIdentities } from "../compose/identities";
import { isolate, start, t } from "../core";
import { markJunk } from "../mail/actions";
import { mailboxByRole, mailboxesOf } from "../mail/mailboxes";
import { type MenuItem, runExtra, toast, toastError } from "../ui";
import type { Content, Summary } from "./message";

/** Returns no item for a shared mailbox: the user's rules and senders do not apply to its mail. */
export function senderTools(accountId: string, summary: Summary, content: Content): MenuItem[] {
  if (accountId !== start.accountId) return [];
  const find = () => blockable(content.from?.[0]?.email ?? "", [start.address, ...identities.peek().filter((one) => one.isPersonal).map(({ email }) => email)]);
  const isJunk = (mailboxByRole(accountId, "junk")?.id ?? "") in summary.mailboxIds;
  const move = isJunk ? undefined : { label: t("Move to Junk"), run: () => markJunk({ accountId, emailIds: [summary.id] }) };
  const block = async (kind: "address" | "domain") => {
    // The user's aliases may not be known yet when the menu opens.
    await loadIdentities();
    const sender = find()[kind];
    if (sender) await blockSender(sender, move);
    else toast(t("This would block one of your own addresses."));
  };
  const { address, domain } = find();
  return [
    address && { label: t("Block this sender"), icon: ShieldBan, run: () => block("address").catch(toastError) },
    domain && { label: t("Block all of {domain}", { domain: isolate(domain.name) }), icon: ShieldBan, run: () => block("domain").catch(toastError) },
    { label: t("Rule from this message"), icon: ListFilter, run: () => runExtra(t("Rule from this message"), (loaded) => loaded.addRuleFrom(content, mailboxesOf(accountId))) },
  ];
}
