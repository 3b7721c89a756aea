// The client's copy of one account's mailboxes and messages. It holds what the server has said, and lays the edits
// over it that the server has not confirmed yet.

import { computed, signal } from "@preact/signals";
import { Batch, type Mailbox, call, getAll, start } from "../core";
import { type Edit, type Message, ROW_PROPERTIES, STATE_PROPERTIES, destroyed, edited, foldersOf, isUnread } from "./message";

/** Maximum changes that are read one by one. After more, the store starts again with the rows on the screen. */
const MAX_CHANGES = 500;
/** Number of messages above which the store starts again at the next change. */
const MAX_MESSAGES = 50_000;

/** The list that shows the account. */
export interface Follower {
  shownIds(): string[];
  /** Brings the list up to date. It is called inside `exclusive`. */
  follow(): Promise<void>;
}

/** Returns a function that runs tasks one after the other. */
function queue(): <T>(task: () => Promise<T>) => Promise<T> {
  let last: Promise<unknown> = Promise.resolve();
  return (task) => {
    const result = last.then(task);
    last = result.catch(() => undefined);
    return result;
  };
}

/** Gives roles to the folders that have the usual names. The server does not tell the roles of a colleague's folders. */
function withUsualRoles(mailboxes: readonly Mailbox[]): Mailbox[] {
  const missing = new Set(["drafts", "sent", "archive", "junk", "trash"]);
  for (const { role } of mailboxes) missing.delete(role ?? "");
  return mailboxes.map((mailbox) => {
    const role = mailbox.name.toLowerCase();
    return mailbox.role === null && mailbox.parentId === null && missing.delete(role) ? { ...mailbox, role } : mailbox;
  });
}

export class MailStore {
  readonly accountId: string;
  /** Runs the reads that fill the store. In any other order, an older response could replace a newer one. */
  readonly exclusive = queue();
  /** Runs writes in the order in which the user has made them. */
  readonly write = queue();
  /** Why the mailboxes could not be read. */
  readonly error = signal<unknown>(undefined);
  /** Rises with each change of messages, threads or edits. */
  readonly version = signal(0);
  /** Rises each time that the server reports changed messages. */
  revision = 0;
  follower: Follower | undefined;
  emailState: string | undefined;
  private mailboxState: string | undefined;
  private readonly confirmed = signal<readonly Mailbox[] | undefined>(undefined);
  private readonly messages = new Map<string, Message>();
  private readonly threads = new Map<string, readonly string[]>();
  private readonly pending = new Set<ReadonlyMap<string, Edit>>();
  private nextSync: Promise<void> | undefined;

  constructor(accountId: string) {
    this.accountId = accountId;
  }

  readonly isLoaded = computed(() => this.confirmed.value !== undefined);
  readonly mailboxes = computed(() => {
    const all = this.confirmed.value ?? [];
    return this.accountId === start.accountId ? all : withUsualRoles(all);
  });
  readonly mailboxesById = computed(() => new Map(this.mailboxes.value.map((mailbox) => [mailbox.id, mailbox])));

  /** For each mailbox, what the unconfirmed edits add to its unread messages. */
  private readonly unreadChanges = computed(() => {
    const changes = new Map<string, number>();
    const count = (message: Message | undefined, step: number) => {
      if (message === undefined || !isUnread(message)) return;
      for (const id of foldersOf(message)) changes.set(id, (changes.get(id) ?? 0) + step);
    };
    this.track();
    for (const id of new Set([...this.pending].flatMap((edits) => [...edits.keys()]))) {
      count(this.messages.get(id), -1);
      count(this.message(id), 1);
    }
    return changes;
  });

  unreadIn(mailbox: Mailbox): number {
    return Math.max(0, mailbox.unreadEmails + (this.unreadChanges.value.get(mailbox.id) ?? 0));
  }

  /** Makes the calling component or computed signal follow the messages. */
  track(): number {
    return this.version.value;
  }

  changed(): void {
    this.version.value = this.version.peek() + 1;
  }

  message(id: string): Message | undefined {
    const message = this.messages.get(id);
    return message && this.withPending(message);
  }

  /** Returns the ids of a thread, oldest first. */
  thread(id: string): readonly string[] | undefined {
    return this.threads.get(id);
  }

  /** Returns those messages of a thread that are loaded. */
  members(threadId: string): Message[] {
    return (this.threads.get(threadId) ?? []).flatMap((id) => this.message(id) ?? []);
  }

  private withPending(message: Message): Message {
    let result = message;
    for (const edits of this.pending) {
      const edit = edits.get(message.id);
      if (edit) result = edited(result, edit);
    }
    return result;
  }

  /** Returns whether an edit that the server has not confirmed puts a message into a folder. */
  isEntering(id: string, mailboxId: string | undefined): boolean {
    return mailboxId !== undefined && [...this.pending].some((edits) => edits.get(id)?.mailboxIds?.[mailboxId] === true);
  }

  /** Shows edits before the server has them. Returns the function that ends this. */
  assume(edits: ReadonlyMap<string, Edit>): () => void {
    this.pending.add(edits);
    this.changed();
    return () => {
      if (this.pending.delete(edits)) this.changed();
    };
  }

  /** Returns the messages with these ids, and asks the server for those that are not loaded, or for all if `isFresh`. */
  async read(ids: readonly string[], isFresh = false): Promise<Message[]> {
    const known = new Map(isFresh ? [] : ids.map((id) => [id, this.message(id)]));
    const missing = ids.filter((id) => known.get(id) === undefined);
    if (missing.length > 0) {
      const { list } = await getAll("Email/get", { accountId: this.accountId, ids: missing, properties: STATE_PROPERTIES });
      for (const message of list) known.set(message.id, this.withPending(message));
    }
    return ids.flatMap((id) => known.get(id) ?? []);
  }

  /** Returns the messages of each thread, oldest first. */
  async readThreads(threadIds: readonly string[]): Promise<Message[][]> {
    const threads = threadIds.flatMap((id) => {
      const emailIds = this.threads.get(id);
      return emailIds ? [emailIds] : [];
    });
    const ids = threadIds.filter((id) => !this.threads.has(id));
    if (ids.length > 0) {
      const { list } = await getAll("Thread/get", { accountId: this.accountId, ids });
      for (const thread of list) threads.push(thread.emailIds);
    }
    const messages = new Map((await this.read(threads.flat())).map((message) => [message.id, message]));
    return threads.map((emailIds) => emailIds.flatMap((id) => messages.get(id) ?? []));
  }

  putMessages({ list, notFound }: { list: readonly Message[]; notFound: readonly string[] }): void {
    for (const message of list) this.messages.set(message.id, { ...this.messages.get(message.id), ...message });
    for (const id of notFound) this.messages.set(id, destroyed(id, this.messages.get(id)));
  }

  putThreads({ list, notFound }: { list: readonly { id: string; emailIds: string[] }[]; notFound: readonly string[] }): void {
    for (const thread of list) this.threads.set(thread.id, thread.emailIds);
    for (const id of notFound) this.threads.set(id, []);
  }

  putMailboxes({ list, state }: { list: readonly Mailbox[]; state: string }): void {
    this.mailboxState = state;
    this.confirmed.value = list;
  }

  /** Follows a push, unless the store has that state by the time that it is free. */
  async pushed(type: string, state: string): Promise<void> {
    const known = await this.exclusive(() => Promise.resolve(type === "Mailbox" ? this.mailboxState : this.emailState));
    if (known !== undefined && known !== state) await this.sync();
  }

  /** Reads what has changed. Resolves after a request that began after this call, and never rejects. */
  sync(): Promise<void> {
    this.nextSync ??= this.exclusive(async () => {
      this.nextSync = undefined;
      try {
        await this.readChanges();
        this.error.value = undefined;
      } catch (error) {
        this.error.value = error;
      }
      await this.follower?.follow();
    });
    return this.nextSync;
  }

  private async readChanges(): Promise<void> {
    const batch = new Batch();
    const takeMailboxes = this.addMailboxChanges(batch);
    const takeMessages = this.emailState === undefined ? undefined : this.addMessageChanges(batch, this.emailState);
    await batch.send();
    const hasMailboxes = takeMailboxes();
    const hasMessages = takeMessages?.() ?? true;
    if (!hasMailboxes) this.putMailboxes(await call("Mailbox/get", { accountId: this.accountId, ids: null }));
    if (!hasMessages) await this.restart();
  }

  /** Returns a function that takes the responses, and says whether they had all changes. */
  private addMailboxChanges(batch: Batch): () => boolean {
    const { accountId, mailboxState } = this;
    if (mailboxState === undefined) {
      const all = batch.add("Mailbox/get", { accountId, ids: null });
      return () => {
        this.putMailboxes(all.result);
        return true;
      };
    }
    const changes = batch.add("Mailbox/changes", { accountId, sinceState: mailboxState, maxChanges: MAX_CHANGES });
    const gets = ["/created", "/updated"].map((path) => batch.add("Mailbox/get", { accountId, ids: changes.ref(path) }));
    return () => {
      if (gets.some((get) => get.error) || changes.result.hasMoreChanges) return false;
      if (changes.result.newState === mailboxState) return true;
      const byId = new Map(this.confirmed.peek()?.map((mailbox) => [mailbox.id, mailbox]));
      for (const id of changes.result.destroyed) byId.delete(id);
      for (const mailbox of gets.flatMap((get) => get.result.list)) byId.set(mailbox.id, mailbox);
      this.putMailboxes({ list: [...byId.values()], state: changes.result.newState });
      return true;
    };
  }

  /** Returns a function that takes the responses, and says whether they had all changes. */
  private addMessageChanges(batch: Batch, sinceState: string): () => boolean {
    const { accountId } = this;
    const changes = batch.add("Email/changes", { accountId, sinceState, maxChanges: MAX_CHANGES });
    const updated = batch.add("Email/get", { accountId, ids: changes.ref("/updated"), properties: STATE_PROPERTIES });
    const created = batch.add("Email/get", { accountId, ids: changes.ref("/created"), properties: STATE_PROPERTIES });
    const threads = batch.add("Thread/get", { accountId, ids: created.ref("/list/*/threadId") });
    return () => {
      if (updated.error ?? threads.error) return false;
      if (changes.result.hasMoreChanges || this.messages.size > MAX_MESSAGES) return false;
      if (changes.result.newState === sinceState) return true;
      this.putMessages({ list: [], notFound: changes.result.destroyed });
      this.putMessages(updated.result);
      this.putMessages(created.result);
      this.putThreads(threads.result);
      this.advance(changes.result.newState);
      return true;
    };
  }

  /** Replaces all messages by those on the screen, so that no row is blank in between. */
  private async restart(): Promise<void> {
    const { accountId } = this;
    const batch = new Batch();
    const shown = batch.add("Email/get", { accountId, ids: this.follower?.shownIds() ?? [], properties: ROW_PROPERTIES });
    const threads = batch.add("Thread/get", { accountId, ids: shown.ref("/list/*/threadId") });
    await batch.send();
    const freshThreads = threads.result;
    this.messages.clear();
    this.threads.clear();
    this.putMessages(shown.result);
    this.putThreads(freshThreads);
    this.advance(shown.result.state);
  }

  private advance(emailState: string): void {
    this.emailState = emailState;
    this.revision += 1;
    this.changed();
  }
}

const stores = new Map<string, MailStore>();

export function storeOf(accountId: string): MailStore {
  const store = stores.get(accountId) ?? new MailStore(accountId);
  stores.set(accountId, store);
  return store;
}
