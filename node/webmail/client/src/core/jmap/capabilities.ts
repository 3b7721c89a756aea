// JMAP's capabilities, and which of them a method needs.

const URN = "urn:ietf:params:jmap:";

export const CAPABILITY = {
  core: `${URN}core`,
  mail: `${URN}mail`,
  submission: `${URN}submission`,
  contacts: `${URN}contacts`,
  calendars: `${URN}calendars`,
  principals: `${URN}principals`,
  quota: `${URN}quota`,
  vacation: `${URN}vacationresponse`,
  vapid: `${URN}webpush-vapid`,
} as const;

const NEEDED: [method: RegExp, capability: string][] = [
  // A quota is shown only with the capability of the types that it counts (RFC 9425 §4.1).
  [/^(Mailbox|Thread|Email|SearchSnippet|Identity|Quota)/, "mail"],
  [/^(Identity|EmailSubmission)\//, "submission"],
  [/^VacationResponse\//, "vacationresponse"],
  [/^SieveScript\//, "sieve"],
  [/^Quota\//, "quota"],
  [/^Blob\//, "blob"],
  [/^(AddressBook|ContactCard)\//, "contacts"],
  [/^(Calendar|CalendarEvent|ParticipantIdentity)\/|^Principal\/getAvailability/, "calendars"],
  [/^CalendarEvent\/parse/, "calendars:parse"],
  [/^(Principal|ShareNotification)\//, "principals"],
  [/^Principal\/getAvailability/, "principals:availability"],
];

/** Returns `using` for a request with these methods. */
export function capabilitiesFor(methods: string[]): string[] {
  const needed = NEEDED.filter(([pattern]) => methods.some((method) => pattern.test(method)));
  return [CAPABILITY.core, ...new Set(needed.map(([, name]) => URN + name))];
}
