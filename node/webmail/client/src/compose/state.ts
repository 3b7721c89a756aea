// The states of a draft, and the events that lead from one to another. An event without an entry changes nothing.

export type Phase =
  /** The only phase in which the draft has a window. */
  | "writing"
  /** It was closed, and the server has not confirmed that it has the draft. */
  | "closing"
  /** Send was pressed. No request that sends it has left yet. */
  | "preparing"
  | "submitting"
  /** Undo was pressed during the submission. */
  | "recalling"
  | "discarding"
  | "finished";

/** What the server has of a draft. */
export type Saved =
  /** Nothing, and the user has changed nothing. */
  | "untouched"
  | "behind"
  | "current"
  /** The saved version was sent, replaced or deleted elsewhere. Only a change saves the draft again. */
  | "ended";

/** Whether the draft has all that it begins with: the signature, and the text and files of another message. */
export type Source = "complete" | "loading" | "failed";

export interface State {
  phase: Phase;
  saved: Saved;
  source: Source;
}

export type DraftEvent =
  | "close" | "reopen" | "send" | "submit" | "recall" | "fail" | "discard" | "finish"
  | "change" | "stored" | "found" | "endedElsewhere"
  | "load" | "loaded" | "loadFailed";

type Table<Name extends string> = Record<Name, Partial<Record<DraftEvent, Name>>>;

const PHASES: Table<Phase> = {
  writing: { close: "closing", send: "preparing", discard: "discarding", finish: "finished" },
  closing: { reopen: "writing", finish: "finished" },
  preparing: { submit: "submitting", recall: "writing", fail: "writing", finish: "finished" },
  submitting: { recall: "recalling", fail: "writing", finish: "finished" },
  recalling: { fail: "writing", finish: "finished" },
  discarding: { reopen: "writing", finish: "finished" },
  // Undo brings back a discarded draft.
  finished: { reopen: "writing" },
};

const SAVED: Table<Saved> = {
  untouched: { change: "behind", found: "current" },
  behind: { stored: "current" },
  current: { change: "behind", endedElsewhere: "ended" },
  ended: { change: "behind", found: "current" },
};

const SOURCES: Table<Source> = {
  complete: {},
  loading: { loaded: "complete", loadFailed: "failed" },
  // The user may go on without what is missing.
  failed: { load: "loading", loaded: "complete" },
};

export function next({ phase, saved, source }: State, event: DraftEvent): State {
  return { phase: PHASES[phase][event] ?? phase, saved: SAVED[saved][event] ?? saved, source: SOURCES[source][event] ?? source };
}

/** Returns whether the draft takes changes and follows the server. */
export function isActive({ phase }: State): boolean {
  return phase === "writing" || phase === "closing";
}

export function isSending({ phase }: State): boolean {
  return phase === "preparing" || phase === "submitting" || phase === "recalling";
}

/** Returns whether a version is due. An incomplete one would replace the draft that is still being loaded. */
export function needsSaving(state: State): boolean {
  return isActive(state) && state.saved === "behind" && state.source === "complete";
}
