// The elements from which the shared pages are made, in the webmail's look.

import { render } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Content, Table } from "../../../../console/src/assets/shared/host.js";
import { errorText, locale, t } from "../core";
import { OptionalDayField, classes } from "../ui";

let lastId = 0;

function nodesOf(content: Content): (Node | string)[] {
  if (Array.isArray(content)) return content.flatMap(nodesOf);
  if (content === undefined || content === null || content === false) return [];
  return [typeof content === "number" ? String(content) : content];
}

export function element<Tag extends keyof HTMLElementTagNameMap>(tag: Tag, className: string, ...content: Content[]): HTMLElementTagNameMap[Tag] {
  const made = document.createElement(tag);
  if (className) made.className = className;
  made.append(...content.flatMap(nodesOf));
  return made;
}

/** Shows an element that Preact does not manage. */
export function Mounted({ node }: { node: HTMLElement }) {
  const ref = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => ref.current?.replaceChildren(node), [node]);
  return <div class="shared" ref={ref} />;
}

function labelFor(input: HTMLElement, text: string): HTMLElement {
  input.id = `shared-${++lastId}`;
  return Object.assign(element("label", "field-label", text), { htmlFor: input.id });
}

export function field(label: string, input: HTMLElement, hint?: string): HTMLElement {
  const title = labelFor(input, label);
  const note = hint && Object.assign(element("div", "field-hint", hint), { id: `${input.id}-note` });
  if (note) input.setAttribute("aria-describedby", note.id);
  return element("div", "field", title, input, note);
}

export function checkbox(label: string, name: string, checked: boolean): HTMLElement {
  const input = Object.assign(element("input", ""), { type: "checkbox", name, checked });
  return element("div", "checkbox", input, labelFor(input, label));
}

export function dayField(label: string, name: string, first: string, hint: string): HTMLElement {
  const id = `shared-${++lastId}`;
  function Day() {
    const [day, setDay] = useState(first);
    return (
      <>
        <OptionalDayField id={id} label={label} hint={hint} value={day} onValue={setDay} />
        <input type="hidden" name={name} value={day} />
      </>
    );
  }
  const holder = element("div", "");
  render(<Day />, holder);
  return holder;
}

export function button(text: string, run: () => unknown, kind = ""): HTMLElement {
  return Object.assign(element("button", classes("button", kind), text), { type: "button", onclick: run });
}

export function badge(text: string, kind: string): HTMLElement {
  return element("span", classes("badge", kind && `tone-${kind}`), text);
}

/** Each page is one card, so its title is that of the page. */
export function card(title: string, action: Content, content: Content): HTMLElement {
  return element("section", "stack", element("div", "shared-head", element("h1", "", title), action), content);
}

/** A list that the limits of the server keep short. It has a search field once it is long. */
export function table<T>({ title, items, columns, filters, sort, buttons, empty }: Table<T>): HTMLElement & { reload: () => void } {
  const SEARCHED_FROM = 8;
  const search = Object.assign(element("input", ""), { type: "search", hidden: true, placeholder: t("Search"), ariaLabel: t("Search") });
  const body = element("div", "");
  const key = columns.find((column) => column.sort === sort)?.value ?? (() => "");
  let all: T[] = [];
  let loads = 0;
  const show = () => {
    const text = search.value.trim();
    const shown = all.filter((item) => filters.every(({ matches }) => matches(item, text)));
    const row = (item: T) => element("li", "", ...columns.map(({ cell, value }) => element("div", "", (cell ?? value)?.(item))));
    const hadFocus = body.contains(document.activeElement);
    search.hidden = all.length < SEARCHED_FROM && !text;
    body.replaceChildren(shown.length ? element("ul", "shared-table", shown.map(row)) : element("p", "empty", all.length ? t("Nothing found") : empty));
    if (hadFocus) body.closest("main")?.focus({ preventScroll: true });
  };
  const reload = async () => {
    const load = ++loads;
    body.ariaBusy = "true";
    try {
      const loaded = await items();
      if (load !== loads) return;
      const collator = new Intl.Collator(locale());
      all = loaded.sort((one, other) => collator.compare(key(one), key(other)));
      show();
    } catch (error) {
      body.replaceChildren(element("p", "message bad", errorText(error), button(t("Try again"), reload)));
    }
    body.ariaBusy = null;
  };
  search.oninput = show;
  void reload();
  return Object.assign(card(title, element("div", "row", buttons), [search, body]), { reload: () => void reload() });
}
