// Form fields, each with its label, hint and error.

import { Search, X } from "lucide";
import type { ComponentChildren, InputHTMLAttributes, Ref, RefObject, SelectHTMLAttributes, TextareaHTMLAttributes } from "preact";
import { useId, useRef } from "preact/hooks";
import { t, useShortcuts } from "../core";
import { IconButton } from "./button";
import { classes, Icon } from "./icon";

interface Labelled {
  label: string;
  hint?: ComponentChildren;
  error?: string;
  hideLabel?: boolean;
  /** For a field that is rendered outside the application's tree, where `useId` repeats. */
  id?: string;
  class?: string;
}

type Own = "class" | "value" | "ref" | "checked" | "label" | "role";
type InputAttributes = Omit<InputHTMLAttributes<HTMLInputElement>, Own | "type" | "list"> & { type?: string; list?: string };

interface Option<T> {
  value: T;
  label: string;
  disabled?: boolean;
}

/** Splits a field's props into the attributes of its control and the elements around it. */
export function useField<Props extends Labelled>({ label, hint, error, hideLabel, class: name, ...rest }: Props) {
  const ownId = useId();
  const id = rest.id ?? ownId;
  const note = error || hint;
  return {
    name,
    control: { ...rest, id, "aria-invalid": error ? true : undefined, "aria-describedby": note ? `${id}-note` : undefined },
    label: <label for={id} class={hideLabel ? "visually-hidden" : "field-label"}>{label}</label>,
    note: note && (
      <div id={`${id}-note`} key={Boolean(error)} class={error ? "field-error" : "field-hint"} role={error ? "alert" : undefined}>
        {note}
      </div>
    ),
  };
}

type TextProps<Element> = Labelled & { value: string; onValue: (value: string) => unknown; inputRef?: Ref<Element> };

export function TextField({ onValue, inputRef, ...props }: TextProps<HTMLInputElement> & InputAttributes) {
  const { name, control, label, note } = useField(props);
  return (
    <div class={classes("field", name)}>
      {label}
      <input class="input" {...control} ref={inputRef} onInput={(event) => onValue(event.currentTarget.value)} />
      {note}
    </div>
  );
}

export function TextArea({ onValue, inputRef, ...props }: TextProps<HTMLTextAreaElement> & Omit<TextareaHTMLAttributes, Own>) {
  const { name, control, label, note } = useField(props);
  return (
    <div class={classes("field", name)}>
      {label}
      <textarea class="input" rows={3} {...control} ref={inputRef} onInput={(event) => onValue(event.currentTarget.value)} />
      {note}
    </div>
  );
}

interface Choice<T> {
  value: T;
  onValue: (value: T) => unknown;
  options: readonly Option<T>[];
}

export function Select<T extends string | number>({ onValue, options, ...props }: Labelled & Choice<T> & Omit<SelectHTMLAttributes, Own>) {
  const { name, control, label, note } = useField(props);
  const onChange = (event: { currentTarget: HTMLSelectElement }) => {
    const option = options[event.currentTarget.selectedIndex];
    if (option) onValue(option.value);
  };
  return (
    <div class={classes("field", name)}>
      {label}
      <select class="input" {...control} onChange={onChange}>
        {options.map((option) => (
          <option key={option.value} value={option.value} disabled={option.disabled}>{option.label}</option>
        ))}
      </select>
      {note}
    </div>
  );
}

type ToggleProps = Labelled & InputAttributes & { checked: boolean; onValue: (checked: boolean) => unknown; indeterminate?: boolean };

function Toggle({ onValue, indeterminate = false, isSwitch, ...props }: ToggleProps & { isSwitch?: boolean }) {
  const { name, control, label, note } = useField(props);
  return (
    <div class={classes(isSwitch ? "switch" : "checkbox", name)}>
      <input
        {...control}
        type="checkbox"
        role={isSwitch ? "switch" : undefined}
        indeterminate={indeterminate}
        onChange={(event) => onValue(event.currentTarget.checked)}
      />
      {label}
      {note}
    </div>
  );
}

export function Checkbox(props: ToggleProps) {
  return <Toggle {...props} />;
}

/** A setting that takes effect at once. */
export function Switch(props: ToggleProps) {
  return <Toggle {...props} isSwitch />;
}

/** A choice among a few short options. Its label is not shown. */
export function Segmented<T extends string | number>({ label, value, onValue, options, ...rest }: Labelled & Choice<T>) {
  const name = useId();
  return (
    <div class={classes("segmented", rest.class)} role="radiogroup" aria-label={label}>
      {options.map((option) => (
        <label key={option.value}>
          <input type="radio" name={name} checked={option.value === value} disabled={option.disabled} onChange={() => onValue(option.value)} />
          {option.label}
        </label>
      ))}
    </div>
  );
}

interface SearchProps extends Omit<InputAttributes, "onSubmit"> {
  label: string;
  value: string;
  onValue: (value: string) => unknown;
  onSubmit?: (text: string) => unknown;
  onClear?: () => unknown;
  trailing?: ComponentChildren;
  inputRef?: RefObject<HTMLInputElement>;
  role?: "combobox";
}

/** The search field of the top bar. */
export function SearchField({ label, value, onValue, onSubmit, onClear, trailing, inputRef, ...rest }: SearchProps) {
  const ownRef = useRef<HTMLInputElement>(null);
  const input = inputRef ?? ownRef;
  const form = useRef<HTMLFormElement>(null);
  const focus = () => {
    input.current?.focus();
    input.current?.select();
  };
  useShortcuts(t("General"), [{ keys: "/", label: t("Search"), run: focus }]);
  useShortcuts("", [{ keys: "Escape", run: () => document.querySelector("main")?.focus() }], { within: form });
  const submit = (event: Event) => {
    event.preventDefault();
    onSubmit?.(input.current?.value.trim() ?? "");
  };
  const clear = () => {
    onValue("");
    onClear?.();
    input.current?.focus();
  };
  return (
    <form class="search-field" role="search" ref={form} onSubmit={submit}>
      <Icon icon={Search} size={16} />
      <input
        aria-label={label}
        placeholder={label}
        autocomplete="off"
        autocapitalize="off"
        enterkeyhint="search"
        spellcheck={false}
        {...rest}
        type="search"
        ref={input}
        value={value}
        onInput={(event) => onValue(event.currentTarget.value)}
      />
      {value && <IconButton icon={X} label={t("Clear search")} small onClick={clear} />}
      {trailing}
    </form>
  );
}
