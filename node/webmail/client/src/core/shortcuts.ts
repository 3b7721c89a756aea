// The registry of keyboard shortcuts.

import type { RefObject } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { normalize, strokeOf } from "./keys";
import { preference } from "./preferences";

export interface Shortcut {
  /** Alternatives, in the notation of `keys.ts`. */
  keys: string | string[];
  /** A shortcut without a label is not listed in the help. */
  label?: string;
  run: (event: KeyboardEvent) => unknown;
  when?: () => boolean;
}

interface Scope {
  group: string;
  shortcuts: Shortcut[];
  within?: RefObject<Element | null>;
}

/** How long the first key of a sequence waits for the second. */
const SEQUENCE_MS = 3000;

const FIELDS = "input:not([type=checkbox], [type=radio], [type=button]), textarea, select, [contenteditable]:not([contenteditable=false])";
const LAYERS = "dialog:modal, [role=menu], .popover";
const CONTROLS = "button, a[href], summary, input, [role=button]";

/** Turns off the shortcuts that are single characters (WCAG 2.1.4). */
export const areShortcutsOn = preference("shortcuts", true);

/** The newest is first. */
let scopes: { current: Scope }[] = [];
let pending: { stroke: string; at: number } | undefined;
/** The keys for a page that is still loading. */
let held: { events: KeyboardEvent[]; isReplaying: boolean } | undefined;

/** Binds shortcuts while the component is mounted. With `within`, only for keys that are pressed inside that element. */
export function useShortcuts(group: string, shortcuts: Shortcut[], options: Pick<Scope, "within"> = {}): void {
  const scope = useRef<Scope>({ group, shortcuts });
  scope.current = { group, shortcuts, within: options.within };
  useLayoutEffect(() => {
    scopes = [scope, ...scopes];
    return () => (scopes = scopes.filter((other) => other !== scope));
  }, []);
}

/** Returns the labelled shortcuts that are bound now, by group. */
export function listShortcuts(): Map<string, Shortcut[]> {
  const groups = new Map<string, Shortcut[]>();
  for (const { current } of scopes) {
    const listed = groups.get(current.group) ?? [];
    const isNew = ({ label }: Shortcut) => label && !listed.some((other) => other.label === label);
    listed.push(...current.shortcuts.filter(isNew));
    if (listed.length) groups.set(current.group, listed);
  }
  return groups;
}

/** Returns the shortcuts that apply to a keystroke at an element, those of the closest scope first. */
function candidates(target: Element | null, stroke: string): Shortcut[] {
  const isTyping = Boolean(target?.closest(FIELDS));
  if (isTyping && !/^(Mod\+|Escape$)/.test(stroke)) return [];
  if (/^(Enter|Space)$/.test(stroke) && target?.closest(CONTROLS)) return [];
  if (stroke.length === 1 && !areShortcutsOn.peek()) return [];
  const all = scopes.map((scope) => scope.current);
  const local = all.filter((scope) => scope.within?.current?.contains(target));
  const isCovered = isTyping || target?.closest(LAYERS) || document.querySelector("dialog:modal");
  const global = isCovered ? [] : all.filter((scope) => !scope.within);
  return [...local, ...global].flatMap((scope) => scope.shortcuts).filter((shortcut) => shortcut.when?.() ?? true);
}

/**
 * Keeps the keys that are meant for a page, until it has its shortcuts. The result ends that: it passes the keys on
 * if the page is shown, and else drops them.
 */
export function holdKeys(): (isShown: boolean) => Promise<void> {
  const own: NonNullable<typeof held> = { events: [], isReplaying: false };
  held = own;
  return async (isShown) => {
    own.isReplaying = true;
    while (isShown && own.events.length > 0) {
      // The page, or the editor that the last key has opened, is drawn first.
      await new Promise((drawn) => setTimeout(drawn));
      const event = own.events.shift();
      if (event) replay(event);
    }
    if (held === own) held = undefined;
  };
}

function replay(event: KeyboardEvent): void {
  const field = document.activeElement;
  if (!(field instanceof HTMLInputElement)) return runShortcut(event);
  field.value = event.key === "Backspace" ? field.value.slice(0, -1) : field.value + event.key;
  field.dispatchEvent(new Event("input", { bubbles: true }));
}

/** Returns whether a key has to wait for a page. The first does not if it leads elsewhere. */
function mustWait(event: KeyboardEvent): boolean {
  if (!held || !/^(.|Space|Shift\+Space|Backspace)$/u.test(strokeOf(event, event.getModifierState("AltGraph")))) return false;
  if (held.isReplaying) return true;
  if (document.activeElement?.closest(`${FIELDS}, ${LAYERS}`)) return false;
  return held.events.length > 0 || (!pending && !/^[g/? ]$/.test(event.key));
}

/** Runs the shortcut of a `keydown` event, which may come from a frame. */
export function handleKey(event: KeyboardEvent): void {
  // The browser's autofill sends events without a key.
  if (event.defaultPrevented || event.isComposing || !event.key || /^(Shift|Control|Alt|AltGraph|Meta)$/.test(event.key)) return;
  if (!mustWait(event)) return runShortcut(event);
  event.preventDefault();
  held?.events.push(event);
}

function runShortcut(event: KeyboardEvent): void {
  const stroke = strokeOf(event, event.getModifierState("AltGraph"));
  const first = pending && Date.now() - pending.at < SEQUENCE_MS ? pending.stroke : undefined;
  pending = undefined;
  const shortcuts = candidates(event.view?.document.activeElement ?? document.activeElement, stroke);
  const keysOf = (shortcut: Shortcut) => [shortcut.keys].flat().map(normalize);
  // A wrong second key does nothing: `g e` must not archive.
  const typed = first ? `${first} ${stroke}` : stroke;
  const found = shortcuts.find((shortcut) => keysOf(shortcut).includes(typed));
  if (found) {
    event.preventDefault();
    found.run(event);
  } else if (shortcuts.flatMap(keysOf).some((keys) => keys.startsWith(`${typed} `))) {
    event.preventDefault();
    pending = { stroke, at: Date.now() };
  }
}
