// The calendars in the sidebar: shows and hides them, and creates, renames and deletes them.

import { Pencil, Plus, Share2, Trash2 } from "lucide";
import { useState } from "preact/hooks";
import { errorText, isolate, start, t } from "../core";
import { Button, Dialog, IconButton, Menu, TextField, confirm, showDialog, toastError } from "../ui";
import { COLORS, type OwnedCalendar, calendarKey, createCalendar, destroyCalendar, ownerNote, updateCalendar } from "./calendars";

const SHARING_HREF = "/#/mine?tab=calendars";

function CalendarDialog({ calendar, color: usual, onClose }: { calendar?: OwnedCalendar; color: string; onClose: () => void }) {
  const [name, setName] = useState(calendar?.name ?? "");
  const [color, setColor] = useState(usual);
  const [isSaving, setSaving] = useState(false);
  const [error, setError] = useState<string>();
  const save = () => {
    if (isSaving) return;
    setSaving(true);
    const changes = { name: name.trim(), ...(color !== usual && { color }) };
    const saved = calendar ? updateCalendar(calendar, changes) : createCalendar(start.accountId, changes.name, color);
    saved.then(onClose, (failure: unknown) => setError(errorText(failure))).finally(() => setSaving(false));
  };
  const names = [t("Teal"), t("Blue"), t("Violet"), t("Pink"), t("Red"), t("Orange"), t("Green"), t("Grey")];
  const footer = (
    <>
      <Button onClick={onClose}>{t("Cancel")}</Button>
      <Button type="submit" variant="primary" busy={isSaving}>{t("Save")}</Button>
    </>
  );
  return (
    <Dialog title={calendar ? t("Edit calendar") : t("New calendar")} size="small" footer={footer} onClose={onClose} onSubmit={save}>
      <div class="stack">
        <TextField label={t("Name")} value={name} onValue={setName} error={error} required pattern=".*\S.*" maxLength={100} autofocus />
        <div class="calendar-colors" role="radiogroup" aria-label={t("Colour")}>
          {COLORS.map((one, place) => (
            <input key={one} type="radio" name="color" aria-label={names[place]} style={{ "--color": one }} checked={one === color} onChange={() => setColor(one)} />
          ))}
        </div>
      </div>
    </Dialog>
  );
}

const edit = (color: string, calendar?: OwnedCalendar) =>
  void showDialog((close) => <CalendarDialog calendar={calendar} color={color} onClose={() => close()} />);

async function remove(calendar: OwnedCalendar): Promise<void> {
  const title = t("Delete “{title}”?", { title: isolate(calendar.name) });
  const text = t("All its events are deleted too. The guests of its meetings are not told.");
  if (await confirm({ title, text, action: t("Delete"), danger: true })) await destroyCalendar(calendar).catch(toastError);
}

function Row({ calendar }: { calendar: OwnedCalendar }) {
  const { name, owner, myRights, isVisible, color } = calendar;
  const items = [
    { label: t("Name and colour"), icon: Pencil, run: () => edit(color, calendar) },
    owner.isUser && { label: t("Share, import or download"), icon: Share2, href: SHARING_HREF },
    myRights.mayDelete && { label: t("Delete"), icon: Trash2, danger: true, run: () => void remove(calendar) },
  ];
  const notes = [ownerNote(calendar) ?? [], myRights.mayWriteAll ? [] : t("Read only")].flat();
  const toggle = () => void updateCalendar(calendar, { isVisible: !isVisible }).catch(toastError);
  return (
    <li class="calendar-row">
      <label>
        <input type="checkbox" style={{ "--color": color }} checked={isVisible} onChange={toggle} />
        <span class="calendar-name">
          <bdi class="truncate">{name}</bdi>
          {notes.length > 0 && <span class="muted small truncate"> {notes.map(isolate).join(" · ")}</span>}
        </span>
      </label>
      <Menu small label={t("Options for {name}", { name })} items={items} />
    </li>
  );
}

export function CalendarList({ calendars }: { calendars: readonly OwnedCalendar[] }) {
  const rows = (isUser: boolean) =>
    calendars.filter(({ owner }) => owner.isUser === isUser).map((one) => <Row key={calendarKey(one)} calendar={one} />);
  const unused = COLORS.find((color) => calendars.every((one) => one.color !== color)) ?? COLORS[0];
  const shared = rows(false);
  return (
    <>
      <div class="calendar-list-heading">
        <h2 class="nav-heading">{t("My calendars")}</h2>
        <IconButton small icon={Plus} label={t("New calendar")} onClick={() => edit(unused)} />
      </div>
      <ul class="calendar-list">{rows(true)}</ul>
      {shared.length > 0 && (
        <>
          <h2 class="nav-heading">{t("Shared calendars")}</h2>
          <ul class="calendar-list">{shared}</ul>
        </>
      )}
    </>
  );
}
