// A draft that is being written. Each change goes to the local copy at once, and to the server after a pause.

import { computed, signal } from "@preact/signals";
import { parseRecipients } from "../contacts/recipients";
import { start, t } from "../core";
import { type Content, type Part, RECIPIENT_ROLES, type RecipientRole, distinct, partsOctets, usedParts } from "./content";
import { findFate } from "./fate";
import { Files, isUploaded } from "./files";
import { removeCopy, writeCopy } from "./local";
import type { Missing } from "./missing";
import { restMs, saveTime } from "./pace";
import { problemText } from "./problems";
import { type DraftEvent, type State, isActive, isSending, needsSaving, next } from "./state";
import { isTemporary } from "./submission";
import { type History, MissingFiles, createVersion, destroyReplaced, findInFamily, newHistory } from "./versions";

export type View = "docked" | "large" | "minimised";

/** What the user has been warned of. It does not stop the next Send. */
export type Warning = "noSubject" | "noAttachment" | "sentElsewhere" | "lostData";

/** The body, as its window shows it. */
export interface ShownText {
  /** Resolves when no input method is composing. A new value of a plain text, or a new field, would end that. */
  composed(): Promise<void>;
  /** Adds to the end, and returns the whole body. */
  append(text: string): string;
  /** Returns a formatted body as plain text. */
  aroundCursor?(): { before: string; after: string };
}

const LONGEST_RETRY_MS = 30_000;

export class Draft {
  readonly content;
  readonly files;
  /** Changes only by `step`. */
  readonly state = signal<State>({ phase: "writing", saved: "untouched", source: "complete" });
  readonly isShown = computed(() => this.state.value.phase === "writing");
  /** Whether the server lacks a change. */
  readonly isChanged = computed(() => this.state.value.saved === "behind");
  readonly isSending = computed(() => isSending(this.state.value));
  readonly view = signal<View>("docked");
  /** Is replaced each time that the window is to take the focus. */
  readonly showing = signal<{ focus: "field" | "window" }>({ focus: "field" });
  /** The local copy. A message that the user has not written needs none. */
  readonly copy = signal<"kept" | "refused" | "unwanted">("kept");
  /** How long the last change waits for a large version before it. */
  readonly restingMs = signal(0);
  /** Why the last saving has failed. */
  readonly saveFailure = signal<{ text: string; isTemporary: boolean } | null>(null);
  /** Why it was not sent. */
  readonly sendProblem = signal<string | null>(null);
  /** Why `missing` could not be loaded. */
  readonly loadProblem = signal("");
  /** Counts the changes of the body that do not come from the editor. */
  readonly revision = signal(0);
  /** Every Email that this draft has been. */
  readonly emailIds = new Set<string>();
  readonly warnings = new Set<Warning>();
  /** Resolves when the draft is no longer loading. */
  loading = Promise.resolve();
  text: ShownText | undefined;
  /** Where the user goes on typing after the loading has made the body plain. */
  cursor: number | undefined;
  /** Is called after each attempt to save, after a check that has found nothing to save, and after a failed loading. */
  onSaved: (() => void) | undefined;
  /** The latest Email if that may have been sent. Only a change by the user replaces it. */
  unconfirmed: string | undefined;

  /** Text in the recipients' fields that is no recipient yet. */
  private readonly typed = { to: "", cc: "", bcc: "" };
  private changes = 0;
  private checks = 0;
  private firstChangeTime: number | undefined;
  /** Until this time, the draft does not save itself. */
  private restEnd = 0;
  private failures = 0;
  private sendings = 0;
  private timer: ReturnType<typeof setTimeout> | undefined;
  private queue: Promise<unknown> = Promise.resolve();

  constructor(
    content: Content,
    readonly history: History,
    public missing?: Missing,
  ) {
    this.content = signal(content);
    this.files = new Files(history.key, (key, blobId) => {
      this.setBlobs(new Map([[key, blobId]]));
      this.touch();
    });
    if (missing) this.state.value = { ...this.state.peek(), source: "loading" };
    if (history.emailId) this.emailIds.add(history.emailId);
    if (history.emailId) this.step("found");
  }

  /** Moves to the next state, and does what entering it requires. */
  step(event: DraftEvent): void {
    const before = this.state.peek();
    const after = next(before, event);
    this.state.value = after;
    if (before.phase === "writing" && after.phase !== "writing") this.finishTyping();
    if (!isActive(after)) clearTimeout(this.timer);
    // Its Email may be in Trash, or be the version that was to be sent.
    else if (!isActive(before)) this.fallBehind();
    if (before.source === after.source) return;
    if (after.source === "failed") this.onSaved?.();
    if (after.source !== "complete") return;
    this.missing = undefined;
    if (after.saved !== "behind") return void this.check();
    this.touch();
    if (after.phase === "closing") void this.save();
  }

  /** Enters the phase `preparing`. Returns a test that fails once this sending has ended, also if another has begun. */
  beginSending(): () => boolean {
    const sending = ++this.sendings;
    this.sendProblem.value = null;
    this.fallBehind();
    this.step("send");
    return () => sending === this.sendings && this.isSending.peek();
  }

  /** Makes this the successor of a draft on the server. */
  adopt(email: { id: string; messageId: string[] | null }): void {
    const { family, emailId, submitted } = newHistory(email);
    Object.assign(this.history, { family, emailId, submitted });
    this.emailIds.add(email.id);
    this.step("found");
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

  /** Makes a recipient of what was typed into a recipients' field. */
  private finishTyping(): void {
    this.amend(this.snapshot());
    for (const role of RECIPIENT_ROLES) this.typed[role] = "";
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
    if (!isActive(this.state.peek())) return;
    this.unconfirmed = undefined;
    this.fallBehind();
  }

  /** Writes the local copy, and plans the next version. */
  private fallBehind(): void {
    this.changes += 1;
    this.step("change");
    this.keep();
    this.files.uploadMissing(usedParts(this.content.peek()));
    const now = Date.now();
    this.firstChangeTime ??= now;
    this.restingMs.value = this.isResting ? this.restEnd - now : 0;
    this.saveIn(saveTime(now, this.firstChangeTime, this.isResting ? this.restEnd : 0) - now);
  }

  /** Whether changes stay in the local copy for now, because the last version was large. */
  get isResting(): boolean {
    return Date.now() < this.restEnd && this.copy.peek() === "kept";
  }

  /** Writes the local copy. */
  keep(): void {
    if (this.copy.peek() === "unwanted" || this.state.peek().phase === "finished") return;
    const content = this.snapshot();
    const copy = { content, history: this.history, isSending: this.isSending.peek(), missing: this.missing };
    void writeCopy(copy).then((isStored) => (this.copy.value = isStored ? "kept" : "refused"));
    this.files.keep(content.parts);
  }

  async dropCopy(): Promise<void> {
    this.files.forgetStored();
    await removeCopy(this.history.key);
  }

  /** Runs a task after the earlier ones, so that one request at a time changes the draft's Emails. */
  enqueue<T>(task: () => Promise<T>): Promise<T> {
    const result = this.queue.then(task);
    this.queue = result.catch(() => undefined);
    return result;
  }

  private saveIn(delayMs: number): void {
    clearTimeout(this.timer);
    if (isActive(this.state.peek())) this.timer = setTimeout(() => void this.save(), delayMs);
  }

  /** Saves the changes. After a failure it tries again later. Never rejects. */
  save(): Promise<void> {
    clearTimeout(this.timer);
    return this.enqueue(async () => {
      if (!needsSaving(this.state.peek())) return;
      this.firstChangeTime = undefined;
      try {
        const changes = this.changes;
        const isWhole = await this.store(false);
        this.failures = 0;
        this.saveFailure.value = null;
        if (isWhole && changes === this.changes && isActive(this.state.peek())) {
          this.step("stored");
          await this.dropCopy();
        }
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
    if (!isActive(this.state.peek()) || this.isChanged.peek() || history.emailId === null) return;
    const check = ++this.checks;
    // After a failure, the next push checks again.
    const fate = await findFate(history, history.emailId).catch(() => undefined);
    if (!fate || check !== this.checks || changes !== this.changes || !isActive(this.state.peek())) return;
    if (fate.is === "lost" && this.state.peek().saved !== "ended") {
      history.emailId = null;
      this.touch();
      return this.save();
    }
    if (fate.is === "kept") history.seen = fate.seen;
    this.step(fate.is === "kept" ? "found" : "endedElsewhere");
    this.onSaved?.();
  }

  /** Saves the version that is sent, with all parts. Call it within `enqueue`. */
  async saveFinal(): Promise<void> {
    const parts = () => usedParts(this.content.peek());
    // The second round has the files that the first has found to be missing.
    for (let round = 0; round < 2; round += 1) {
      this.files.uploadMissing(parts());
      await this.files.settled();
      if (parts().every(isUploaded) && (await this.store(true))) return;
    }
    throw new Error(t("An attachment could not be uploaded. Try it again, or remove it."));
  }

  /** Replaces the draft's Email. Returns whether the new one has all parts. */
  private async store(isFinal: boolean, mayRepair = true): Promise<boolean> {
    if (this.unconfirmed === this.history.emailId) return true;
    const content = this.snapshot();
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
