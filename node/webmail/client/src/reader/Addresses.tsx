// The recipients of a message in one line, and on request all its addresses, each with what can be done with it.

import { ChevronDown, ChevronUp, Copy, Search, ShieldBan, SquarePen, UserPlus } from "lucide";
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { compose } from "../compose";
import { addToContacts } from "../contacts";
import { formatDateTime, isolate, navigate, plural, start, t, type EmailAddress } from "../core";
import { searchHref } from "../mail/routes";
import { Icon, openMenu, toast, toastError, type MenuItem } from "../ui";
import { displayName, fullAddress, withoutControls, type Content } from "./message";
import { valuesOf } from "./verdict";

const NAMED_RECIPIENTS = 3;
/** Further addresses of a field are shown on request. */
const LISTED_ADDRESSES = 30;

/** Returns what can be done with an address. `tools` replace the link to the blocked senders. */
export function addressMenu(address: EmailAddress, tools?: MenuItem[]): MenuItem[] {
  const copy = () => navigator.clipboard.writeText(address.email).then(() => toast(t("Address copied")), toastError);
  return [
    { heading: withoutControls(address.email) },
    { label: t("Write a message"), icon: SquarePen, run: () => compose({ to: [address] }) },
    { label: t("Add to contacts"), icon: UserPlus, run: () => addToContacts(address) },
    { label: t("Find mail from this address"), icon: Search, run: () => navigate(searchHref(`from:${address.email}`)) },
    ...(tools ?? [address.email !== start.address && { label: t("Block or allow senders"), icon: ShieldBan, href: "#/settings/senders" }]),
    // Only a page with TLS has the clipboard.
    isSecureContext && { label: t("Copy address"), icon: Copy, run: () => void copy() },
  ];
}

/** Returns the fields of a message that name addresses, with their labels. */
export function addressFields({ from, sender, replyTo, to, cc, bcc }: Content): [string, EmailAddress[]][] {
  const others = (list: EmailAddress[] | null) => (list?.every(({ email }) => email === from?.[0]?.email) ? null : list);
  const fields: [string, EmailAddress[] | null][] = [
    [t("From"), from],
    [t("Sent by"), others(sender)],
    [t("Reply to"), others(replyTo)],
    [t("To"), to],
    [t("Cc"), cc],
    [t("Bcc"), bcc],
  ];
  return fields.flatMap(([label, list]) => (list?.length ? [[label, list]] : []));
}

interface Props {
  content: Content;
  isConfirmed: boolean;
  children?: ComponentChildren;
}

export function Addresses({ content, isConfirmed, children }: Props) {
  const [isOpen, setOpen] = useState(false);
  const sender = otherSender(content);
  return (
    <>
      <div class="message-to">
        <button type="button" aria-expanded={isOpen} title={t("Details")} onClick={() => setOpen(!isOpen)}>
          <span class="truncate">{recipientLine(content)}</span>
          <Icon icon={isOpen ? ChevronUp : ChevronDown} size={14} />
        </button>
        {children}
      </div>
      {isOpen && <Details content={content} isConfirmed={isConfirmed} />}
      {sender && !isOpen && (
        <p class="notice message-note">{t("Sent by {address}", { address: isolate(withoutControls(sender)) })}</p>
      )}
    </>
  );
}

/** Returns the address that has sent the message for its author. Not all resent mail has Sender. */
function otherSender({ from, sender, headers }: Content): string | undefined {
  const resent = ["resent-sender", "resent-from"].flatMap((name) => valuesOf(headers, name).slice(0, 1));
  const all = [...(sender ?? []).map(({ email }) => email), ...resent.map((text) => /<([^<>]*)>$/.exec(text)?.[1] ?? text)];
  return all.find((email) => email.toLowerCase() !== from?.[0]?.email.toLowerCase());
}

function recipientLine({ to, cc, bcc }: Content): string {
  const all = [to ?? [], cc ?? [], bcc ?? []].flat();
  const name = (one: EmailAddress) => (one.email.toLowerCase() === start.address ? t("me|recipient") : isolate(displayName(one)));
  const names = all.slice(0, NAMED_RECIPIENTS).map(name).join(", ");
  if (all.length === 0) return t("to undisclosed recipients");
  if (all.length <= NAMED_RECIPIENTS) return t("to {names}", { names });
  return plural(all.length - NAMED_RECIPIENTS, "to {names} and {count} other", "to {names} and {count} others", { names });
}

export function Details({ content, isConfirmed }: Props) {
  const row = (label: string, value: ComponentChildren) => (
    <div key={label}>
      <dt>{label}</dt>
      <dd>{value}</dd>
    </div>
  );
  return (
    <dl class="message-details">
      {addressFields(content).map(([label, list]) => row(label, <AddressList list={list} />))}
      {content.sentAt && row(t("Date"), formatDateTime(content.sentAt))}
      {content.subject && row(t("Subject"), <bdi>{withoutControls(content.subject)}</bdi>)}
      {isConfirmed && row(t("Security"), t("The sender's domain is confirmed."))}
    </dl>
  );
}

function AddressList({ list }: { list: EmailAddress[] }) {
  const [count, setCount] = useState(LISTED_ADDRESSES);
  const item = (address: EmailAddress) => (
    <button type="button" aria-haspopup="menu" onClick={(event) => openMenu(event.currentTarget, addressMenu(address), displayName(address))}>
      <bdi>{fullAddress(address)}</bdi>
    </button>
  );
  return (
    <>
      {list.slice(0, count).map(item)}
      {list.length > count && (
        <button type="button" class="message-link" onClick={() => setCount(list.length)}>
          {plural(list.length - count, "Show {count} more address", "Show {count} more addresses")}
        </button>
      )}
    </>
  );
}
