// The mail page's sidebar: the button for a new message, the folders of each account, and the storage in use.

import { ChevronRight, Clock, Ellipsis, Flag, Plus, SquarePen } from "lucide";
import { Fragment } from "preact";
import { useState } from "preact/hooks";
import { compose, scheduledCount } from "../compose";
import { type Mailbox, formatNumber, formatSize, isPhone, isolate, listPreference, plural, route, start, t } from "../core";
import { Button, Icon, IconButton, NavLink, Progress, Skeleton, closeDrawer, openMenu } from "../ui";
import { moveTo } from "./actions";
import { beginDrag, carried, dragged } from "./drag";
import { folderMenu, isMovable, moveFolder, newFolder, parentsFor } from "./folder_actions";
import { folderIcon } from "./icons";
import { type Folder, folderTree, mailAccounts, mailboxName, mayCreateAtTop } from "./mailboxes";
import { snooze } from "./postponing";
import { FLAGGED, folderHref, placeHref } from "./routes";
import { quota } from "./startup";
import { storeOf } from "./store";
import { openMailbox, place } from "./views";

/** Maximum folded folders that the account remembers, because its preferences have little room. */
const REMEMBERED_FOLDS = 60;

/** The ids of the folders and accounts whose children are hidden. */
const folded = listPreference("foldedFolders");

function toggleFold(id: string): void {
  const ids = folded.peek();
  folded.value = ids.includes(id) ? ids.filter((one) => one !== id) : [...ids, id].slice(-REMEMBERED_FOLDS);
}

/** Returns what a drop on a folder does, or on the top level without one. Returns nothing if it is not allowed. */
function dropOn(event: DragEvent, accountId: string, mailbox?: Mailbox): (() => Promise<void>) | undefined {
  const what = carried(event);
  if (what === undefined) return undefined;
  if ("target" in what) {
    const isSame = what.target.accountId === accountId && what.target.mailboxId === mailbox?.id;
    if (mailbox?.role === "snoozed") return what.target.accountId === accountId && !isSame ? () => snooze(what.target) : undefined;
    return mailbox?.myRights.mayAddItems && !isSame ? () => moveTo(what.target, { accountId, mailboxId: mailbox.id }) : undefined;
  }
  const isParent = mailbox ? parentsFor(accountId, what.folder)(mailbox) : what.folder.parentId !== null && mayCreateAtTop(accountId);
  return what.accountId === accountId && isParent ? () => moveFolder(accountId, what.folder, mailbox?.id ?? null) : undefined;
}

function useDrop(accountId: string, mailbox?: Mailbox) {
  const [isOver, setOver] = useState(false);
  const accept = (event: DragEvent) => {
    if (dropOn(event, accountId, mailbox) === undefined) return;
    event.preventDefault();
    setOver(true);
  };
  const onDrop = (event: DragEvent) => {
    event.preventDefault();
    setOver(false);
    void dropOn(event, accountId, mailbox)?.();
    dragged.value = undefined;
  };
  return { "data-drop": isOver || undefined, onDragEnter: accept, onDragOver: accept, onDragLeave: () => setOver(false), onDrop };
}

function FolderItem({ accountId, folder, isFolded }: { accountId: string; folder: Folder; isFolded: boolean }) {
  const { mailbox, depth, hasChildren } = folder;
  const name = mailboxName(mailbox);
  const isMailPage = ["mail", undefined].includes(route.value.path[0]);
  const isOpen = isMailPage && place.value.accountId === accountId && openMailbox.value?.id === mailbox.id;
  const isDrafts = mailbox.role === "drafts";
  const count = isDrafts ? mailbox.totalEmails : ["snoozed", "sent", "trash"].includes(mailbox.role ?? "") ? 0 : storeOf(accountId).unreadIn(mailbox);
  const menuLabel = t("Actions for {folder}", { folder: isolate(name) });
  const showMenu = (event: MouseEvent, anchor: Element | { x: number; y: number }) => {
    event.preventDefault();
    openMenu(anchor, folderMenu(accountId, mailbox), menuLabel);
  };
  return (
    <li class="folder" style={{ "--depth": Math.min(depth, 6) }} {...useDrop(accountId, mailbox)} onContextMenu={(event) => showMenu(event, { x: event.clientX, y: event.clientY })}>
      {hasChildren && (
        <button type="button" class="folder-fold" aria-expanded={!isFolded} aria-label={t("Folders in {folder}", { folder: isolate(name) })} onClick={() => toggleFold(mailbox.id)}>
          <Icon icon={ChevronRight} size={14} />
        </button>
      )}
      <a
        class="nav-link folder-link"
        href={folderHref(accountId, mailbox)}
        title={folder.path}
        aria-current={isOpen ? "page" : undefined}
        data-unread={(count > 0 && !isDrafts && mailbox.role !== "junk") || undefined}
        draggable={isMovable(mailbox) && !isPhone.value}
        onDragStart={(event) => beginDrag(event, { accountId, folder: mailbox }, name)}
        onClick={closeDrawer}
      >
        <Icon icon={folderIcon(mailbox.role)} />
        <bdi class="folder-name truncate">{name}</bdi>
        {count > 0 && <span class="folder-count" aria-hidden="true">{formatNumber(count)}</span>}
        {count > 0 && <span class="visually-hidden">{isDrafts ? plural(count, "{count} draft", "{count} drafts") : t("{count} unread", { count: formatNumber(count) })}</span>}
      </a>
      <IconButton class="folder-menu" icon={Ellipsis} small label={menuLabel} aria-haspopup="menu" onClick={(event) => showMenu(event, event.currentTarget)} />
    </li>
  );
}

function AccountFolders({ id, name }: { id: string; name: string }) {
  const isOwn = id === start.accountId;
  const store = storeOf(id);
  const hidden = new Set(folded.value);
  const drop = useDrop(id);
  const folders = folderTree(id).filter(({ ancestors }) => !ancestors.some((one) => hidden.has(one)));
  if (!isOwn && folders.length === 0) return null;
  const hasScheduled = isOwn && scheduledCount.value > 0;
  const flaggedAfter = folders.findLast(({ mailbox, ancestors }) => (ancestors[0] ?? mailbox.id) === folders[0]?.mailbox.id);
  const scheduledAfter = folders.findLast(({ mailbox }) => mailbox.role === "inbox" || mailbox.role === "drafts");
  return (
    <section class="folder-account" data-account={name}>
      <div class="folder-heading" {...drop}>
        {isOwn ? (
          <span class="truncate">{t("Folders")}</span>
        ) : (
          <button type="button" class="folder-account-fold" aria-expanded={!hidden.has(id)} title={name} onClick={() => toggleFold(id)}>
            <Icon icon={ChevronRight} size={14} />
            <bdi class="truncate">{name}</bdi>
          </button>
        )}
        {mayCreateAtTop(id) && <IconButton icon={Plus} small label={isOwn ? t("New folder") : t("New folder in {folder}", { folder: isolate(name) })} onClick={() => void newFolder(id)} />}
      </div>
      {!store.isLoaded.value && store.error.value === undefined && <Skeleton rows={5} />}
      <ul hidden={hidden.has(id)}>
        {folders.map((folder) => (
          <Fragment key={folder.mailbox.id}>
            <FolderItem accountId={id} folder={folder} isFolded={hidden.has(folder.mailbox.id)} />
            {isOwn && folder === flaggedAfter && (
              <li class="folder" onClick={closeDrawer}>
                <NavLink href={placeHref({ accountId: id, folder: FLAGGED })} icon={Flag} current={place.value.folder === FLAGGED}>{t("Flagged")}</NavLink>
              </li>
            )}
            {hasScheduled && folder === scheduledAfter && (
              <li class="folder">
                <NavLink href="#/scheduled" icon={Clock} current={route.value.path[0] === "scheduled"} count={scheduledCount.value}>{t("Scheduled")}</NavLink>
              </li>
            )}
          </Fragment>
        ))}
      </ul>
    </section>
  );
}

function Storage() {
  if (quota.value === undefined) return null;
  const { used, hardLimit } = quota.value;
  return (
    <div class="mail-storage" data-full={used >= hardLimit * 0.9 || undefined}>
      <Progress value={Math.min(used, hardLimit)} max={hardLimit} label={t("Storage")} />
      <span class="small">{t("{used} of {limit} used", { used: formatSize(used), limit: formatSize(hardLimit) })}</span>
    </div>
  );
}

export function MailSidebar() {
  return (
    <>
      {!isPhone.value && <Button variant="primary" class="sidebar-action" icon={SquarePen} onClick={() => compose()}>{t("Compose")}</Button>}
      <nav class="mail-folders" aria-label={t("Folders")}>
        {mailAccounts().map(({ id, name }) => <AccountFolders key={id} id={id} name={name} />)}
      </nav>
      <Storage />
    </>
  );
}
