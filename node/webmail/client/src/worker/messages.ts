// What the page and the service worker tell each other.

/** The worker has no dictionary, so the page gives it its texts. */
export interface Texts {
  newMail: string;
  noSubject: string;
  /** Missing in what an earlier release has stored. */
  areOn?: string;
}

export type ToWorker =
  | { type: "enable"; accountId: string; texts: Texts }
  | { type: "disable" }
  /** Mail has arrived. `isQuiet` means that the user is looking at it. */
  | { type: "check"; isQuiet: boolean };

export type ToPage = { type: "open"; hash: string } | { type: "subscription"; isVerified: boolean };
