// Leaves room for the open draft in the reading pane. The draft's window only lies over that room: it keeps its text,
// cursor and undo history when the pane goes.

import { useLayoutEffect, useRef } from "preact/hooks";
import { isPhone } from "../core";
import { paneBox } from "./place";
import { openDraft } from "./windows";

function Room() {
  const room = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const element = room.current;
    if (!element) return;
    const measure = () => void (paneBox.value = element.offsetWidth > 0 ? element.getBoundingClientRect() : undefined);
    const observer = new ResizeObserver(measure);
    // A room of the same size moves when the pane or the window changes.
    for (const one of [element, element.parentElement, document.body]) if (one) observer.observe(one);
    measure();
    return () => {
      observer.disconnect();
      paneBox.value = undefined;
    };
  }, []);
  return <div ref={room} class="draft-place no-print" />;
}

export function DraftPlace() {
  return openDraft.value?.view.value === "docked" && !isPhone.value ? <Room /> : null;
}
