// Short messages at the bottom of the window, and the undo of the last actions.

import { signal } from "@preact/signals";
import { X } from "lucide";
import { useEffect, useState } from "preact/hooks";
import { errorText, isAbort, t, useShortcuts } from "../core";
import { IconButton } from "./button";
import { classes } from "./icon";

export interface ToastOptions {
  undo?: () => unknown;
  action?: { label: string; run: () => unknown };
  tone?: "bad";
  /** `Infinity` keeps the toast until it is closed. */
  durationMs?: number;
  /** Shows a spinner, and keeps the toast until it is updated or closed. */
  busy?: boolean;
  /** Ends the undo with the toast, whose time then also runs under the pointer. */
  expires?: boolean;
}

export interface ToastHandle {
  /** Also withdraws the undo. */
  close: () => void;
  /** Replaces the text, and the options if they are given. Shows the toast again if it has gone. */
  update: (text: string, options?: ToastOptions) => void;
}

interface Toast {
  key: number;
  text: string;
  options: ToastOptions;
}

/** More toasts than this cover too much of a phone's screen. */
const MAX_TOASTS = 3;
/** Number of actions that can be undone, one after the other. */
const UNDO_STEPS = 20;
const PLAIN_MS = 5000;
/** For a toast with an error or a button. */
const IMPORTANT_MS = 10_000;

const toasts = signal<Toast[]>([]);
const announcement = signal({ key: 0, text: "" });
let lastKey = 0;
/** The last one is the newest. */
let undoable: Toast[] = [];

function hide({ key, options }: Toast): void {
  toasts.value = toasts.peek().filter((other) => other.key !== key);
  // A key that comes too late for this undo must not take back an earlier action instead.
  if (options.expires) undoable = undoable.slice(undoable.findIndex((other) => other.key === key) + 1);
}

function withdraw(toast: Toast): void {
  undoable = undoable.filter((other) => other.key !== toast.key);
  hide(toast);
}

function undo(toast: Toast): void {
  withdraw(toast);
  toast.options.undo?.();
}

function show(toast: Toast): void {
  const { key, text, options } = toast;
  undoable = [...undoable.filter((other) => other.key !== key), ...(options.undo ? [toast] : [])].slice(-UNDO_STEPS);
  const mayGo = (other: Toast) => other.key !== key && !other.options.busy && !other.options.expires && other.options.durationMs !== Infinity;
  const isReplaced = (other: Toast) => mayGo(other) && (other.text === text || Boolean(options.undo && other.options.undo));
  const kept = toasts.peek().filter((other) => !isReplaced(other));
  const all = kept.some((other) => other.key === key) ? kept.map((other) => (other.key === key ? toast : other)) : [...kept, toast];
  const oldest = all.length > MAX_TOASTS ? all.find(mayGo) : undefined;
  toasts.value = all.filter((other) => other !== oldest);
}

export function toast(text: string, options: ToastOptions = {}): ToastHandle {
  let current: Toast = { key: ++lastKey, text, options };
  show(current);
  return {
    close: () => withdraw(current),
    update: (text, options = current.options) => show((current = { key: current.key, text, options })),
  };
}

/** Reports a failure. `what` is a sentence that says what has failed. */
export function toastError(error: unknown, what?: string): void {
  if (isAbort(error)) return;
  const sentence = what && (/[.!?。！？]$/.test(what) ? what : t("{sentence}.", { sentence: what }));
  toast([sentence, errorText(error)].filter(Boolean).join(" "), { tone: "bad" });
}

/** Tells screen readers of something that the page shows without words. */
export function announce(text: string): void {
  announcement.value = { key: ++lastKey, text };
}

function ToastView({ toast }: { toast: Toast }) {
  const { text, options } = toast;
  const { action, busy, tone, expires } = options;
  const [isHovered, setHovered] = useState(false);
  const [isFocused, setFocused] = useState(false);
  const isHeld = !expires && (isHovered || isFocused);
  useEffect(() => {
    const ms = options.durationMs ?? (busy ? Infinity : (options.undo ?? action ?? tone) ? IMPORTANT_MS : PLAIN_MS);
    if (isHeld || ms === Infinity) return;
    const timer = setTimeout(() => hide(toast), ms);
    return () => clearTimeout(timer);
  }, [options, isHeld]);
  const act = () => {
    hide(toast);
    action?.run();
  };
  return (
    <div
      class={classes("toast", tone)}
      onPointerEnter={() => setHovered(true)}
      onPointerLeave={() => setHovered(false)}
      onFocusIn={() => setFocused(true)}
      onFocusOut={() => setFocused(false)}
    >
      {busy && <span class="spinner-ring" />}
      <span class="toast-text">{text}</span>
      {action && <button type="button" class="toast-action" onClick={act}>{action.label}</button>}
      {options.undo && <button type="button" class="toast-action" onClick={() => undo(toast)}>{t("Undo")}</button>}
      {!busy && <IconButton icon={X} label={t("Dismiss")} small onClick={() => hide(toast)} />}
    </div>
  );
}

export function ToastHost() {
  const run = (event: KeyboardEvent) => {
    if (event.repeat) return;
    const last = undoable.at(-1);
    if (last) undo(last);
    else toast(t("There is nothing to undo."));
  };
  useShortcuts(t("General"), [{ keys: "z", label: t("Undo the last action"), run }]);
  return (
    <div class="toasts no-print" aria-live="polite">
      {toasts.value.map((toast) => (
        <ToastView key={toast.key} toast={toast} />
      ))}
      <span class="visually-hidden" key={`said ${announcement.value.key}`}>{announcement.value.text}</span>
    </div>
  );
}
