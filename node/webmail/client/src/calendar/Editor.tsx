// The dialog that creates and edits an event.

import { useSignal } from "@preact/signals";
import { useState } from "preact/hooks";
import { isValidAddress } from "../contacts";
import { errorText, isolate, randomId, t } from "../core";
import { Banner, Button, Checkbox, Dialog, Select, TextArea, TextField, confirm, loadForEditor, showDialog, toastError } from "../ui";
import { saveEdit, saveNew } from "./actions";
import { type OwnedCalendar, actsAsOwner, calendarKey, calendars, defaultCalendar, knownCalendars, ownerNote } from "./calendars";
import { defaultReminder } from "./default-reminders";
import { descriptionOf, isFormatted } from "./description";
import { type Draft, type DraftTimes, draftOf, invitedBy, isSame, timesOf } from "./draft";
import { type Entry, type Opened, mayEdit, openEntry } from "./entries";
import { titleOf, whenText } from "./format";
import { MeetingFields } from "./MeetingFields";
import type { Person } from "./people";
import { ReminderField } from "./ReminderField";
import { RepeatFields } from "./RepeatFields";
import { HOUR, at, dayOf, today, toLocal, userZone } from "./time";
import { TimeFields, endsBeforeStart } from "./TimeFields";

interface Props {
  before: Draft;
  /** Those that can take the event; `calendar` is its present one. */
  choices: OwnedCalendar[];
  calendar: OwnedCalendar;
  opened?: Opened;
  /** The title that was typed while the editor loaded. */
  typed?: string;
  onClose: () => void;
}

function problemOf(draft: Draft, before: Draft): string | undefined {
  const wrong = invitedBy(draft).find(({ email }) => !isValidAddress(email) && !invitedBy(before).some((old) => old.email === email));
  const until = draft.repeat !== "kept" && !isSame(draft.repeat, before.repeat) && draft.repeat?.until;
  if (wrong) return t("“{address}” is not a mail address.", { address: isolate(wrong.email) });
  if (until && until < dayOf(draft.start)) return t("The last date is before the start.");
  return endsBeforeStart(draft) ? t("The end is before the start.") : undefined;
}

function CalendarField(props: { choices: OwnedCalendar[]; calendar: OwnedCalendar; onChoice: (chosen: OwnedCalendar) => void }) {
  const { choices, calendar, onChoice } = props;
  const options = choices.map((one) => ({
    value: calendarKey(one),
    label: [one.name, ownerNote(one) ?? []].flat().map(isolate).join(" · "),
  }));
  const choose = (key: string) => onChoice(choices.find((one) => calendarKey(one) === key) ?? calendar);
  return <Select label={t("Calendar")} value={calendarKey(calendar)} options={options} onValue={choose} />;
}

function Fields({ draft, onChange, before, calendar, choices, opened }: Props & { draft: Draft; onChange: (changes: Partial<Draft>) => void }) {
  if (opened && !mayEdit(opened)) {
    return (
      <div>
        <h3><bdi>{titleOf(opened)}</bdi></h3>
        <p>{whenText(opened.event)}</p>
        <p class="muted small">{t("Only the organizer can change the meeting itself.")}</p>
      </div>
    );
  }
  const onTimes = ({ isAllDay, start, end, zone }: DraftTimes) => {
    const reminder = isAllDay === before.isAllDay ? before.reminder : defaultReminder(choices, calendar, isAllDay);
    onChange({ isAllDay, start, end, zone, ...(isAllDay !== draft.isAllDay && { reminder }) });
  };
  return (
    <>
      <TextField label={t("Title")} value={draft.title} onValue={(title) => onChange({ title })} autofocus autocomplete="off" dir="auto" />
      <TimeFields times={draft} onTimes={onTimes} />
      {!opened?.series.recurrenceId && (
        <RepeatFields draft={draft} canKeep={before.repeat === "kept"} onRepeat={(repeat) => onChange({ repeat })} />
      )}
      {actsAsOwner(calendar) && <MeetingFields draft={draft} before={before} owner={calendar.owner} opened={opened} onChange={onChange} />}
      <TextField label={t("Place")} value={draft.place} onValue={(place) => onChange({ place })} autocomplete="off" dir="auto" />
      <TextArea
        label={t("Description")}
        hint={opened && isFormatted(opened.event) && t("If you change this text, it loses its formatting and images.")}
        rows={3}
        value={draft.description}
        onValue={(description) => onChange({ description })}
        dir="auto"
      />
    </>
  );
}

function Editor(props: Props) {
  const { before, choices, opened, onClose } = props;
  // A signal, because the field for guests reports its last entry within the event that submits the form.
  const state = useSignal({ ...before, title: props.typed ?? before.title });
  const isSaving = useSignal(false);
  const [calendar, setCalendar] = useState(props.calendar);
  const [problem, setProblem] = useState<string>();
  // Saving again after a failure must not create a second event.
  const [uid] = useState(randomId);
  const draft = state.value;
  const onChange = (changes: Partial<Draft>) => void (state.value = { ...state.value, ...changes });
  const chooseCalendar = (chosen: OwnedCalendar) => {
    setCalendar(chosen);
    onChange({ calendarId: chosen.id, ...(!actsAsOwner(chosen) && { guests: [], optionalGuests: [], room: null, isPrivate: false }) });
  };
  const store = async (after: Draft) => {
    if (opened) return saveEdit(await openEntry(opened), before, after);
    return saveNew(calendar, after, uid);
  };
  const save = async () => {
    const wrong = problemOf(state.value, before);
    setProblem(wrong);
    if (wrong || isSaving.value) return;
    isSaving.value = true;
    const isSaved = await store(state.value).catch((error: unknown) => setProblem(errorText(error)));
    isSaving.value = false;
    if (isSaved) onClose();
  };
  const cancel = async () => {
    const question = { title: t("Discard your changes?"), action: t("Discard"), danger: true };
    if (isSame(before, state.value) || (await confirm(question))) onClose();
  };
  const invites = !opened && invitedBy(draft).length > 0;
  const footer = (
    <>
      {problem && <div class="event-problem" role="alert"><Banner tone="bad">{problem}</Banner></div>}
      <Button onClick={() => void cancel()}>{t("Cancel")}</Button>
      <Button type="submit" variant="primary" busy={isSaving.value}>{invites ? t("Save and invite") : t("Save")}</Button>
    </>
  );
  return (
    <Dialog title={opened ? t("Edit event") : t("New event")} size="large" class="event-editor" footer={footer} onClose={() => void cancel()} onSubmit={() => void save()}>
      <div class="stack">
        <Fields {...props} calendar={calendar} draft={draft} onChange={onChange} />
        <div class="event-columns">
          <CalendarField choices={choices} calendar={calendar} onChoice={chooseCalendar} />
          <ReminderField draft={draft} onChange={onChange} />
        </div>
        <div class="row event-wrap">
          <Checkbox label={t("Show me as busy")} checked={!draft.isFree} onValue={(isBusy) => onChange({ isFree: !isBusy })} />
          {actsAsOwner(calendar) && <Checkbox label={t("Private")} checked={draft.isPrivate} onValue={(isPrivate) => onChange({ isPrivate })} />}
        </div>
      </div>
    </Dialog>
  );
}

const show = (props: Omit<Props, "onClose">) => showDialog((close) => <Editor {...props} onClose={() => close()} />);

/** Returns the hour that a new event on a day has at first: the next full one today, and else nine o'clock. */
export function usualTimes(day: string): DraftTimes {
  const start = day === today() ? `${toLocal(Date.now() + HOUR).slice(0, 13)}:00:00` : at(day, "09:00:00");
  return timesOf({ start, duration: "PT1H", timeZone: userZone() });
}

/** Opens the editor for a new event, and resolves when it is closed. */
export async function editNew(given: Partial<Draft>): Promise<void> {
  try {
    const known = calendars.peek();
    const field = { label: t("Title"), value: given.title ?? "" };
    const loaded = known ? { data: known } : await loadForEditor({ title: t("New event"), field }, knownCalendars());
    if (!loaded) return;
    const { data: all, typed } = loaded;
    const calendar = defaultCalendar(all);
    if (!calendar) throw new Error(t("You have no calendar that you may change."));
    const usual = { reminder: defaultReminder(all, calendar, given.isAllDay === true), isFree: given.isAllDay === true };
    const blank = draftOf({ uid: "", start: at(today()) });
    const before = { ...blank, ...usualTimes(today()), ...usual, calendarId: calendar.id, ...given };
    await show({ before, typed, calendar, choices: all.filter(({ myRights }) => myRights.mayWriteAll) });
  } catch (error) {
    toastError(error);
  }
}

export function newEvent(given: { title?: string; guests?: Person[] }): void {
  void editNew({ title: given.title ?? "", guests: given.guests ?? [] });
}

/** `whole` is the whole event, if the page has it. */
export async function editEntry(entry: Pick<Entry, "event" | "calendar">, whole?: Opened): Promise<void> {
  try {
    const all = await knownCalendars();
    const field = mayEdit(entry) ? { label: t("Title"), value: entry.event.title ?? "" } : undefined;
    const loaded = whole ? { data: whole } : await loadForEditor({ title: t("Edit event"), field }, openEntry(entry));
    if (!loaded) return;
    const opened = loaded.data;
    const typed = loaded.typed === field?.value ? undefined : loaded.typed;
    const { calendar, event, series } = opened;
    if (event.isShortened) throw new Error(t("This event is too large to show in full or to edit here."));
    const choices = all.filter(({ owner, myRights }) => owner.accountId === calendar.owner.accountId && myRights.mayWriteAll);
    await show({ before: { ...draftOf(event, series), description: descriptionOf(event) }, typed, calendar, choices, opened });
  } catch (error) {
    toastError(error);
  }
}
