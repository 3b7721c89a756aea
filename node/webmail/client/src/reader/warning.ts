// Chooses the one sentence that says why a message deserves care.

import { t } from "../core";
import type { Verdict } from "./verdict";

export interface Warning {
  kind: "harmful" | "phishing" | "junk" | "forged" | "unscanned" | "outside";
  text: string;
}

/** What the account says about a message. Only the server and the user can set these. */
export interface Marks {
  isInJunk: boolean;
  isPhishing: boolean;
  isExternal: boolean;
}

const FORGED = /^(dmarc-|own-domain$|spf-fail$|from-invalid$)/;

/** Returns the sentence for a reason of the spam filter, if it has one. */
function sentence(code: string): string | undefined {
  const sentences: [RegExp, () => string][] = [
    [/^colleague-name$/, () => t("The sender uses the name of a colleague, but writes from an outside address.")],
    [/^lookalike-domain$/, () => t("The message uses a domain that only looks like that of your organization.")],
    [/^link-mismatch$/, () => t("A link leads to another site than the one that it shows.")],
    [/^dbl-/, () => t("The message names a site that is known for junk or fraud.")],
    [/^own-domain$/, () => t("The message claims to come from your organization, but nothing confirms that.")],
    [/^(dmarc|spf)-/, () => t("The sender may be forged: the domain of the address does not confirm this message.")],
    [/^from-invalid$/, () => t("The message does not name one valid sender.")],
    [/^blocked-sender$/, () => t("You have blocked this sender.")],
    [/^(sender|header|attachment)-rule-/, () => t("A rule of your organization treats such messages as junk.")],
    [/^junk-address$/, () => t("Earlier messages of this sender were junk.")],
    [/^junk-/, () => t("Mail from the same source has been reported as junk.")],
    [/^dnsbl-/, () => t("The server that sent the message is known for junk.")],
    [/reverse-dns/, () => t("The server that sent the message does not identify itself properly.")],
    [/^(classifier|rspamd-spam|spamd-spam)$/, () => t("The content resembles that of junk mail.")],
    [/^milter-quarantine$/, () => t("A filter of your organization has held the message back.")],
  ];
  return sentences.find(([pattern]) => pattern.test(code))?.[1]();
}

/** Returns the most serious warning that applies. */
export function warningFor(verdict: Verdict, { isInJunk, isPhishing, isExternal }: Marks): Warning | undefined {
  const { reasons } = verdict;
  const first = (pattern: RegExp) => reasons.filter((code) => pattern.test(code)).map(sentence).find(Boolean);
  if (reasons.includes("malware")) {
    return { kind: "harmful", text: t("The virus scanner has found malware in this message.") };
  }
  if (reasons.includes("clamd-suspicious")) {
    return { kind: "harmful", text: t("The virus scanner finds this message suspicious, or cannot look into a file.") };
  }
  if (isPhishing) {
    const text = first(/^(colleague-name|lookalike-domain)$/) ?? t("This message was marked as an attempt at fraud.");
    return { kind: "phishing", text };
  }
  if (isInJunk && verdict.isJunk) {
    return { kind: "junk", text: first(/./) ?? t("The spam filter has judged this message as junk.") };
  }
  if (isInJunk) return { kind: "junk", text: t("You or one of your rules marked this message as junk.") };
  const forged = verdict.isAuthenticated || reasons.includes("allowed-sender") ? undefined : first(FORGED);
  if (forged !== undefined) return { kind: "forged", text: forged };
  if (reasons.includes("clamd-not-scanned")) {
    return { kind: "unscanned", text: t("The virus scanner has not checked this message.") };
  }
  return isExternal ? { kind: "outside", text: t("This message comes from outside your organization.") } : undefined;
}
