// The list of suggestions below a recipient field.

import { DoorOpen, Users } from "lucide";
import type { RefObject } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

import { plural, t } from "../core";
import { Avatar, Icon } from "../ui";
import type { Candidate } from "./ranking";

const WIDTH_PX = 440;
const MARGIN_PX = 8;
/** With less room than this below the field, the list opens above it. */
const ROOM_PX = 160;

interface Props {
  id: string;
  anchor: RefObject<HTMLElement | null>;
  candidates: Candidate[];
  active: Candidate | undefined;
  onChoose: (candidate: Candidate) => void;
}

function place(list: HTMLElement, anchor: HTMLElement): void {
  const field = anchor.getBoundingClientRect();
  const width = Math.min(WIDTH_PX, innerWidth - 2 * MARGIN_PX);
  // On a phone, the keyboard covers a part of the window.
  const bottom = visualViewport ? visualViewport.offsetTop + visualViewport.height : innerHeight;
  const below = bottom - field.bottom - MARGIN_PX;
  const isAbove = below < ROOM_PX && field.top > below;
  Object.assign(list.style, {
    width: `${width}px`,
    left: `${Math.max(MARGIN_PX, Math.min(field.left, innerWidth - width - MARGIN_PX))}px`,
    top: isAbove ? "auto" : `${field.bottom}px`,
    bottom: isAbove ? `${innerHeight - field.top}px` : "auto",
    maxHeight: `${isAbove ? field.top - MARGIN_PX : below}px`,
  });
}

function Option({ candidate: { kind, name, recipients } }: { candidate: Candidate }) {
  const email = recipients[0]?.email ?? "";
  const detail = kind === "group" ? plural(recipients.length, "Group with {count} address", "Group with {count} addresses") : email;
  return (
    <>
      {kind === "person" ? <Avatar name={name} email={email} size={28} /> : <span class="contact-symbol"><Icon icon={kind === "room" ? DoorOpen : Users} size={16} /></span>}
      <span class="contact-lines">
        <bdi class="truncate">{name || email}</bdi>
        {name && <bdi class="truncate muted small">{detail}</bdi>}
      </span>
    </>
  );
}

/** It is in the top layer, so that no dialog or scrolling box cuts it off. The focus stays in the field. */
export function Suggestions({ id, anchor, candidates, active, onChoose }: Props) {
  const list = useRef<HTMLUListElement>(null);
  useLayoutEffect(() => {
    const follow = () => list.current && anchor.current && place(list.current, anchor.current);
    if (!list.current?.matches(":popover-open")) list.current?.showPopover();
    follow();
    list.current?.querySelector("[aria-selected=true]")?.scrollIntoView({ block: "nearest" });
    addEventListener("scroll", follow, true);
    visualViewport?.addEventListener("resize", follow);
    return () => {
      removeEventListener("scroll", follow, true);
      visualViewport?.removeEventListener("resize", follow);
    };
  });
  return (
    <ul ref={list} id={id} class="recipient-suggestions" role="listbox" popover="manual" aria-label={t("Suggestions")} onMouseDown={(event) => event.preventDefault()}>
      {candidates.map((candidate, at) => (
        <li key={candidate.key} id={`${id}-${at}`} role="option" aria-selected={candidate === active} onClick={() => onChoose(candidate)}>
          <Option candidate={candidate} />
        </li>
      ))}
    </ul>
  );
}
