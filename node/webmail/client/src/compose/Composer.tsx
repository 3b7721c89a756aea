// The window in which a draft is written.

import { ChevronUp, FilePlus, FileText, Maximize2, Minimize2, Minus, Paperclip, Send, Trash2, X } from "lucide";
import type { RefObject } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { catchBack, connection, formatSize, isPhone, route, t } from "../core";
import { Banner, Button, IconButton, Menu, type MenuItem, classes } from "../ui";
import { attachFiles, attachmentLimit } from "./attaching";
import { Attachments } from "./Attachments";
import { Body, insertFiles, switchFormat } from "./Body";
import { complete, giveUp } from "./completion";
import type { Draft } from "./draft";
import { Fields } from "./Fields";
import { send } from "./sending";
import { SendLater } from "./SendLater";
import type { RichText } from "./squire";
import { chooseTemplate } from "./TemplateList";
import { saveAsTemplate } from "./templates";
import { Toolbar, chooseFiles } from "./Toolbar";
import { close, discard, show } from "./windows";

/** The window says that only this device has a change if the server gets it later than this. */
const LONG_WAIT_MS = 10_000;
const TEXT = ".editor-text, textarea";

function titleOf(draft: Draft): string {
  const subject = draft.content.value.subject.trim();
  if (draft.history.folder) return t("Template: {subject}", { subject: subject || t("(no subject)") });
  return subject || t("New message");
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
  const { saved, source } = draft.state.value;
  const isLate = draft.saveFailure.value !== null || connection.value !== "online" || source === "failed" || draft.restingMs.value > LONG_WAIT_MS;
  const unsaved = draft.copy.value === "refused" ? t("Not saved") : t("Saved on this device");
  return (
    <span class="composer-state truncate" data-saved={String(saved === "current")}>
      {saved === "current" ? t("Saved") : saved === "behind" && isLate && unsaved}
    </span>
  );
}

function Actions({ draft, onTemplates }: { draft: Draft; onTemplates: () => void }) {
  const isTemplate = draft.history.folder !== undefined;
  const options = (): MenuItem[] => {
    const disabled = draft.state.peek().source !== "complete";
    return [
      { label: t("Insert template"), icon: FileText, run: onTemplates },
      !isTemplate && { label: t("Save as template"), icon: FilePlus, run: () => void draft.loading.then(() => saveAsTemplate(draft)) },
      "separator",
      { label: t("Plain text"), checked: draft.content.peek().isPlain, disabled, run: () => void switchFormat(draft) },
    ];
  };
  return (
    <div class="composer-actions">
      {isTemplate ? (
        <Button variant="primary" onClick={() => close(draft)}>{t("Save template")}</Button>
      ) : (
        <>
          <Button variant="primary" icon={Send} onClick={() => void send(draft)}>{t("Send")}</Button>
          <SendLater onTime={(time) => void send(draft, time)} />
        </>
      )}
      <IconButton
        icon={Paperclip}
        label={t("Attach files (up to {size})", { size: formatSize(attachmentLimit()) })}
        onClick={() => chooseFiles((files) => attachFiles(draft, files))}
      />
      <Menu label={t("More options")} items={options} />
      <SaveState draft={draft} />
      <IconButton icon={Trash2} label={isTemplate ? t("Delete template") : t("Discard draft")} onClick={() => discard(draft)} />
    </div>
  );
}

function Problems({ draft }: { draft: Draft }) {
  const failure = draft.saveFailure.value;
  const unsaved = failure && !failure.isTemporary ? t("The draft is not saved on the server. {reason}", { reason: failure.text }) : null;
  const text = draft.sendProblem.value ?? unsaved;
  const choose = (how: (draft: Draft) => void) => () => {
    how(draft);
    // The button goes, and the focus must stay in the window.
    show(draft, draft.view.peek());
  };
  const choices = (
    <div class="row">
      <Button small onClick={choose(complete)}>{t("Try again")}</Button>
      <Button small onClick={choose(giveUp)}>{t("Go on without it")}</Button>
    </div>
  );
  return (
    <div class="composer-problem" role="alert">
      {text && <Banner tone={draft.sendProblem.value ? "bad" : "warn"}>{text}</Banner>}
      {draft.state.value.source === "failed" && (
        <Banner tone="warn" actions={choices}>{t("The original could not be loaded. {reason}", { reason: draft.loadProblem.value })}</Banner>
      )}
    </div>
  );
}

function Loading({ draft }: { draft: Draft }) {
  if (draft.state.value.source !== "loading" || draft.missing?.origin.is === "new") return null;
  const isOnline = connection.value === "online";
  return (
    <p class="composer-loading" role="status" aria-busy={isOnline}>
      {isOnline ? t("Loading the original…") : t("The original is added when the connection is back.")}
    </p>
  );
}

/** Returns the selector of the field with which the user begins. */
function firstField({ content, missing, history }: Draft): string {
  const { to, subject } = content.peek();
  const origin = missing?.origin.is ?? "new";
  if (history.folder || (origin !== "new" && origin !== "forward")) return TEXT;
  return to.length === 0 ? "input[name=to]" : subject ? TEXT : "input[name=subject]";
}

/** Puts the focus on the first field that is empty when the window is shown, and returns it afterwards. */
function useFocus(draft: Draft, root: RefObject<HTMLElement>): void {
  const isOpen = draft.view.value !== "minimised";
  const showing = draft.showing.value;
  const focus = (selector: string) => {
    const field = root.current?.querySelector<HTMLElement>(selector);
    if (field instanceof HTMLTextAreaElement && !draft.isChanged.peek()) field.setSelectionRange(0, 0);
    field?.focus();
  };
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
    if (isOpen && showing.focus === "window") root.current?.focus();
    else if (isOpen) focus(firstField(draft));
  }, [showing]);
  // A change of the format replaces the field that has the focus.
  useLayoutEffect(() => {
    if (isOpen && document.activeElement === document.body) focus(TEXT);
    if (draft.cursor !== undefined) root.current?.querySelector("textarea")?.setSelectionRange(draft.cursor, draft.cursor);
    draft.cursor = undefined;
  }, [draft.content.value.isPlain]);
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
  const latest = useRef(editor);
  latest.current = editor;
  const [isDropTarget, setDropTarget] = useState(false);
  useFocus(draft, root);
  useBack(draft);

  const onKeyDown = (event: KeyboardEvent) => {
    event.stopPropagation();
    if (event.isComposing || event.key === "Process") return;
    const hasModifier = event.ctrlKey || event.metaKey;
    if (hasModifier && event.key === "Enter") void (draft.history.folder ? close(draft) : send(draft));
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
    // The editor takes what is dropped into the text.
    if (files.length === 0 || (event.target instanceof Element && event.target.closest(".editor"))) return;
    event.preventDefault();
    event.stopPropagation();
    attachFiles(draft, files);
  };
  return (
    <div
      ref={root}
      class={classes("composer", `is-${draft.view.value}`, isDropTarget && "is-drop-target")}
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
      <div class="composer-form">
        <Fields draft={draft} />
        <Body draft={draft} editor={editor} onReady={setEditor} />
      </div>
      <Loading draft={draft} />
      <Attachments draft={draft} />
      {editor && <Toolbar editor={editor} onImages={(files) => insertFiles(draft, editor, files)} />}
      <Actions draft={draft} onTemplates={() => void chooseTemplate(draft, () => latest.current ?? root.current?.querySelector("textarea"))} />
    </div>
  );
}
