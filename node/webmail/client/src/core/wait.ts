// Waiting that can be aborted or cut short.

/** The longest backoff. A node that has replaced a failed one is noticed within this time. */
const MAX_BACKOFF_MS = 8000;

/** Returns the time before the retry that follows `failures` failures. Jitter spreads the clients of a failed node. */
export function backoffMs(failures: number): number {
  return Math.min(250 * 2 ** (failures - 1), MAX_BACKOFF_MS) * (0.75 + Math.random() / 4);
}

const sleepers = new Set<() => void>();

/** Ends all backoffs, because there is reason to think that a retry will succeed. */
export function retryNow(): void {
  for (const wake of [...sleepers]) wake();
}

/** Resolves after `ms` or at `retryNow`. Rejects when `signal` aborts. */
export async function backOff(ms: number, signal?: AbortSignal): Promise<void> {
  signal?.throwIfAborted();
  await new Promise<void>((resolve) => {
    const wake = () => {
      clearTimeout(timer);
      sleepers.delete(wake);
      signal?.removeEventListener("abort", wake);
      resolve();
    };
    const timer = setTimeout(wake, ms);
    sleepers.add(wake);
    signal?.addEventListener("abort", wake);
  });
  signal?.throwIfAborted();
}

/** Waits for `work`, but no longer than `ms`, and ignores its failure. */
export async function atMost(ms: number, work: Promise<unknown>): Promise<void> {
  await Promise.race([work.catch(() => undefined), new Promise((resolve) => setTimeout(resolve, ms))]);
}
