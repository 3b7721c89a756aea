// Runs the steps of an action, and tells the user of its progress, its result and how to undo it.

import { errorText, formatNumber, plural, t } from "../core";
import { toast, toastError } from "../ui";
import type { Step } from "./steps";

/** Messages that one step changes. Cancel takes effect between two steps. */
const STEP_MESSAGES = 500;

export interface Job {
  steps: readonly Step[];
  /** Returns the sentence for the success with so many messages. Without it, success is silent. */
  done?: ((count: number) => string) | undefined;
  /** The sentence for a failure. */
  failed: string;
  isFinal?: boolean;
}

interface Summary {
  count: number;
  undo: Step[];
  error: unknown;
  /** Whether the user has cancelled some steps. */
  isCut: boolean;
}

export function inBatches(ids: readonly string[]): string[][] {
  return Array.from({ length: Math.ceil(ids.length / STEP_MESSAGES) }, (_, at) => ids.slice(at * STEP_MESSAGES, (at + 1) * STEP_MESSAGES));
}

const sizeOf = (steps: readonly Step[]): number => steps.reduce((sum, { size }) => sum + size, 0);

/** Runs steps until one fails or `mayGoOn`, which gets the number of messages so far, returns false. */
async function runSteps(steps: readonly Step[], mayGoOn: (passed: number) => boolean): Promise<Summary> {
  const summary: Summary = { count: 0, undo: [], error: undefined, isCut: false };
  let passed = 0;
  for (const step of steps) {
    summary.isCut = !mayGoOn(passed);
    if (summary.isCut) break;
    const outcome = await step.run().catch((error: unknown) => ({ count: 0, undo: undefined, error }));
    passed += step.size;
    summary.count += outcome.count;
    if (outcome.undo && outcome.count > 0) summary.undo.push(outcome.undo);
    summary.error = outcome.error;
    if (summary.error !== undefined) break;
  }
  return summary;
}

async function runWithProgress(steps: readonly Step[]): Promise<Summary> {
  let isCancelled = false;
  const text = (passed: number) => t("{done} of {total} messages done…", { done: formatNumber(passed), total: formatNumber(sizeOf(steps)) });
  const options = { busy: true, durationMs: Infinity, action: { label: t("Cancel"), run: () => void (isCancelled = true) } };
  const progress = toast(text(0), options);
  const warn = (event: Event) => event.preventDefault();
  addEventListener("beforeunload", warn);
  const summary = await runSteps(steps, (passed) => {
    if (!isCancelled) progress.update(text(passed), options);
    return !isCancelled;
  });
  removeEventListener("beforeunload", warn);
  progress.close();
  return summary;
}

let lastUndo = Promise.resolve();
let waitingUndos = 0;

/**
 * Takes a job back. A single step's own undo begins at once. Any other waits for the job and for the undo before it,
 * which may change the same messages.
 */
function undo({ steps, done }: Pick<Job, "steps" | "done">, running: Promise<Summary>): void {
  const run = (back: readonly Step[], count: number) =>
    runJob({ steps: back, done: done && (() => t("Undone: {action}", { action: done(count) })), failed: t("This could not be undone."), isFinal: true });
  const prompt = steps.length === 1 && waitingUndos === 0 ? steps[0]?.undo : undefined;
  if (prompt) return void run([prompt], prompt.size);
  waitingUndos += 1;
  lastUndo = lastUndo.then(async () => {
    const { undo: back, count } = await running;
    await run(back, count);
    waitingUndos -= 1;
  });
}

/** Runs a job, and never rejects. A job of one step that can be undone reports its success before the server does. */
export async function runJob({ steps, done, failed, isFinal }: Job): Promise<void> {
  if (steps.length === 0) return;
  const running = steps.length > 1 ? runWithProgress(steps) : runSteps(steps, () => true);
  const offer = isFinal ? {} : { undo: () => undo({ steps, done }, running) };
  const early = done && steps.length === 1 && !isFinal ? toast(done(sizeOf(steps)), offer) : undefined;
  const { count, error, isCut } = await running;
  if (error === undefined && !isCut) {
    if (done && count === 0) {
      early?.close();
      toast(t("There was nothing to change."));
    } else if (done && !early) toast(done(count), offer);
    return;
  }
  early?.close();
  const part = plural(count, "Stopped after {count} message.", "Stopped after {count} messages.");
  if (error === undefined) toast(part, offer);
  else if (count === 0) toastError(error, failed);
  else toast(`${part} ${errorText(error)}`, { ...offer, tone: "bad" });
}
