// Shows what a function loads, and until then that it is loading or why it has failed.

import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import { isAbort } from "../core";
import { Failure, Spinner } from "../ui";

interface Props<T> {
  /** Only the first function counts. Another needs another `key`. */
  load: (signal: AbortSignal) => Promise<T>;
  children: (value: T) => ComponentChildren;
}

export function Loaded<T>({ load, children }: Props<T>) {
  const [attempt, setAttempt] = useState({ load });
  const [outcome, setOutcome] = useState<{ value: T } | { error: unknown }>();
  useEffect(() => {
    const stop = new AbortController();
    setOutcome(undefined);
    attempt.load(stop.signal).then(
      (value) => setOutcome({ value }),
      (error: unknown) => isAbort(error) || setOutcome({ error }),
    );
    return () => stop.abort();
  }, [attempt]);
  if (!outcome) return <Spinner />;
  if ("error" in outcome) return <Failure error={outcome.error} onRetry={() => setAttempt({ load })} />;
  return <>{children(outcome.value)}</>;
}
