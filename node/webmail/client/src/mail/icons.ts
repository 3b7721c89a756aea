// The icons of folders.

import { AlarmClock, Archive, FilePen, Folder, type IconNode, Inbox, Send, ShieldAlert, Trash2 } from "lucide";

const OF_ROLES = new Map([
  ["inbox", Inbox],
  ["snoozed", AlarmClock],
  ["drafts", FilePen],
  ["sent", Send],
  ["archive", Archive],
  ["junk", ShieldAlert],
  ["trash", Trash2],
]);

export function folderIcon(role: string | null | undefined): IconNode {
  return OF_ROLES.get(role ?? "") ?? Folder;
}
