// The search field of the top bar, with its suggestions.

import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { navigate, t } from "../core";
import { SearchField } from "../ui";
import { folderTree } from "./mailboxes";
import { SEARCH, placeHref, searchHref } from "./routes";
import { type Suggestion, suggestionsFor } from "./suggestions";
import { place } from "./views";

export function MailSearch() {
  const { accountId, folder, query = "" } = place.value;
  const id = useId();
  const input = useRef<HTMLInputElement>(null);
  const [text, setText] = useState(query);
  const [isOffering, setOffering] = useState(false);
  /** Without an active suggestion, Enter searches. */
  const [active, setActive] = useState(-1);
  useLayoutEffect(() => setText(query), [query, folder]);
  const suggestions = isOffering ? suggestionsFor(text, () => folderTree(accountId).map(({ path }) => path)) : [];

  const edit = (value: string) => {
    setText(value);
    setActive(-1);
    setOffering(true);
  };
  const leave = () => folder === SEARCH && navigate(placeHref({ accountId, folder: "inbox" }));
  const submit = (value: string) => {
    setOffering(false);
    if (value.trim() === "") return void leave();
    navigate(searchHref(value.trim(), accountId));
    // The keys then act on the results, and a phone's keyboard makes room for them.
    document.querySelector("main")?.focus();
  };
  const onKeyDown = (event: KeyboardEvent) => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    const chosen: Suggestion | undefined = suggestions[active];
    if (event.isComposing || suggestions.length === 0) return;
    if (step !== undefined) setActive(((active + 1 + step + suggestions.length + 1) % (suggestions.length + 1)) - 1);
    else if (chosen && (event.key === "Enter" || event.key === "Tab")) edit(chosen.text);
    else if (event.key === "Escape" && text !== "") setOffering(false);
    else return;
    event.preventDefault();
    event.stopPropagation();
  };
  return (
    <div class="mail-search" onKeyDownCapture={onKeyDown} onFocusIn={() => edit(text)} onFocusOut={() => setOffering(false)}>
      <SearchField
        label={t("Search mail")}
        value={text}
        onValue={edit}
        onSubmit={submit}
        onClear={leave}
        inputRef={input}
        role="combobox"
        aria-autocomplete="list"
        aria-expanded={suggestions.length > 0}
        aria-controls={id}
        aria-activedescendant={suggestions[active] && `${id}-${active}`}
      />
      <ul id={id} class="mail-options" role="listbox" aria-label={t("Search operators")} hidden={suggestions.length === 0} onMouseDown={(event) => event.preventDefault()}>
        {suggestions.map(({ term, meaning, text: completed }, at) => (
          <li key={term} id={`${id}-${at}`} role="option" aria-selected={at === active} onClick={() => edit(completed)}>
            <bdi class="mail-term">{term}</bdi>
            <span class="muted truncate">{meaning}</span>
          </li>
        ))}
      </ul>
    </div>
  );
}
