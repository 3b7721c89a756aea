// Loads the messages of a conversation, and follows their changes.

import { batch as together, signal } from "@preact/signals";
import { Batch, call, getAll, isAbort } from "../core";
import { isDiscarded } from "../mail/mailboxes";
import { storeOf } from "../mail/store";
import { recall, remember } from "./recent";
import { contentArguments, isUnread, SUMMARY, type Content, type Summary } from "./message";

/** A longer conversation shows its first message and so many of its last, and as many more on each request. */
const PAGE_MESSAGES = 100;
/** No more unread messages open by themselves, and no more are read in one call. */
const OPEN_MESSAGES = 15;
/** The contents of so many messages are requested if nothing is known about the conversation. */
const GUESSED_MESSAGES = 6;
/** So many of the last messages load ahead, and a quote is compared with so many. */
const NEAR_MESSAGES = 20;
/** Those that load ahead are together no larger. The server reads each with all its files. */
const AHEAD_OCTETS = 2 << 20;

export interface Place {
  accountId: string;
  threadId: string;
  /** A message that opens, even if it is read and old. */
  emailId?: string | undefined;
  /** Whether only `emailId` is shown. */
  single?: boolean | undefined;
  /** The folder from which the user comes. */
  mailboxId?: string | undefined;
  /** What the list knows. A result reference cannot name the last or the unread messages. */
  known?: { emailIds: string[]; unreadIds: string[] } | undefined;
}

export class ThreadView {
  /** The ids of all messages, oldest first. Undefined until they are loaded. */
  readonly ids = signal<string[] | undefined>(undefined);
  readonly summaries = signal(new Map<string, Summary>());
  readonly contents = signal(new Map<string, Content>());
  readonly open = signal(new Set<string>());
  /** Why the conversation, or the content of a message, could not be loaded. */
  readonly error = signal<unknown>(undefined);
  readonly errors = signal(new Map<string, unknown>());
  readonly showsDiscarded = signal(false);
  /** The state of the Emails at the last load. */
  state: string | undefined;

  private readonly place: Place;
  private readonly stop = new AbortController();
  private readonly options = { signal: this.stop.signal };
  private readonly loading = new Map<string, Promise<void>>();
  private isLoaded = false;
  private count = PAGE_MESSAGES;
  private running: Promise<void> | undefined;
  private isStale = false;

  constructor(place: Place) {
    this.place = place;
    this.showKnown();
  }

  /** Shows what the list and earlier visits have left, while the server is asked. */
  private showKnown(): void {
    const { accountId, emailId, single, known } = this.place;
    const ids = single && emailId !== undefined ? [emailId] : (known?.emailIds ?? []);
    const summaries = new Map<string, Summary>();
    const contents = new Map<string, Content>();
    for (const id of this.page(ids)) {
      const listed = storeOf(accountId).message(id);
      if (!listed || Object.keys(listed.mailboxIds).length === 0) return;
      const { summary, content } = recall(accountId, id) ?? {};
      const { from = null, subject = null, preview = "", hasAttachment = false, size = 0, receivedAt } = { ...summary, ...listed };
      const state = { mailboxIds: setOf(listed.mailboxIds), keywords: setOf(listed.keywords) };
      summaries.set(id, { id, blobId: content?.blobId ?? "", from, subject, preview, hasAttachment, size, receivedAt, ...state });
      if (content) contents.set(id, content);
    }
    if (![...summaries.values()].some(({ subject }) => subject !== null)) return;
    this.summaries.value = summaries;
    this.contents.value = contents;
    this.ids.value = ids;
    this.open.value = new Set(this.opening());
  }

  /** Returns the loaded contents of the messages that are shown before this one, the latest first. */
  contentsBefore(id: string): Content[] {
    const sent = this.shown().filter(({ keywords }) => !keywords.$draft);
    const before = sent.slice(0, Math.max(0, sent.findIndex((one) => one.id === id))).slice(-NEAR_MESSAGES);
    return before.reverse().flatMap((one) => this.contents.value.get(one.id) ?? []);
  }

  close(): void {
    for (const [id, content] of this.contents.value) remember(this.place.accountId, this.summaries.value.get(id), content);
    this.stop.abort();
  }

  /** Returns the loaded messages, oldest first. */
  loaded(): Summary[] {
    return this.page(this.ids.value ?? []).flatMap((id) => this.summaries.value.get(id) ?? []);
  }

  /** Returns the messages to show: those in Trash or Junk only there, on request, or if there are no others. */
  shown(): Summary[] {
    const { accountId, mailboxId, emailId } = this.place;
    const isKept = (id: string) => id === mailboxId || !isDiscarded(accountId, id);
    const all = this.loaded();
    const kept = all.filter(({ id, mailboxIds }) => id === emailId || Object.keys(mailboxIds).some(isKept));
    return this.showsDiscarded.value || kept.length === 0 ? all : kept;
  }

  /** Loads the conversation, or what has changed. If a load is running, another follows it. */
  refresh(): Promise<void> {
    this.isStale = true;
    this.running ??= this.loadUntilFresh();
    return this.running;
  }

  showEarlier(): Promise<void> {
    this.count += PAGE_MESSAGES;
    return this.refresh();
  }

  /** Opens or collapses messages. */
  setOpen(ids: string[], isOpen: boolean): void {
    const others = [...this.open.value].filter((id) => !ids.includes(id));
    this.open.value = new Set(isOpen ? [...others, ...ids] : others);
    if (!isOpen || ids.length === 0) return;
    // A reply most likely quotes the message before it.
    const wanted = withPrevious(ids, this.ids.value ?? []);
    void this.loadContents(wanted.filter((id) => !this.contents.value.has(id)));
  }

  /** Loads the contents of messages. With `isWhole`, their texts are cut only at the server's limit. */
  async loadContents(wanted: string[], isWhole = false): Promise<void> {
    const missing = wanted.filter((id) => !this.loading.has(id));
    this.errors.value = new Map([...this.errors.value].filter(([id]) => !missing.includes(id)));
    let last = Promise.resolve();
    while (missing.length > 0) {
      const ids = missing.splice(-OPEN_MESSAGES);
      last = last.then(() => this.fetchContents(ids, isWhole));
      for (const id of ids) this.loading.set(id, last);
    }
    await Promise.all(wanted.flatMap((id) => this.loading.get(id) ?? []));
  }

  private async fetchContents(ids: string[], isWhole: boolean): Promise<void> {
    try {
      const given = { accountId: this.place.accountId, ids, ...contentArguments(isWhole) };
      this.addContents((await call("Email/get", given, this.options)).list);
    } catch (error) {
      if (!isAbort(error)) this.errors.value = new Map([...this.errors.value, ...ids.map((id) => [id, error] as const)]);
    }
    for (const id of ids) this.loading.delete(id);
  }

  /** The server leaves out the `headers` of a damaged message. */
  private addContents(list: (Omit<Content, "headers"> & Partial<Content> & { id: string })[]): void {
    const added = list.map((one) => [one.id, { ...one, headers: one.headers ?? [] }] as const);
    this.contents.value = new Map<string, Content>([...this.contents.value, ...added]);
  }

  private page(ids: string[]): string[] {
    return ids.filter((id, at) => at === 0 || at >= ids.length - this.count || id === this.place.emailId);
  }

  private async loadUntilFresh(): Promise<void> {
    try {
      while (this.isStale) {
        this.isStale = false;
        await this.load();
      }
      this.error.value = undefined;
    } catch (error) {
      if (!isAbort(error)) this.error.value = error;
    }
    this.running = undefined;
  }

  /** Needs one request, unless the conversation is long and not as it was known. */
  private async load(): Promise<void> {
    const { accountId, threadId, emailId, single, known } = this.place;
    const only = single && emailId !== undefined ? [emailId] : undefined;
    const expected = this.ids.value ?? known?.emailIds ?? [];
    const request = new Batch();
    const thread = request.add("Thread/get", { accountId, ids: only ? [] : [threadId] });
    const wanted = only ?? (expected.length > this.count ? this.page(expected) : thread.ref("/list/*/emailIds"));
    const summaries = request.add("Email/get", { accountId, ids: wanted, properties: SUMMARY });
    const likely = [...expected.slice(-1), ...(known?.unreadIds.slice(-OPEN_MESSAGES) ?? []), emailId ?? []].flat();
    const positions = Array.from({ length: only || known ? 0 : GUESSED_MESSAGES }, (_, at) => String(at));
    const unknown = (only ?? withPrevious(likely, expected)).filter((id) => !this.contents.value.has(id));
    const guesses = [unknown, ...positions.map((at) => thread.ref(`/list/*/emailIds/${at}`))];
    const contents = (this.isLoaded ? [] : guesses).map((ids) =>
      request.add("Email/get", { accountId, ids, ...contentArguments() }),
    );
    await request.send(this.options);

    const ids = only ?? thread.result.list[0]?.emailIds ?? [];
    const first = summaries.error?.type === "requestTooLarge" ? undefined : summaries.result;
    const found = new Map(first?.list.map((one) => [one.id, one]));
    const missing = this.page(ids).filter((id) => !found.has(id) && !first?.notFound.includes(id));
    const rest = missing.length > 0 ? await getAll("Email/get", { accountId, ids: missing, properties: SUMMARY }, this.options) : undefined;
    for (const one of rest?.list ?? []) found.set(one.id, one);
    this.state = (first ?? rest)?.state;
    together(() => {
      const isFirst = !this.isLoaded;
      const before = new Set(this.ids.value);
      this.isLoaded = true;
      // After a restore, an id may name another message.
      this.contents.value = new Map([...this.contents.value].filter(([id, { blobId }]) => (found.get(id)?.blobId ?? blobId) === blobId));
      // A position beyond the end of the conversation fails.
      this.addContents(contents.flatMap((one) => (one.error ? [] : one.result.list)));
      this.summaries.value = found;
      this.ids.value = only && found.size === 0 ? [] : ids;
      this.setOpen(this.opening().filter((id) => !before.has(id)), true);
      // Expanding, and the browser's own command for printing, then need not wait.
      for (const wanted of [[...this.open.value], isFirst ? this.ahead() : []]) {
        void this.loadContents(wanted.filter((id) => found.has(id) && !this.contents.value.has(id)));
      }
    });
  }

  /** Returns the collapsed messages that are worth loading before the user asks for them. */
  private ahead(): string[] {
    const near = this.shown().filter(({ keywords }) => !keywords.$draft).slice(-NEAR_MESSAGES);
    const ids: string[] = [];
    let left = AHEAD_OCTETS;
    for (const { id, size } of near.reverse()) {
      if (size > left || this.contents.value.has(id) || this.loading.has(id)) continue;
      left -= size;
      ids.unshift(id);
    }
    return ids;
  }

  /** Returns the messages that open by themselves: those that are unread, asked for, or last. */
  private opening(): string[] {
    const messages = this.shown().filter(({ keywords }) => !keywords.$draft);
    const unread = messages.filter(isUnread).slice(-OPEN_MESSAGES);
    const asked = messages.filter(({ id }) => id === this.place.emailId);
    return [...new Set([...unread, ...asked, ...messages.slice(-1)].map(({ id }) => id))];
  }
}

/** Returns these ids, and that of the message before each. */
function withPrevious(ids: string[], all: string[]): string[] {
  return [...new Set(ids.flatMap((id) => [all[all.indexOf(id) - 1] ?? id, id]))];
}

function setOf(flags: Readonly<Record<string, boolean>>): Record<string, true> {
  return Object.fromEntries(Object.keys(flags).map((key) => [key, true]));
}
