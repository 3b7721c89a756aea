// A draft that is being written. Each change goes to the local copy at once, and to the server after a pause.

import { signal } from "@preact/signals";
import { parseRecipients } from "../contacts";
import { start, t } from "../core";
import { type Content, type Part, RECIPIENT_ROLES, type RecipientRole, distinct, partsOctets, usedParts } from "./content";
import { findFate } from "./fate";
import { Files, isUploaded } from "./files";
import { removeCopy, writeCopy } from "./local";
import { restMs, saveTime } from "./pace";
import { problemText } from "./problems";
import { isTemporary } from "./submission";
import { type History, MissingFiles, createVersion, destroyReplaced, findInFamily } from "./versions";

/** A hidden draft was closed or discarded, and the server has not confirmed that yet. */
export type View = "docked" | "large" | "minimised" | "hidden";

const LONGEST_RETRY_MS = 30_000;
const LONG_WAIT_MS = 10_000;

export class Draft {
  readonly content;
  readonly files;
  readonly view = signal<View>("docked");
  /** Counts how often the window was asked for. It takes the focus each time. */
  readonly showings = signal(0);
  /** Whether the server lacks a change. */
  readonly isChanged = signal(false);
  /** Whether the saved version was sent, replaced or deleted elsewhere. Only a change saves the draft again. */
  readonly hasEnded = signal(false);
  /** Why the last saving has failed. */
  readonly saveFailure = signal<{ text: string; isTemporary: boolean } | null>(null);
  /** Whether the server gets the last change much later than usual. */
  readonly waitsLong = signal(false);
  /** Whether the browser has refused the local copy. */
  readonly lacksCopy = signal(false);
  /** Why it was not sent. */
  readonly sendProblem = signal<string | null>(null);
  readonly isSending = signal(false);
  /** Counts the changes of the body that do not come from the editor. */
  readonly revision = signal(0);
  /** Every Email that this draft has been. */
  readonly emailIds = new Set<string>();
  /** Is called after each attempt to save, and after a check that has found nothing to save. */
  onSaved: (() => void) | undefined;
  /** False for a message that the user has not written. */
  needsCopy = true;
  /** Whether the user has been told that the message is already sent. */
  isWarned = false;
  /** Whether the user has chosen to send it without the attachment that it mentions. */
  needsNoAttachment = false;
  /** The content, as JSON, of the latest Email if that may have been sent. It is not replaced by an equal one. */
  unconfirmed: string | undefined;

  /** Text in the recipients' fields that is no recipient yet. */
  private readonly typed = { to: "", cc: "", bcc: "" };
  private changes = 0;
  private checks = 0;
  private firstChangeTime: number | undefined;
  /** Until this time, the draft does not save itself. */
  private restEnd = 0;
  private failures = 0;
  private isStopped = false;
  private timer: ReturnType<typeof setTimeout> | undefined;
  private queue: Promise<unknown> = Promise.resolve();

  constructor(
    content: Content,
    readonly history: History,
  ) {
    this.content = signal(content);
    this.files = new Files(history.key, (key, blobId) => {
      this.setBlobs(new Map([[key, blobId]]));
      this.touch();
    });
    if (history.emailId) this.emailIds.add(history.emailId);
  }

  /** Returns the content with the recipients that are still being typed. */
  snapshot(): Content {
    const content = { ...this.content.peek() };
    for (const role of RECIPIENT_ROLES) content[role] = distinct([...content[role], ...parseRecipients(this.typed[role])]);
    return content;
  }

  /** Changes the content without making the draft worth saving. */
  amend(changes: Partial<Content>): void {
    this.content.value = { ...this.content.peek(), ...changes };
  }

  change(changes: Partial<Content>): void {
    this.amend(changes);
    this.touch();
  }

  /** Like `change`, and makes the editor show the new body. */
  rewrite(changes: Partial<Content>): void {
    this.change(changes);
    this.revision.value += 1;
  }

  type(role: RecipientRole, text: string): void {
    if (this.typed[role] === text) return;
    this.typed[role] = text;
    this.touch();
  }

  /** Removes the window. What was typed into a recipients' field becomes a recipient. */
  hide(): void {
    this.amend(this.snapshot());
    for (const role of RECIPIENT_ROLES) this.typed[role] = "";
    this.view.value = "hidden";
  }

  /** Adds parts. They are uploaded at the next change. */
  addParts(parts: Part[]): void {
    this.amend({ parts: [...this.content.peek().parts, ...parts] });
  }

  removePart(key: string): void {
    this.files.cancel(key);
    this.change({ parts: this.content.peek().parts.filter((part) => part.key !== key) });
  }

  /** Notes a change. */
  touch(): void {
    if (this.isStopped) return;
    this.changes += 1;
    this.isChanged.value = true;
    this.keep();
    this.files.uploadMissing(usedParts(this.content.peek()));
    const now = Date.now();
    this.firstChangeTime ??= now;
    this.waitsLong.value = this.isResting && this.restEnd - now > LONG_WAIT_MS;
    this.saveIn(saveTime(now, this.firstChangeTime, this.isResting ? this.restEnd : 0) - now);
  }

  /** Whether changes stay in the local copy for now, because the last version was large. */
  get isResting(): boolean {
    return Date.now() < this.restEnd && !this.lacksCopy.peek();
  }

  /** Writes the local copy. */
  keep(): void {
    if (!this.needsCopy) return;
    const content = this.snapshot();
    void writeCopy({ content, history: this.history, isSending: this.isSending.peek() }).then((isStored) => (this.lacksCopy.value = !isStored));
    this.files.keep(content.parts);
  }

  async dropCopy(): Promise<void> {
    this.isChanged.value = false;
    this.files.forgetStored();
    await removeCopy(this.history.key);
  }

  /** Ends the saving by itself, while the draft is sent or after it is discarded. */
  stop(): void {
    this.isStopped = true;
    clearTimeout(this.timer);
  }

  /** Whether the user has discarded it, and the server has not confirmed that yet. */
  get isDiscarded(): boolean {
    return this.isStopped && this.view.peek() === "hidden";
  }

  resume(): void {
    if (!this.isStopped) return;
    this.isStopped = false;
    this.touch();
  }

  /** Runs a task after the earlier ones, so that one request at a time changes the draft's Emails. */
  enqueue<T>(task: () => Promise<T>): Promise<T> {
    const result = this.queue.then(task);
    this.queue = result.catch(() => undefined);
    return result;
  }

  private saveIn(delayMs: number): void {
    clearTimeout(this.timer);
    if (!this.isStopped) this.timer = setTimeout(() => void this.save(), delayMs);
  }

  /** Saves the changes. After a failure it tries again later. Never rejects. */
  save(): Promise<void> {
    clearTimeout(this.timer);
    return this.enqueue(async () => {
      if (this.isStopped || !this.isChanged.peek()) return;
      this.firstChangeTime = undefined;
      try {
        const changes = this.changes;
        const isWhole = await this.store(false);
        this.failures = 0;
        this.saveFailure.value = null;
        if (isWhole && changes === this.changes && !this.isStopped) await this.dropCopy();
      } catch (error) {
        this.failures += 1;
        this.saveFailure.value = { text: problemText(error), isTemporary: isTemporary(error) };
        // The server writes a version before it finds the mailbox full, so a refusal does not end the rest.
        if (isTemporary(error)) this.restEnd = 0;
        this.saveIn(Math.max(this.restEnd - Date.now(), Math.min(LONGEST_RETRY_MS, 500 * 2 ** this.failures)));
      }
      this.onSaved?.();
    });
  }

  /** Checks that the server still has the saved version, and saves it again if the server has lost it. Never rejects. */
  async check(): Promise<void> {
    const { changes, history } = this;
    if (this.isStopped || this.isChanged.peek() || history.emailId === null) return;
    const check = ++this.checks;
    // After a failure, the next push checks again.
    const fate = await findFate(history, history.emailId).catch(() => undefined);
    if (!fate || check !== this.checks || changes !== this.changes || this.isStopped) return;
    if (fate.is === "lost" && !this.hasEnded.peek()) {
      history.emailId = null;
      this.unconfirmed = undefined;
      this.touch();
      return this.save();
    }
    if (fate.is === "kept") history.seen = fate.seen;
    this.hasEnded.value = fate.is !== "kept";
    this.onSaved?.();
  }

  /** Saves the version that is sent, with all parts. Call it within `enqueue`. */
  async saveFinal(): Promise<void> {
    const parts = () => usedParts(this.content.peek());
    const count = parts().length;
    // The second round has the files that the first has found to be missing.
    for (let round = 0; round < 2; round += 1) {
      this.files.uploadMissing(parts());
      await this.files.settled();
      if (parts().length < count) throw new Error(t("An attachment was removed."));
      if (parts().every(isUploaded) && (await this.store(true))) return;
    }
    throw new Error(t("An attachment could not be uploaded. Try it again, or remove it."));
  }

  /** Replaces the draft's Email. Returns whether the new one has all parts. */
  private async store(isFinal: boolean, mayRepair = true): Promise<boolean> {
    const content = this.snapshot();
    if (this.unconfirmed !== undefined && this.unconfirmed === JSON.stringify(content)) return true;
    this.unconfirmed = undefined;
    const parts = usedParts(content);
    const uploaded = parts.filter(isUploaded);
    this.restEnd = Date.now() + restMs(content.body.length + partsOctets({ ...content, parts: uploaded }));
    this.history.version += 1;
    this.keep();
    try {
      this.setBlobs(await createVersion(this.history, content, { parts: uploaded, isFinal }));
    } catch (error) {
      if (!(error instanceof MissingFiles && mayRepair)) throw error;
      await this.repair(parts.filter((part) => error.blobIds.includes(part.blob?.blobId ?? "")));
      return this.store(isFinal, false);
    }
    if (this.history.emailId) this.emailIds.add(this.history.emailId);
    this.hasEnded.value = false;
    // The local copy must name the new blobs before the old ones end.
    this.keep();
    await destroyReplaced(this.history);
    return parts.every(isUploaded);
  }

  /** Finds or uploads again the files that the server no longer has under their blob ids. */
  private async repair(missing: Part[]): Promise<void> {
    for (const part of missing) {
      const blobId = (await this.files.local(part)) ? undefined : await findInFamily(this.history, part);
      this.setBlobs(new Map([[part.key, blobId ?? null]]));
    }
    this.files.uploadMissing(usedParts(this.content.peek()));
  }

  private setBlobs(blobIds: ReadonlyMap<string, string | null>): void {
    const parts = this.content.peek().parts.map((part) => {
      const blobId = blobIds.get(part.key);
      return blobId === undefined ? part : { ...part, blob: blobId ? { accountId: start.accountId, blobId } : null };
    });
    this.amend({ parts });
  }
}
