// The fragments of the mail page.

import { href, start } from "../core";
import { ORDERS, type Order } from "./orders";

/** Narrows a folder to some of its messages. */
export type QuickFilter = "unread" | "flagged";

/** What the mail page shows. */
export interface Place {
  accountId: string;
  /** A role, a mailbox id, `SEARCH` or `FLAGGED`. */
  folder: string;
  query?: string | undefined;
  filter?: QuickFilter | undefined;
  order?: Order | undefined;
  threadId?: string | undefined;
  emailId?: string | undefined;
}

export const SEARCH = "search";
/** The flagged mail of all folders. A mailbox can have the role `flagged`. */
export const FLAGGED = "all-flagged";

/** Reads the parts of a fragment. Any fragment that names no folder stands for the inbox. */
export function parsePlace(path: readonly string[], query: URLSearchParams): Place {
  const [folder = "", threadId] = path[0] === "mail" ? path.slice(1) : [];
  const [first = "", second] = folder.split("~");
  const filter = query.get("filter");
  return {
    accountId: second === undefined ? (query.get("account") ?? start.accountId) : first,
    folder: second ?? (first === "" ? "inbox" : first),
    query: query.get("q") ?? undefined,
    filter: filter === "unread" || filter === "flagged" ? filter : undefined,
    order: ORDERS.find((order) => order === query.get("sort")),
    threadId: threadId === "" ? undefined : threadId,
    emailId: query.get("email") ?? undefined,
  };
}

export function placeHref({ accountId, folder, query, filter, order, threadId, emailId }: Place): string {
  const isOwn = accountId === start.accountId;
  const isSearch = folder === SEARCH;
  const path = ["mail", isOwn || isSearch ? folder : `${accountId}~${folder}`];
  return href(threadId === undefined ? path : [...path, threadId], {
    q: query,
    account: isSearch && !isOwn ? accountId : undefined,
    filter,
    sort: order,
    email: emailId,
  });
}

/** Returns the fragment of the list that a place belongs to. */
export function listHref(place: Place): string {
  return placeHref({ ...place, threadId: undefined, emailId: undefined });
}

export function folderHref(accountId: string, mailbox: { id: string; role: string | null }): string {
  return placeHref({ accountId, folder: accountId === start.accountId ? (mailbox.role ?? mailbox.id) : mailbox.id });
}

export function conversationHref(accountId: string, threadId: string, emailId?: string): string {
  return placeHref({ accountId, folder: "inbox", threadId, emailId });
}

export function searchHref(query: string, accountId: string = start.accountId): string {
  return placeHref({ accountId, folder: SEARCH, query });
}
