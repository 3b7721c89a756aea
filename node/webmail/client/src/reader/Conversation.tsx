// Shows a conversation: its subject, and its messages, of which the unread ones and the last are open.

import { ChevronsDownUp, ChevronsUpDown, Forward, MailX, Printer, Reply, ReplyAll } from "lucide";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { forward, offersReplyAll, reply } from "../compose";
import { plural, t, usePush, useShortcuts } from "../core";
import { setKeyword } from "../mail/actions";
import { offerForPrinting } from "../safe";
import { Button, Empty, Failure, IconButton, Skeleton } from "../ui";
import { useAnswering } from "./answering";
import { Message } from "./MessageView";
import { isUnread, withoutControls, type Summary } from "./message";
import { printMessages, printoutOf } from "./print";
import { ThreadView, type Place } from "./thread";
import "./reader.css";

interface Props extends Place {
  /** Called when no message of the conversation exists any more. */
  onGone?: (() => void) | undefined;
  /** What is shown until the messages are loaded. */
  outline?: preact.ComponentChildren;
}

/** Fewer collapsed messages are not worth a button in their place. */
const FOLDED_MESSAGES = 3;

export function Conversation(props: Props) {
  const { accountId, threadId, emailId, single } = props;
  return <Loader key={[accountId, threadId, emailId, single].join(" ")} {...props} />;
}

function Loader({ onGone, outline, ...place }: Props) {
  const [view] = useState(() => {
    const made = new ThreadView(place);
    // An effect would delay the request by a frame.
    void made.refresh();
    return made;
  });
  useEffect(() => () => view.close(), [view]);
  useAnswering(view, place);
  usePush("Email", ({ accountId, state }) => {
    if (accountId === place.accountId && state !== view.state) void view.refresh();
  });
  const ids = view.ids.value;
  const isGone = ids?.length === 0;
  useEffect(() => {
    if (isGone) onGone?.();
  }, [isGone, onGone]);

  if (isGone) return <Empty icon={MailX} title={t("This conversation no longer exists")} />;
  if (ids) return <Messages view={view} place={place} />;
  if (view.error.value) return <Failure error={view.error.value} onRetry={() => void view.refresh()} />;
  return (
    <div class="conversation-loading">
      {outline}
      <Skeleton rows={4} />
    </div>
  );
}

interface Shown {
  view: ThreadView;
  place: Place;
}

function Messages({ view, place }: Shown) {
  const { accountId, emailId } = place;
  const box = useRef<HTMLElement>(null);
  const [isUnfolded, setUnfolded] = useState(false);
  const messages = view.shown();
  const sent = messages.filter(({ keywords }) => !keywords.$draft);
  const open = view.open.value;
  const isAllOpen = sent.every(({ id }) => open.has(id));
  const subject = withoutControls(messages.find((one) => one.subject !== null)?.subject ?? "").trim() || t("(no subject)");
  const toggleAll = () => view.setOpen((isAllOpen ? sent.slice(0, -1) : sent).map(({ id }) => id), !isAllOpen);
  const print = () => void printMessages(view, accountId, sent);
  useReadMarks({ view, place }, messages);
  useEffect(() => offerForPrinting(() => printoutOf(view, accountId)), [view, accountId]);
  useKeys({ box, accountId, sent, toggleAll, print });
  useEffect(() => {
    const asked = Array.from(box.current?.querySelectorAll<HTMLElement>(".message.open") ?? []);
    if (asked[0]?.dataset.email !== emailId) asked.find((one) => one.dataset.email === emailId)?.scrollIntoView();
  }, [emailId]);

  // The first message and the one before the first open or unread one stay.
  const foldable = messages.findIndex((one, at) => at > 0 && (open.has(one.id) || isUnread(one) || one.keywords.$draft)) - 2;
  const folded = !isUnfolded && foldable >= FOLDED_MESSAGES ? foldable : 0;
  const loaded = view.loaded().length;
  const earlier = folded + (view.ids.value?.length ?? 0) - loaded;
  const showEarlier = () => (folded > 0 ? setUnfolded(true) : void view.showEarlier());
  const row = (summary: Summary) => <Message key={summary.id} view={view} accountId={accountId} summary={summary} />;
  return (
    <section class="conversation" ref={box} aria-label={t("Conversation")}>
      <div class="conversation-head">
        <h2 dir="auto">{subject}</h2>
        {sent.length > 1 && (
          <IconButton
            icon={isAllOpen ? ChevronsDownUp : ChevronsUpDown}
            label={isAllOpen ? t("Collapse all") : t("Expand all")}
            shortcut=";"
            onClick={toggleAll}
          />
        )}
        {sent.length > 0 && <IconButton class="desktop-only" icon={Printer} label={t("Print conversation")} onClick={print} />}
      </div>
      {view.error.value !== undefined && !view.contents.value.has(sent.at(-1)?.id ?? "") && <Failure error={view.error.value} onRetry={() => void view.refresh()} />}
      {messages.slice(0, 1).map(row)}
      {earlier > 0 && (
        <button type="button" class="conversation-more" onClick={showEarlier}>
          {plural(earlier, "{count} earlier message", "{count} earlier messages")}
        </button>
      )}
      {messages.slice(1 + folded).map(row)}
      {loaded > messages.length && (
        <button type="button" class="conversation-more" onClick={() => (view.showsDiscarded.value = true)}>
          {plural(loaded - messages.length, "Show {count} message in Trash or Junk", "Show {count} messages in Trash or Junk")}
        </button>
      )}
      <Answers view={view} accountId={accountId} last={sent.at(-1)} />
    </section>
  );
}

function Answers({ view, accountId, last }: { view: ThreadView; accountId: string; last: Summary | undefined }) {
  if (!last) return null;
  const message = { accountId, emailId: last.id };
  const content = view.contents.value.get(last.id);
  const hasOthers = content !== undefined && offersReplyAll(accountId, content);
  return (
    <div class="conversation-answers no-print">
      <Button icon={Reply} onClick={() => reply(message)}>{t("Reply")}</Button>
      {hasOthers && <Button icon={ReplyAll} onClick={() => reply(message, "all")}>{t("Reply all")}</Button>}
      <Button icon={Forward} onClick={() => forward(message)}>{t("Forward")}</Button>
    </div>
  );
}

/** Marks each message as read when its text first appears in a visible tab, so that "Mark as unread" lasts. */
function useReadMarks({ view, place: { accountId } }: Shown, messages: Summary[]): void {
  const handled = useMemo(() => new Set<string>(), []);
  const shown = messages.filter(({ id }) => view.open.value.has(id) && view.contents.value.has(id));
  useEffect(() => {
    const mark = () => {
      if (document.hidden) return;
      const emailIds = shown.filter((one) => !handled.has(one.id) && isUnread(one)).map(({ id }) => id);
      for (const { id } of shown) handled.add(id);
      if (emailIds.length > 0) void setKeyword({ accountId, emailIds }, "$seen", true);
    };
    mark();
    document.addEventListener("visibilitychange", mark);
    return () => document.removeEventListener("visibilitychange", mark);
  });
}

interface Keys {
  box: { current: HTMLElement | null };
  accountId: string;
  sent: Summary[];
  toggleAll: () => void;
  print: () => void;
}

function useKeys({ box, accountId, sent, toggleAll, print }: Keys): void {
  const rows = () => Array.from(box.current?.querySelectorAll<HTMLElement>(".message") ?? []);
  const focused = () => rows().find((row) => row.contains(document.activeElement));
  const current = () => {
    const summary = sent.find(({ id }) => id === focused()?.dataset.email) ?? sent.at(-1);
    return { accountId, emailId: summary?.id ?? "" };
  };
  const step = (by: number) => {
    const all = rows();
    const from = focused() ?? all.find((row) => row.matches(".open"));
    const next = all[(from ? all.indexOf(from) : -1) + by] ?? from;
    next?.querySelector<HTMLElement>(".message-toggle")?.focus({ preventScroll: true });
    next?.scrollIntoView({ block: "nearest" });
  };
  const when = () => sent.length > 0;
  useShortcuts(t("Conversation"), [
    { keys: "r", label: t("Reply"), when, run: () => reply(current()) },
    { keys: "a", label: t("Reply all"), when, run: () => reply(current(), "all") },
    { keys: "f", label: t("Forward"), when, run: () => forward(current()) },
    { keys: "n", label: t("Next message"), run: () => step(1) },
    { keys: "p", label: t("Previous message"), run: () => step(-1) },
    { keys: ";", label: t("Expand or collapse all"), run: toggleAll },
    { keys: "Mod+p", label: t("Print conversation"), when, run: print },
  ]);
}
