// Says in a sentence why a draft was not saved or not sent.

import { type SetError, SetFailure, errorText, formatList, formatSize, isolate, limits, t } from "../core";
import { Refusal, isTemporary } from "./submission";

/** Addresses that a sentence names. */
const NAMED_ADDRESSES = 10;

export function listed(addresses: string[]): string {
  const named = formatList(addresses.slice(0, NAMED_ADDRESSES).map((address) => isolate(address)));
  return addresses.length > NAMED_ADDRESSES ? `${named} …` : named;
}

function refusalText(reason: SetError): string {
  const answer = isolate((reason.description ?? reason.type).replace(/^\d{3} (\d\.\d+\.\d+ )?/, ""));
  switch (reason.type) {
    case "invalidRecipients": {
      const addresses = listed(reason.invalidRecipients ?? []);
      return /no such user/i.test(answer)
        ? t("There is no mailbox for {addresses}. Correct or remove the address.", { addresses })
        : t("Mail to {addresses} is not accepted: {answer}", { addresses, answer });
    }
    case "tooManyRecipients":
      return t("A message can have at most {count} recipients.", { count: String(reason.maxRecipients ?? "") });
    case "tooLarge":
      return tooLargeText();
    case "forbiddenFrom":
    case "forbiddenMailFrom":
      return t("You may not send from this address. Choose another sender.");
    case "invalidProperties":
      if (reason.properties?.includes("identityId")) return t("You may not send from this address. Choose another sender.");
      break;
    case "overQuota":
      return t("Too much mail is scheduled. Cancel some of it, or send this message now.");
    case "rateLimit":
      return t("You have reached your sending limit: {answer}", { answer });
  }
  return t("The server has refused the message: {answer}", { answer });
}

function tooLargeText(): string {
  const size = formatSize(limits().maxSizeAttachmentsPerEmail);
  return t("The message is too large. Attachments and images can have {size} in all.", { size });
}

export function problemText(error: unknown): string {
  if (isTemporary(error)) return t("The server cannot be reached at the moment.");
  if (error instanceof Refusal) return refusalText(error.reason);
  if (error instanceof SetFailure && error.type === "overQuota") return t("Your mailbox is full. Delete some mail, and empty the trash.");
  if (error instanceof SetFailure && error.type === "tooLarge") return tooLargeText();
  return errorText(error);
}
