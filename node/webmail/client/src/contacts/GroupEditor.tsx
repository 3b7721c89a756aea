// The editor of a group of contacts. It shows the members that have an address, and leaves the others in the group.

import { useMemo, useState } from "preact/hooks";

import { isolate, t } from "../core";
import { TextField } from "../ui";
import { placeOf } from "./books";
import type { Book, Group } from "./books";
import { nameOf } from "./card";
import { changeMembers, createCard, newUid } from "./changes";
import { EditorDialog } from "./EditorDialog";
import type { EditorProps } from "./EditorDialog";
import { addressesOf, memberIdsOf } from "./lookup";
import type { Member } from "./lookup";
import { RecipientField } from "./RecipientField";
import { isValidAddress, keyOf } from "./recipients";

export function GroupEditor({ existing, members, typed, ...dialog }: EditorProps<Group> & { members: Member[] }) {
  const oldName = existing ? nameOf(existing.card) : "";
  const before = useMemo(() => addressesOf(members), []);
  const uid = useMemo(newUid, []);
  const [name, setName] = useState(typed ?? oldName);
  const [recipients, setRecipients] = useState(before);
  const save = async ({ accountId, id: bookId }: Book) => {
    if (!name.trim()) throw new Error(t("Enter a name."));
    const known = new Set(before.map(keyOf));
    const added = recipients.filter((one) => !known.has(keyOf(one)));
    const wrong = added.find(({ email }) => !isValidAddress(email));
    if (wrong) throw new Error(t("{text}: not a valid address", { text: isolate(wrong.email) }));
    const joined = Object.fromEntries((await memberIdsOf(accountId, added)).map((id): [string, true] => [id, true]));
    const properties = {
      ...(name !== oldName && { name: { full: name.trim() } }),
      ...((!existing || bookId !== dialog.book.id) && { addressBookIds: { [bookId]: true } }),
    };
    if (!existing) return placeOf(accountId, await createCard(accountId, { ...properties, uid, kind: "group", members: joined }));
    const kept = new Set(recipients.map(keyOf));
    const left = members.filter(({ recipient }) => recipient && !kept.has(keyOf(recipient)));
    await changeMembers(existing, { ...Object.fromEntries(left.map((member) => [member.uid, null])), ...joined }, properties);
    return placeOf(accountId, existing.card.id);
  };
  return (
    <EditorDialog {...dialog} title={existing ? t("Edit group") : t("New group")} isChanged={name !== oldName || recipients !== before} save={save}>
      <TextField label={t("Name")} autofocus autocomplete="off" value={name} onValue={setName} />
      <RecipientField label={t("Members")} name="members" value={recipients} onChange={setRecipients} />
    </EditorDialog>
  );
}
