// The window in which a draft is written.

import { ChevronUp, Maximize2, Minimize2, Minus, Paperclip, Send, Trash2, X } from "lucide";
import type { RefObject } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { catchBack, connection, formatSize, isPhone, route, t } from "../core";
import { Banner, Button, IconButton, Menu, classes } from "../ui";
import { attachFiles, attachmentLimit } from "./attaching";
import { Attachments } from "./Attachments";
import { Body, insertFiles, switchFormat } from "./Body";
import type { Draft } from "./draft";
import { Fields } from "./Fields";
import { send } from "./sending";
import { SendLater } from "./SendLater";
import type { RichText } from "./squire";
import { Toolbar, chooseFiles } from "./Toolbar";
import { close, discard, show } from "./windows";

function titleOf(draft: Draft): string {
  return draft.content.value.subject.trim() || t("New message");
}

function TitleBar({ draft }: { draft: Draft }) {
  const view = draft.view.value;
  const isMinimised = view === "minimised";
  const toggle = () => show(draft, isMinimised ? "docked" : "minimised");
  return (
    <div class="composer-title">
      <h2 class="truncate" onClick={toggle}>
        <bdi>{titleOf(draft)}</bdi>
      </h2>
      <IconButton small icon={isMinimised ? ChevronUp : Minus} label={isMinimised ? t("Show draft") : t("Minimise")} onClick={toggle} />
      {!isMinimised && !isPhone.value && (
        <IconButton
          small
          icon={view === "large" ? Minimize2 : Maximize2}
          label={view === "large" ? t("Make smaller") : t("Enlarge")}
          onClick={() => show(draft, view === "large" ? "docked" : "large")}
        />
      )}
      <IconButton small icon={X} label={t("Save and close")} onClick={() => close(draft)} />
    </div>
  );
}

function SaveState({ draft }: { draft: Draft }) {
  const isChanged = draft.isChanged.value;
  const isSaved = !isChanged && draft.emailIds.size > 0 && !draft.hasEnded.value;
  const isStuck = draft.saveFailure.value !== null || connection.value !== "online";
  const unsaved = !isStuck && !draft.waitsLong.value ? "" : draft.lacksCopy.value ? t("Not saved") : t("Saved on this device");
  return (
    <span class="composer-state truncate" data-saved={String(isSaved)}>
      {draft.isSending.value ? t("Sending…") : isSaved ? t("Saved") : isChanged && unsaved}
    </span>
  );
}

function Actions({ draft }: { draft: Draft }) {
  const isSending = draft.isSending.value;
  const { isPlain } = draft.content.value;
  return (
    <div class="composer-actions">
      <Button variant="primary" icon={Send} busy={isSending} onClick={() => void send(draft)}>
        {t("Send")}
      </Button>
      <SendLater disabled={isSending} onTime={(time) => void send(draft, time)} />
      <IconButton
        icon={Paperclip}
        label={t("Attach files (up to {size})", { size: formatSize(attachmentLimit()) })}
        disabled={isSending}
        onClick={() => chooseFiles((files) => attachFiles(draft, files))}
      />
      <Menu label={t("More options")} disabled={isSending} items={[{ label: t("Plain text"), checked: isPlain, run: () => void switchFormat(draft) }]} />
      <SaveState draft={draft} />
      <IconButton icon={Trash2} label={t("Discard draft")} disabled={isSending} onClick={() => discard(draft)} />
    </div>
  );
}

function Problems({ draft }: { draft: Draft }) {
  const failure = draft.saveFailure.value;
  const unsaved = failure && !failure.isTemporary ? t("The draft is not saved on the server. {reason}", { reason: failure.text }) : null;
  const text = draft.sendProblem.value ?? unsaved;
  return (
    <div class="composer-problem" role="alert">
      {text && <Banner tone={draft.sendProblem.value ? "bad" : "warn"}>{text}</Banner>}
    </div>
  );
}

/** Puts the focus on the first field that is empty when the window is shown, and returns it afterwards. */
function useFocus(draft: Draft, root: RefObject<HTMLElement>): void {
  const isOpen = draft.view.value !== "minimised";
  const showings = draft.showings.value;
  useLayoutEffect(() => {
    const element = root.current;
    if (!isOpen || !element) return;
    const opener = document.activeElement;
    return () => {
      const isInside = document.activeElement === document.body || element.contains(document.activeElement);
      if (isInside && opener instanceof HTMLElement && !element.contains(opener)) opener.focus();
    };
  }, [isOpen]);
  useLayoutEffect(() => {
    if (!isOpen) return;
    const { to, subject } = draft.content.peek();
    const selector = to.length === 0 ? "input[name=to]" : subject ? ".editor-text, textarea" : "input[name=subject]";
    const field = root.current?.querySelector<HTMLElement>(selector);
    if (field instanceof HTMLTextAreaElement && !draft.isChanged.peek()) field.setSelectionRange(0, 0);
    field?.focus();
  }, [showings]);
}

/** Lets Back close the window on a phone. A draft with an open question is only minimised. */
function useBack(draft: Draft): void {
  const isFullScreen = isPhone.value && draft.view.value !== "minimised";
  const place = isFullScreen && route.value;
  useLayoutEffect(() => {
    if (place) return catchBack(() => (document.querySelector("dialog:modal") ? show(draft, "minimised") : close(draft)));
    return undefined;
  }, [place]);
}

function hasFiles(event: DragEvent): boolean {
  return event.dataTransfer?.types.includes("Files") ?? false;
}

export function Composer({ draft }: { draft: Draft }) {
  const root = useRef<HTMLDivElement>(null);
  const [editor, setEditor] = useState<RichText>();
  const [isDropTarget, setDropTarget] = useState(false);
  useFocus(draft, root);
  useBack(draft);

  const onKeyDown = (event: KeyboardEvent) => {
    event.stopPropagation();
    if (event.isComposing || event.key === "Process") return;
    const hasModifier = event.ctrlKey || event.metaKey;
    if (hasModifier && event.key === "Enter") void send(draft);
    else if (hasModifier && event.key === "s") void draft.save();
    else if (event.key === "Escape" && !event.defaultPrevented) close(draft);
    else return;
    event.preventDefault();
  };
  const onDragOver = (event: DragEvent) => {
    if (hasFiles(event)) event.preventDefault();
    setDropTarget(hasFiles(event));
  };
  const onDrop = (event: DragEvent) => {
    setDropTarget(false);
    const files = [...(event.dataTransfer?.files ?? [])];
    if (files.length === 0) return;
    event.preventDefault();
    event.stopPropagation();
    const isInText = event.target instanceof Element && event.target.closest(".editor") !== null;
    if (!draft.isSending.peek()) insertFiles(draft, isInText ? editor : undefined, files);
  };
  const isSending = draft.isSending.value;
  return (
    <div
      ref={root}
      class={classes("composer", `is-${draft.view.value}`, draft.content.value.answered !== null && "is-answer", isDropTarget && "is-drop-target")}
      role="dialog"
      aria-label={titleOf(draft)}
      aria-modal={isPhone.value && draft.view.value !== "minimised"}
      tabIndex={-1}
      onKeyDown={onKeyDown}
      onDragOver={onDragOver}
      onDragLeave={() => setDropTarget(false)}
      onDropCapture={onDrop}
    >
      <TitleBar draft={draft} />
      <Problems draft={draft} />
      <div class="composer-form" inert={isSending}>
        <Fields draft={draft} />
        <Body draft={draft} editor={editor} onReady={setEditor} />
      </div>
      <Attachments draft={draft} />
      {editor && !isSending && <Toolbar editor={editor} onImages={(files) => insertFiles(draft, editor, files)} />}
      <Actions draft={draft} />
    </div>
  );
}
