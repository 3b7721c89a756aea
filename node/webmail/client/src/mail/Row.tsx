// One row of the list: a conversation or a message.

import { AlarmClock, Archive, BellOff, Check, Clock, Flag, Paperclip, Reply, Trash2, TriangleAlert } from "lucide";
import { Fragment } from "preact";
import { useMemo } from "preact/hooks";
import { scheduledAt } from "../compose";
import { formatDateTime, formatListDate, formatNumber, formatSize, isPhone, language, plural, t } from "../core";
import { Avatar, Icon, openMenu, toastError } from "../ui";
import { commandsFor, rowSubject, selectionSubject, summaryOf } from "./commands";
import { beginDrag } from "./drag";
import { SWIPE, useGestures } from "./gestures";
import { mailboxById, mailboxName } from "./mailboxes";
import { type Message, foldersOf } from "./message";
import { previewOf } from "./preview";
import { returnText } from "./SnoozeDialog";
import { type Summary, snippetParts } from "./summary";
import { type View, open, openKey } from "./views";

/** Maximum characters of a name, a subject or a preview that are laid out. */
const SHOWN_CHARACTERS = 300;

interface Props {
  view: View;
  message: Message;
  index: number;
  top: number;
}

export const rowId = (index: number): string => `mail-row-${index}`;

function Marked({ snippet, text }: { snippet: string | null | undefined; text: string }) {
  if (!snippet) return <>{text.slice(0, SHOWN_CHARACTERS)}</>;
  return <>{snippetParts(snippet).map((part, at) => (at % 2 === 1 ? <mark key={at}>{part}</mark> : part))}</>;
}

function People({ summary: { people, isToPeople, count, hasDraft } }: { summary: Summary }) {
  const separator = (at: number) => (at === 0 ? "" : people[at] === "…" || people[at - 1] === "…" ? " " : t(", |between names"));
  return (
    <>
      <span class="mail-from truncate">
        {isToPeople && people.length > 0 && <span class="mail-to">{t("To:")} </span>}
        {people.length === 0 && (isToPeople ? t("(no recipient)") : t("(no sender)"))}
        {people.map((name, at) => (
          <Fragment key={at}>{separator(at)}<bdi>{name.slice(0, SHOWN_CHARACTERS)}</bdi></Fragment>
        ))}
      </span>
      {count > 1 && <span class="mail-count" role="img" aria-label={plural(count, "{count} message", "{count} messages")}>{formatNumber(count)}</span>}
      {hasDraft && <span class="mail-draft">{t("Draft")}</span>}
    </>
  );
}

function Text({ view: { list }, message, summary }: Pick<Props, "view" | "message"> & { summary: Summary }) {
  const snippet = list.snippets.get(message.id);
  const folders = list.query.mailboxId === undefined ? foldersOf(message).flatMap((id) => mailboxById(list.store.accountId, id) ?? []) : [];
  const sendAt = scheduledAt({ accountId: list.store.accountId, emailId: message.id });
  return (
    <div class="mail-text" role="gridcell">
      <div class="mail-line">
        {summary.isUnread && <span class="mail-dot" role="img" aria-label={t("Unread")} />}
        <People summary={summary} />
        <span class="push" />
        {list.query.order === "size" && message.size !== undefined && <span class="mail-size">{formatSize(message.size)}</span>}
        {summary.isMuted && <Icon icon={BellOff} size={14} label={t("Muted")} />}
        {summary.isAnswered && <Icon icon={Reply} size={14} label={t("Answered")} />}
        {summary.hasAttachment && <Icon icon={Paperclip} size={14} label={t("Has an attachment")} />}
        {sendAt && <Icon icon={Clock} size={14} label={t("Scheduled")} />}
        <time dateTime={message.receivedAt} title={formatDateTime(sendAt ?? message.receivedAt)}>{formatListDate(sendAt ?? message.receivedAt)}</time>
      </div>
      <div class="mail-line mail-subject-line">
        {summary.isPhishing && <span class="mail-phishing"><Icon icon={TriangleAlert} size={13} />{t("Possible phishing")}</span>}
        <bdi class="mail-subject truncate"><Marked snippet={snippet?.subject} text={message.subject?.trim() || t("(no subject)")} /></bdi>
        {summary.returnsAt && <span class="mail-snooze"><Icon icon={AlarmClock} size={13} label={t("Snoozed until")} />{returnText(summary.returnsAt)}</span>}
        {summary.hasReturned && <span class="mail-snooze"><Icon icon={AlarmClock} size={13} />{t("Back from snooze")}</span>}
        {folders.slice(0, 2).map((folder) => <bdi key={folder.id} class="mail-folder truncate">{mailboxName(folder)}</bdi>)}
      </div>
      <bdi class="mail-preview truncate"><Marked snippet={snippet?.preview} text={previewOf(message)} /></bdi>
    </div>
  );
}

/** Returns the handlers for the mouse. A row that is selected stands for the whole selection. */
function mouseHandlers({ view, message }: Props, touch: { isTouch: boolean; isUsed: boolean }) {
  const { selection } = view;
  const subject = () => (selection.has(message) ? selectionSubject(view) : undefined) ?? rowSubject(view, message);
  const pick = (event: MouseEvent) => (event.shiftKey ? void selection.extendTo(message).catch(toastError) : selection.toggle(message));
  return {
    onClick: (event: MouseEvent) => {
      if (touch.isUsed) return;
      const part = event.target instanceof Element ? event.target.closest(".mail-pick, .mail-flag") : null;
      const hasModifier = event.shiftKey || event.ctrlKey || event.metaKey;
      if (part?.matches(".mail-flag")) commandsFor(view, rowSubject(view, message)).flag.run();
      else if (part || hasModifier || (touch.isTouch && selection.isActive.peek())) pick(event);
      else {
        selection.clear();
        open(view, message);
      }
    },
    onContextMenu: (event: MouseEvent) => {
      event.preventDefault();
      if (touch.isTouch) return;
      const all = commandsFor(view, subject());
      openMenu({ x: event.clientX, y: event.clientY }, [all.hasUnread ? all.read : all.unread, all.flag, "separator", all.archive, all.snooze, all.mute, all.move, all.junk, all.remove], t("Actions"));
    },
    onDragStart: (event: DragEvent) => {
      const count = selection.has(message) ? (selection.everything.peek()?.count ?? selection.rows.peek().length) : 1;
      const label = count === 1 ? message.subject || t("(no subject)") : t("{count} selected", { count: formatNumber(count) });
      beginDrag(event, { target: subject().target() }, label.slice(0, SHOWN_CHARACTERS));
    },
  };
}

export function Row(props: Props) {
  const { view, message, index, top } = props;
  const { list, selection } = view;
  const summary = useMemo(() => summaryOf(list, message), [list.store.track(), message.id, language.value]);
  const key = list.keyOf(message);
  const isSelected = selection.has(message);
  const isOpen = key === openKey(view);
  const { distance, handlers, touch } = useGestures({
    onLongPress: () => selection.toggle(message),
    swipeTo: (side) => {
      const command = commandsFor(view, rowSubject(view, message))[side === "right" ? "archive" : "remove"];
      return command.disabled || selection.isActive.peek() ? undefined : command.run;
    },
  });
  const states = { unread: summary.isUnread, selected: isSelected, open: isOpen, cursor: key === selection.cursor.value };
  const person = (summary.isToPeople ? message.to : message.from)?.[0];
  return (
    <div
      id={rowId(index)}
      class={["mail-row", ...Object.entries(states).flatMap(([name, isSet]) => (isSet ? [name] : []))].join(" ")}
      style={{ top }}
      role="row"
      aria-rowindex={index + 1}
      aria-selected={isSelected}
      aria-current={isOpen || undefined}
      data-swipe={distance === 0 ? undefined : distance > 0 ? "right" : "left"}
      data-armed={Math.abs(distance) >= SWIPE || undefined}
      draggable={!isPhone.value}
      {...handlers}
      {...mouseHandlers(props, touch)}
    >
      {distance !== 0 && <Icon class="mail-swipe" icon={distance > 0 ? Archive : Trash2} size={22} />}
      <div class="mail-cells" style={distance === 0 ? undefined : { transform: `translateX(${distance}px)` }}>
        <div class="mail-pick" role="gridcell">
          <span class="mail-box" role="checkbox" aria-checked={isSelected} aria-label={t("Select")}>
            {isPhone.value && !isSelected ? <Avatar name={person?.name ?? undefined} email={person?.email ?? ""} size={38} /> : <Icon icon={Check} size={isPhone.value ? 20 : 12} />}
          </span>
        </div>
        <Text view={view} message={message} summary={summary} />
        <div class="mail-flag" role="gridcell">
          <span role="button" aria-pressed={summary.isFlagged} aria-label={t("Flagged")}><Icon icon={Flag} size={15} /></span>
        </div>
      </div>
    </div>
  );
}
