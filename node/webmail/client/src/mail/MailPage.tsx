// The mail page: a list beside the open conversation, or on a narrow screen one of the two.

import { Flag, FolderX, ListChecks, Mail, SearchX, SquarePen } from "lucide";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { DraftPlace, compose } from "../compose";
import { MethodError, isNarrow, isolate, start, t, useTitle } from "../core";
import { Conversation } from "../reader";
import { Button, Empty, Fab, Failure, Skeleton, useFullScreen } from "../ui";
import { AbsenceNotice } from "./Absence";
import { openSubject, selectionSubject } from "./commands";
import { emptyFolder, emptyingLabel, isEmpty } from "./folder_deletion";
import { Grid } from "./Grid";
import { folderIcon } from "./icons";
import { accountName, mailboxName, roleName } from "./mailboxes";
import { type Message, has } from "./message";
import { settleReturned } from "./postponing";
import { previewOf } from "./preview";
import { FLAGGED, SEARCH, listHref } from "./routes";
import { useMailShortcuts } from "./shortcuts";
import { storeOf } from "./store";
import { ListBar, ReadingBar, selectionText } from "./Toolbars";
import { type View, close, openMailbox, place, shown } from "./views";

function pageTitle(): string {
  const { accountId, folder } = place.value;
  const mailbox = openMailbox.value;
  const name = folder === SEARCH ? t("Search results") : folder === FLAGGED ? t("Flagged") : mailbox ? mailboxName(mailbox) : (roleName(folder) ?? t("Mail"));
  return accountId === start.accountId ? name : `${isolate(name)} · ${accountName(accountId)}`;
}

function NoRows() {
  const here = place.value;
  const role = openMailbox.value?.role;
  if (here.filter) {
    return (
      <Empty class="mail-empty" icon={ListChecks} title={here.filter === "unread" ? t("No unread mail") : t("No flagged mail")}>
        <Button href={listHref({ ...here, filter: undefined })}>{t("Show all mail")}</Button>
      </Empty>
    );
  }
  if (here.folder === FLAGGED) return <Empty class="mail-empty" icon={Flag} title={t("No flagged mail")} />;
  if (here.folder === SEARCH) return <Empty class="mail-empty" icon={SearchX} title={t("Nothing found")} text={t("All folders were searched. Try fewer or shorter words.")} />;
  return <Empty class="mail-empty" icon={folderIcon(role)} title={role === "inbox" ? t("Your inbox is empty") : t("This folder is empty")} />;
}

/** The line between the bar and the rows: what is selected, or the offer to empty the folder. */
function ListNote({ view }: { view: View }) {
  const mailbox = openMailbox.value;
  const { accountId } = view.list.store;
  const emptying = mailbox && !isEmpty(accountId, mailbox) && emptyingLabel(mailbox);
  if (view.selection.everything.value) return <div class="mail-note">{selectionText(view)}</div>;
  if (!mailbox || !emptying) return null;
  return (
    <div class="mail-note">
      <Button small variant="plain" onClick={() => void emptyFolder(accountId, mailbox)}>{emptying}</Button>
    </div>
  );
}

function List({ view, title }: { view: View; title: string }) {
  const { list, selection } = view;
  useLayoutEffect(() => {
    const deactivate = list.activate();
    const settle = () => document.hidden && settleReturned(list, place.peek().threadId);
    document.addEventListener("visibilitychange", settle);
    return () => {
      document.removeEventListener("visibilitychange", settle);
      settleReturned(list);
      deactivate();
      selection.clear();
    };
  }, [view]);
  const rows = list.rows.value;
  const error = list.error.value;
  const isRefused = error instanceof MethodError && error.type === "unsupportedFilter";
  const selected = selectionSubject(view);
  return (
    <>
      <ListBar view={view} title={title} selected={selected} />
      <span class="visually-hidden" role="status">{selected && selectionText(view)}</span>
      <ListNote view={view} />
      {isRefused && <Empty class="mail-problem" icon={SearchX} title={t("This search is too long or too complex.")} />}
      {error !== undefined && !isRefused && <Failure error={error} onRetry={() => list.retry()} />}
      {rows === undefined ? error === undefined && <Skeleton rows={8} /> : rows.total === 0 ? <NoRows /> : <Grid view={view} rows={rows} label={title} />}
    </>
  );
}

/** Stands in for a list while the mailboxes load, and where the fragment names no list. */
function NoList({ problem }: { problem: string | undefined }) {
  const { accountId, folder } = place.value;
  const store = storeOf(accountId);
  useEffect(() => {
    if (accountId !== start.accountId && !store.isLoaded.peek()) void store.sync();
  }, [store]);
  if (problem === undefined) return store.error.value === undefined ? <Skeleton rows={8} /> : <Failure error={store.error.value} onRetry={() => void store.sync()} />;
  // A folder with a role is created when it is first needed.
  if (accountId === start.accountId && roleName(folder) !== undefined) return <NoRows />;
  const isSearch = folder === SEARCH;
  return (
    <div class="mail-alert" role="alert">
      <Empty class="mail-problem" icon={isSearch ? SearchX : FolderX} title={isSearch ? t("Check the search") : t("This folder cannot be shown")} text={problem} />
    </div>
  );
}

/** Shows what the list has of a conversation while that is loaded. */
function Outline({ message }: { message: Message }) {
  const [from] = message.from ?? [];
  return (
    <div class="mail-outline">
      <bdi>{message.subject?.trim() || t("(no subject)")}</bdi>
      <bdi>{from?.name || from?.email}</bdi>
      <bdi class="muted">{previewOf(message)}</bdi>
    </div>
  );
}

function Reading({ view, threadId }: { view: View | undefined; threadId: string }) {
  const { accountId, emailId } = place.value;
  const store = storeOf(accountId);
  store.track();
  const single = view?.list.query.isCollapsed === false && emailId !== undefined;
  const emailIds = single ? undefined : store.thread(threadId);
  // A message that is not loaded yet may be unread.
  const read = new Set(store.members(threadId).filter((one) => has(one, "$seen")).map(({ id }) => id));
  const known = emailIds && { emailIds: [...emailIds], unreadIds: emailIds.filter((id) => !read.has(id)) };
  const subject = view && openSubject(view);
  const row = subject?.rows.find(({ preview }) => preview !== undefined);
  const onGone = () => place.peek().threadId === threadId && place.peek().emailId === emailId && close();
  return (
    <>
      {view && subject && <ReadingBar view={view} subject={subject} />}
      <Conversation key={`${accountId} ${threadId} ${emailId ?? ""} ${single}`} accountId={accountId} threadId={threadId} emailId={emailId} single={single} mailboxId={view?.list.query.mailboxId} known={known} outline={row && <Outline message={row} />} onGone={onGone} />
    </>
  );
}

/** Gives the focus to the part of the page that is shown, if it would otherwise be lost or hidden. */
function useFocus(isReading: boolean, isCovered: boolean) {
  const page = useRef<HTMLDivElement>(null);
  const isFirst = useRef(true);
  useLayoutEffect(() => {
    const active = document.activeElement;
    const isFree = active === null || active === document.body || page.current?.contains(active);
    if (!isFirst.current && isFree && (isCovered || !isReading)) {
      page.current?.querySelector<HTMLElement>(isCovered ? ".mail-reading" : ".mail-grid")?.focus({ preventScroll: true });
    }
    isFirst.current = false;
  }, [isReading, isCovered]);
  return page;
}

export function MailPage() {
  const { threadId } = place.value;
  const view = typeof shown.value === "object" ? shown.value : undefined;
  const problem = typeof shown.value === "string" ? shown.value : undefined;
  const title = pageTitle();
  const isReading = threadId !== undefined;
  const page = useFocus(isReading, isReading && isNarrow.value);
  useTitle(title);
  useFullScreen(isReading);
  useMailShortcuts();
  return (
    <div ref={page} class="mail-page" data-reading={isReading || undefined}>
      <h1 class="visually-hidden">{title}</h1>
      <div class="mail-list no-print">
        <AbsenceNotice />
        {view ? <List key={view.key} view={view} title={title} /> : <NoList problem={problem} />}
        {!isReading && <Fab icon={SquarePen} label={t("Compose")} onClick={() => compose()} />}
      </div>
      <section class="mail-reading" tabIndex={-1} aria-label={t("Reading pane")}>
        {isReading ? (
          <Reading view={view} threadId={threadId} />
        ) : (
          <Empty icon={Mail} title={view?.selection.isActive.value ? selectionText(view) : t("No conversation is open")} text={t("Press ? to see the keyboard shortcuts.")} />
        )}
        <DraftPlace />
      </section>
    </div>
  );
}
