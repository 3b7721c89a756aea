// The bars above the list and above the open conversation.

import { ArrowDownUp, ArrowLeft, ChevronDown, ChevronUp, ListFilter, X } from "lucide";
import { formatNumber, isNarrow, isPhone, navigate, plural, t } from "../core";
import { Checkbox, IconButton, Menu, type MenuItem, toastError } from "../ui";
import { type Command, type Subject, commandsFor } from "./commands";
import { folderMenu } from "./folder_actions";
import { mailAccounts } from "./mailboxes";
import { ORDERS, isOfMessages, orderName } from "./orders";
import { type QuickFilter, SEARCH, listHref } from "./routes";
import { type View, close, isCompact, open, openKey, openMailbox, place, showsConversations } from "./views";

function CommandButton({ command: { label, icon, shortcut, disabled, run } }: { command: Command }) {
  return <IconButton icon={icon} label={label} shortcut={shortcut} disabled={disabled} onClick={run} />;
}

function SelectAll({ view: { list, selection } }: { view: View }) {
  const isActive = selection.isActive.value;
  const picked = selection.rows.value.length;
  const total = list.rows.value?.total ?? 0;
  const isAll = selection.everything.value ? picked === 0 : isActive && picked >= total;
  const toggle = () => (isAll ? selection.clear() : void selection.selectAll().catch(toastError));
  return <Checkbox class="mail-select-all" label={t("Select all")} hideLabel checked={isAll} indeterminate={isActive && !isAll} disabled={total === 0} onValue={toggle} />;
}

export function selectionText({ selection }: View): string {
  const everything = selection.everything.value;
  const count = formatNumber(selection.rows.value.length);
  if (everything === undefined) return t("{count} selected", { count });
  if (selection.rows.value.length > 0) return t("All selected except {count}", { count });
  if (everything.isThreads) return plural(everything.count, "{count} conversation selected", "All {count} conversations selected");
  return plural(everything.count, "{count} message selected", "All {count} messages selected");
}

function SelectionActions({ view, subject }: { view: View; subject: Subject }) {
  const all = commandsFor(view, subject);
  const more = [all.read, all.unread, all.flag, subject.rows.length === 0 && all.unflag, all.snooze, all.mute, subject.rows.length === 0 && all.unmute, all.junk];
  return (
    <>
      <span class="mail-selected truncate">{view.selection.everything.value ? t("All") : selectionText(view)}</span>
      <span class="push" />
      {[all.archive, all.remove, all.move].map((command) => <CommandButton key={command.shortcut} command={command} />)}
      {!isPhone.value && <CommandButton command={all.hasUnread ? all.read : all.unread} />}
      <Menu label={t("More actions for the selection")} items={more} />
      <IconButton icon={X} label={t("Clear selection")} shortcut="Escape" onClick={() => view.selection.clear()} />
    </>
  );
}

function viewItems(): MenuItem[] {
  const here = place.value;
  const filter = (label: string, wanted?: QuickFilter) => ({ label, checked: here.filter === wanted, run: () => navigate(listHref({ ...here, filter: wanted })) });
  const accounts = here.folder === SEARCH ? mailAccounts() : [];
  const mayGroup = !isOfMessages(here.order);
  return [
    filter(t("All mail")),
    filter(t("Unread"), "unread"),
    filter(t("Flagged"), "flagged"),
    "separator",
    { label: t("Group into conversations"), checked: showsConversations.value && mayGroup, disabled: !mayGroup, run: () => (showsConversations.value = !showsConversations.value) },
    { label: t("Compact list"), checked: isCompact.value, run: () => (isCompact.value = !isCompact.value) },
    ...(accounts.length > 1
      ? [{ heading: t("Search in") }, ...accounts.map(({ id, name }) => ({ label: name, checked: id === here.accountId, run: () => navigate(listHref({ ...here, accountId: id })) }))]
      : []),
  ];
}

function SortMenu() {
  const here = place.value;
  const role = openMailbox.value?.role;
  const items = [undefined, ...ORDERS].map((order) => ({ label: orderName(order, role), checked: here.order === order, run: () => navigate(listHref({ ...here, order })) }));
  const label = here.order ? t("Sort: {name}", { name: orderName(here.order, role) }) : t("Sort");
  return <Menu label={label} icon={ArrowDownUp} class={here.order && "mail-sorted"} items={items} />;
}

function countText({ list }: View): string {
  const total = list.rows.value?.total ?? 0;
  if (total === 0) return "";
  return list.results.value?.isTotalKnown ? formatNumber(total) : `${formatNumber(total - 1)}+`;
}

export function ListBar({ view, title, selected }: { view: View; title: string; selected: Subject | undefined }) {
  const { accountId, filter } = place.value;
  const mailbox = openMailbox.value;
  const filterName = filter && (filter === "unread" ? t("Unread") : t("Flagged"));
  return (
    <div class="mail-bar" data-selecting={selected !== undefined || undefined}>
      <SelectAll view={view} />
      {selected ? (
        <SelectionActions view={view} subject={selected} />
      ) : (
        <>
          <bdi class="mail-title truncate">{title}</bdi>
          <span class="mail-total">{countText(view)}</span>
          <span class="push" />
          <SortMenu />
          <Menu label={filterName ? t("Filter: {name}", { name: filterName }) : t("Filter")} icon={ListFilter} text={filterName} small={filterName !== undefined} items={viewItems} />
          {mailbox && <Menu label={t("Folder actions")} items={() => folderMenu(accountId, mailbox)} />}
        </>
      )}
    </div>
  );
}

export function ReadingBar({ view, subject }: { view: View; subject: Subject }) {
  const all = commandsFor(view, subject);
  const index = view.list.find(openKey(view))?.index ?? NaN;
  const neighbour = (step: number) => {
    const message = view.list.at(index + step);
    return { disabled: message === undefined, run: () => message && open(view, message) };
  };
  const isByDate = view.list.query.order === undefined;
  const rare = [all.junk, all.mute];
  const newer = { label: isByDate ? t("Newer conversation") : t("Previous conversation"), icon: ChevronUp, shortcut: "k", ...neighbour(-1) };
  const older = { label: isByDate ? t("Older conversation") : t("Next conversation"), icon: ChevronDown, shortcut: "j", ...neighbour(1) };
  return (
    <div class="mail-bar no-print">
      <IconButton icon={isNarrow.value ? ArrowLeft : X} label={t("Back")} shortcut="u" onClick={close} />
      {isPhone.value && <span class="push" />}
      {[all.archive, all.remove, all.snooze, all.move, all.unread, all.flag, ...(isPhone.value ? [] : rare)].map((command) => <CommandButton key={command.shortcut} command={command} />)}
      {isPhone.value && <Menu label={t("More actions for the conversation")} items={rare} />}
      {!isPhone.value && <span class="push" />}
      {!isPhone.value && [newer, older].map((command) => <CommandButton key={command.shortcut} command={command} />)}
    </div>
  );
}
