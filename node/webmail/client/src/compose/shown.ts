// What the reader knows of a message. It is enough to address a reply without asking the server.

import { parseRecipients } from "../contacts/recipients";
import { type Email, start } from "../core";
import { type Heading, type ReplyKind, ownAddresses, replyIdentity, replyRecipients } from "./addressing";
import { type Address, distinct } from "./content";
import { identities, ownerOf } from "./identities";

export type Shown = Pick<Email, "headers" | "from" | "replyTo" | "to" | "cc" | "subject">;

export function headingOfShown({ headers, from, replyTo, to, cc }: Shown): Heading {
  const values = (name: string) => headers.filter((field) => field.name.toLowerCase() === name).map(({ value }) => value.replace(/\s+/g, " ").trim());
  return {
    from: from ?? [],
    to: to ?? [],
    cc: cc ?? [],
    replyTo: replyTo ?? [],
    followupTo: parseRecipients(values("mail-followup-to").at(-1) ?? ""),
    listPost: values("list-post").at(-1)?.match(/(?<=<)[^<>]+(?=>)/g) ?? [],
    deliveredTo: values("delivered-to"),
  };
}

/** Returns the recipients of a reply to a message in this account. */
export function recipientsOfReply(accountId: string, heading: Heading, kind: ReplyKind): { to: Address[]; cc: Address[] } {
  const owner = ownerOf(accountId);
  const own = [start.address, ...ownAddresses(identities.value, owner)];
  return replyRecipients(heading, kind, own, replyIdentity(heading, identities.value, owner)?.email);
}

/** Returns whether a reply to all reaches an address that a reply to the sender does not. */
export function offersReplyAll(accountId: string, message: Shown): boolean {
  const heading = headingOfShown(message);
  const { to, cc } = recipientsOfReply(accountId, heading, "all");
  return distinct([...to, ...cc], recipientsOfReply(accountId, heading, "sender").to).length > 0;
}
