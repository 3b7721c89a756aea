// A field for a list of addresses, which completes what the user types. It is a combobox of WAI-ARIA.

import type { ComponentChildren, TargetedClipboardEvent, TargetedKeyboardEvent } from "preact";
import { useId, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";

import { isolate, plural, t } from "../core";
import { announce } from "../ui";
import { Chips } from "./Chips";
import type { Candidate } from "./ranking";
import { formatRecipient, isComplete, isValidAddress, keyOf, parseRecipients, withoutDuplicates } from "./recipients";
import type { Recipient } from "./recipients";
import { Suggestions } from "./Suggestions";
import { prepareSuggestions, useSuggestions } from "./completion";
import type { Rooms } from "./completion";
import "./recipients.css";

export interface RecipientFieldProps {
  label: string;
  value: Recipient[];
  onChange: (next: Recipient[]) => void;
  /** Gets the typed text that is no recipient yet. */
  onDraft?: (text: string) => void;
  name?: string;
  autoFocus?: boolean;
  disabled?: boolean;
  rooms?: Rooms;
  trailing?: ComponentChildren;
}

/** From this number of recipients on, some may be scrolled out of sight, and the field counts them. */
const COUNTED_RECIPIENTS = 5;

/** Holds the typed text, and changes the list. The actions stay the same, so that a keystroke renders no chip. */
function useEditing(props: RecipientFieldProps) {
  const input = useRef<HTMLInputElement>(null);
  const latest = useRef(props);
  latest.current = props;
  const [text, setText] = useState("");
  const actions = useMemo(() => {
    const type = (typed: string) => {
      // The next key may arrive before the next rendering.
      if (input.current && input.current.value !== typed) input.current.value = typed;
      setText(typed);
      latest.current.onDraft?.(typed);
    };
    const change = (value: Recipient[]) => {
      latest.current = { ...latest.current, value };
      latest.current.onChange(value);
    };
    const focusInput = () => input.current?.focus();
    const add = (recipients: Recipient[]) => {
      type("");
      if (recipients.length > 0) change(withoutDuplicates([...latest.current.value, ...recipients]));
    };
    const remove = (recipient: Recipient) => {
      change(latest.current.value.filter((one) => keyOf(one) !== keyOf(recipient)));
      announce(t("{name} removed", { name: isolate(recipient.email) }));
      focusInput();
    };
    const edit = (recipient: Recipient) => {
      remove(recipient);
      type(formatRecipient(recipient));
    };
    return { type, add, remove, edit, focusInput };
  }, []);
  return { input, text, actions };
}

/** Holds the suggestions, and which of them Enter takes. */
function useChoice(text: string, { value, rooms }: RecipientFieldProps) {
  const found = useSuggestions(text, value, rooms);
  const [marked, setMarked] = useState<{ text: string; key?: string; isClosed?: boolean }>();
  const mark = marked?.text === text ? marked : undefined;
  const candidates = mark?.isClosed ? [] : found;
  // A whole address only gets its name, even if a longer one is known.
  const typed = text.trim().toLowerCase();
  const isTyped = ({ kind, recipients }: Candidate) => kind !== "group" && recipients[0]?.email.toLowerCase() === typed;
  const active = candidates.find(({ key }) => key === mark?.key) ?? (isValidAddress(typed) ? candidates.find(isTyped) : candidates[0]);
  const move = (step: number) => {
    const at = active ? found.indexOf(active) : Math.min(-step, 0);
    setMarked({ text, key: found.at((at + step) % found.length)?.key });
  };
  return { text, candidates, active, move, close: () => setMarked({ text, isClosed: true }) };
}

type Editing = ReturnType<typeof useEditing>["actions"];
type Choice = ReturnType<typeof useChoice>;

function choose({ recipients }: Candidate, actions: Editing): void {
  actions.add(recipients);
  announce(plural(recipients.length, "{count} recipient added", "{count} recipients added"));
}

/** Takes the marked suggestion if the user has seen it for this text, or else the text itself. */
function finish(typed: string, { active, text }: Choice, actions: Editing): void {
  if (active && text === typed) choose(active, actions);
  else actions.add(parseRecipients(typed));
}

function onKey(event: TargetedKeyboardEvent<HTMLInputElement>, choice: Choice, actions: Editing): void {
  const { key, currentTarget: input } = event;
  // Safari sends the Enter that ends a composition after its end, with this code.
  if (event.isComposing || event.keyCode === 229) return;
  const isPlain = !event.ctrlKey && !event.metaKey;
  if (key === "Enter" || (key === "Tab" && !event.shiftKey)) {
    if (!input.value.trim()) return;
    finish(input.value, choice, actions);
    if (key === "Enter" && isPlain) event.preventDefault();
  } else if ((key === "ArrowDown" || key === "ArrowUp") && input.value) {
    choice.move(key === "ArrowDown" ? 1 : -1);
    event.preventDefault();
  } else if (key === "Escape" && choice.candidates.length > 0) {
    choice.close();
    event.preventDefault();
    event.stopPropagation();
  } else if ((key === "Backspace" || key === "ArrowLeft") && !input.value && !event.repeat) {
    input.parentElement?.querySelector<HTMLElement>(".recipient:last-child button")?.focus();
    event.preventDefault();
  }
}

function onPaste(event: TargetedClipboardEvent<HTMLInputElement>, actions: Editing): void {
  const { value, selectionStart, selectionEnd } = event.currentTarget;
  const pasted = event.clipboardData?.getData("text/plain") ?? "";
  const recipients = parseRecipients(value.slice(0, selectionStart ?? 0) + pasted + value.slice(selectionEnd ?? 0));
  if (!/[@＠]/.test(pasted) || !recipients.some(({ email }) => isValidAddress(email))) return;
  event.preventDefault();
  actions.add(recipients);
  announce(plural(recipients.length, "{count} recipient added", "{count} recipients added"));
}

function Count({ id, value }: { id: string; value: Recipient[] }) {
  const invalid = value.filter(({ email }) => !isValidAddress(email)).length;
  return (
    <p id={id} class={value.length >= COUNTED_RECIPIENTS ? "recipient-count small muted" : "visually-hidden"}>
      {plural(value.length, "{count} recipient", "{count} recipients")}
      {invalid > 0 && <span class="recipient-fault"> · {plural(invalid, "{count} is not valid", "{count} are not valid")}</span>}
    </p>
  );
}

export function RecipientField(props: RecipientFieldProps) {
  const { label, value, name, autoFocus, disabled, trailing } = props;
  const id = useId();
  const box = useRef<HTMLDivElement>(null);
  const { input, text, actions } = useEditing(props);
  const choice = useChoice(text, props);
  const { candidates, active } = choice;
  const chips = useMemo(() => value.length > 0 && <Chips recipients={value} disabled={disabled} actions={actions} />, [value, disabled]);
  const count = useMemo(() => value.length > 0 && <Count id={`${id}-count`} value={value} />, [value]);
  useLayoutEffect(() => void (autoFocus && actions.focusInput()), []);
  useLayoutEffect(() => box.current?.scrollTo(0, box.current.scrollHeight), [value.length]);
  const onTyped = (typed: string, isComposing: boolean) => {
    if (isComposing || !isComplete(typed)) actions.type(typed);
    else finish(typed.slice(0, -1), choice, actions);
  };
  useLayoutEffect(() => {
    // Preact cannot bind this event, because elements have no property for it.
    const field = input.current;
    const onComposed = () => field && onTyped(field.value, false);
    field?.addEventListener("compositionend", onComposed);
    return () => field?.removeEventListener("compositionend", onComposed);
  });
  return (
    <div class="recipient-field" data-field={name}>
      <label for={id}>{label}</label>
      <div ref={box} class="recipient-box" onClick={(event) => event.target === event.currentTarget && actions.focusInput()}>
        {chips}
        <input
          ref={input} id={id} name={name} type="text" disabled={disabled} autofocus={autoFocus}
          autocomplete="off" autocapitalize="none" autocorrect="off" spellcheck={false} inputmode="email"
          role="combobox" aria-autocomplete="list" aria-expanded={candidates.length > 0}
          aria-controls={candidates.length > 0 ? `${id}-list` : undefined}
          aria-activedescendant={active && `${id}-list-${candidates.indexOf(active)}`}
          aria-describedby={value.length > 0 ? `${id}-count` : undefined}
          onFocus={prepareSuggestions}
          onInput={(event) => onTyped(event.currentTarget.value, event.isComposing)}
          onKeyDown={(event) => onKey(event, choice, actions)}
          onPaste={(event) => onPaste(event, actions)}
          // The input keeps the focus while the user looks something up in another window.
          onBlur={({ currentTarget }) => currentTarget.value && document.activeElement !== currentTarget && actions.add(parseRecipients(currentTarget.value))}
        />
      </div>
      {trailing && <div class="recipient-trailing">{trailing}</div>}
      {count}
      {candidates.length > 0 && <Suggestions id={`${id}-list`} anchor={box} candidates={candidates} active={active} onChoose={(one) => choose(one, actions)} />}
    </div>
  );
}
