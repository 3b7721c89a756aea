// The parts of the webmail, and which of them a route shows.

import { computed } from "@preact/signals";
import { CalendarDays, type IconNode, Mail, Users } from "lucide";
import type { ComponentType } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { CalendarPage, searchCalendar } from "../calendar";
import { ScheduledView } from "../compose";
import { ContactsPage, ContactsSearch } from "../contacts";
import { CAPABILITY, hasCapability, route, t } from "../core";
import { MailPage, MailSearch, MailSidebar } from "../mail";
import { extraPage, SearchField, Workspace } from "../ui";

export interface Section {
  /** The first segment of its routes. */
  name: string;
  title: () => string;
  Page: ComponentType;
  Search: ComponentType;
  /** Its link in the top bar or the tabs. */
  tab?: { icon: IconNode; keys: string };
  /** What the server must offer. */
  capability?: string;
}

function MailSection() {
  return <Workspace sidebar={<MailSidebar />}>{route.value.path[0] === "scheduled" ? <ScheduledView /> : <MailPage />}</Workspace>;
}

function CalendarSearch() {
  const [, view, searched = ""] = route.value.path;
  const current = view === "search" ? searched : "";
  const [text, setText] = useState(current);
  useLayoutEffect(() => setText(current), [current]);
  return <SearchField label={t("Search events")} value={text} onValue={setText} onSubmit={searchCalendar} onClear={() => current && searchCalendar("")} />;
}

const MAIL: Section = { name: "mail", title: () => t("Mail"), Page: MailSection, Search: MailSearch, tab: { icon: Mail, keys: "g m" } };

const ALL: Section[] = [
  MAIL,
  {
    name: "calendar",
    title: () => t("Calendar"),
    Page: CalendarPage,
    Search: CalendarSearch,
    tab: { icon: CalendarDays, keys: "g c" },
    capability: CAPABILITY.calendars,
  },
  {
    name: "contacts",
    title: () => t("Contacts"),
    Page: ContactsPage,
    Search: ContactsSearch,
    tab: { icon: Users, keys: "g p" },
    capability: CAPABILITY.contacts,
  },
  { name: "settings", title: () => t("Settings"), Page: extraPage((loaded) => loaded.SettingsPage), Search: MailSearch },
];

export const sections = computed(() => ALL.filter(({ capability }) => !capability || hasCapability(capability)));

export const currentSection = computed(() => sections.value.find(({ name }) => name === route.value.path[0]) ?? MAIL);
