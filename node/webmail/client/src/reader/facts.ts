// Joins what the header and the account say about a message.

import { choicePreference, listPreference } from "../core";
import { isKnownSender } from "../contacts";
import { mailboxById } from "../mail/mailboxes";
import type { Content, Summary } from "./message";
import { readVerdict, type Verdict } from "./verdict";
import { warningFor, type Warning } from "./warning";

export interface Facts {
  verdict: Verdict;
  warning: Warning | undefined;
  isInJunk: boolean;
  /** Whether the message must cause no request by itself, and offers none but for its images. */
  isSuspect: boolean;
  /** The address in From, in lower case, if it is confirmed and the message is not suspect. */
  confirmedSender: string | undefined;
}

export function factsOf(accountId: string, { keywords, mailboxIds }: Summary, content: Content): Facts {
  const authors = (content.from ?? []).map(({ email }) => email.toLowerCase());
  const verdict = readVerdict(content.headers, authors);
  const isInJunk = Object.keys(mailboxIds).some((id) => mailboxById(accountId, id)?.role === "junk");
  const warning = warningFor(verdict, {
    isInJunk,
    isPhishing: "$phishing" in keywords,
    isExternal: "$external" in keywords,
  });
  const isSuspect = warning !== undefined && warning.kind !== "outside" && warning.kind !== "unscanned";
  return { verdict, warning, isInJunk, isSuspect, confirmedSender: verdict.isAuthenticated && !isSuspect ? authors[0] : undefined };
}

/** The addresses whose remote images always load. */
export function imageSenders() {
  return listPreference("imageSenders");
}

/** Returns whether the user's settings let the remote images of a message load without a request. */
export async function trustsImages({ isSuspect, confirmedSender }: Pick<Facts, "isSuspect" | "confirmedSender">): Promise<boolean> {
  const choice = choicePreference("remoteImages", ["ask", "contacts", "always"], "ask").value;
  if (choice === "always") return !isSuspect;
  if (confirmedSender === undefined) return false;
  if (imageSenders().value.includes(confirmedSender)) return true;
  return choice === "contacts" && (await isKnownSender(confirmedSender).catch(() => false));
}
