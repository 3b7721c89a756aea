// The objects of JMAP for Calendars and JSCalendar 2.0, as far as the webmail uses them, and their methods.

import type { Id } from "../core";
import type { Get, Put, Query } from "../core/jmap/standard";

export interface Calendar {
  id: Id;
  name: string;
  color: string | null;
  sortOrder: number;
  isDefault: boolean;
  isSubscribed: boolean;
  isVisible: boolean;
  defaultAlertsWithTime?: Record<string, Alert> | null;
  defaultAlertsWithoutTime?: Record<string, Alert> | null;
  myRights: { mayReadItems: boolean; mayWriteAll: boolean; mayDelete: boolean; mayActAsOwner: boolean };
}

export type Weekday = "su" | "mo" | "tu" | "we" | "th" | "fr" | "sa";

export interface Rule {
  frequency: string;
  interval?: number;
  count?: number;
  until?: string;
  byDay?: { day: Weekday; nthOfPeriod?: number }[];
  byMonthDay?: number[];
  byMonth?: string[];
  bySetPosition?: number[];
  byHour?: number[];
  byMinute?: number[];
  firstDayOfWeek?: Weekday;
}

export type Answer = "accepted" | "tentative" | "declined";

export interface Participant {
  calendarAddress: string;
  name?: string;
  kind?: string;
  roles?: Record<string, boolean>;
  participationStatus?: string;
  /** What has become of the last message to it. A code that begins with 3 or 5 is a failure. */
  scheduleStatus?: string[];
  expectReply?: boolean;
}

export interface Alert {
  action?: string;
  trigger?: { "@type"?: string; offset?: string; relativeTo?: string; when?: string };
}

export interface Link {
  href: string;
  title?: string;
  rel?: string;
  size?: number;
}

/** What an occurrence changes in its series, by JSON pointer. */
export type Override = Record<string, unknown>;

/** An event without its id. In a change, null removes a property. */
export interface EventData {
  uid: string;
  start: string;
  calendarIds?: Record<Id, boolean>;
  baseEventId?: Id | null;
  isOrigin?: boolean | null;
  isShortened?: boolean | null;
  method?: string | null;
  sequence?: number | null;
  updated?: string | null;
  title?: string | null;
  description?: string | null;
  descriptionContentType?: string | null;
  /** This and the next three are Sterna's own. */
  htmlDescription?: string | null;
  comment?: string | null;
  contact?: string | null;
  resources?: string | null;
  duration?: string | null;
  timeZone?: string | null;
  endTimeZone?: string | null;
  showWithoutTime?: boolean | null;
  recurrenceId?: string | null;
  recurrenceIdTimeZone?: string | null;
  recurrenceRule?: Rule | null;
  recurrenceOverrides?: Record<string, Override> | null;
  locations?: Record<string, { name?: string; coordinates?: string }> | null;
  mainLocationId?: string | null;
  virtualLocations?: Record<string, { uri?: string; name?: string }> | null;
  links?: Record<string, Link> | null;
  keywords?: Record<string, boolean> | null;
  participants?: Record<string, Participant> | null;
  organizerCalendarAddress?: string | null;
  alerts?: Record<string, Alert> | null;
  status?: string | null;
  freeBusyStatus?: string | null;
  privacy?: string | null;
}

export interface CalendarEvent extends EventData {
  id: Id;
}

export type Changes = Partial<EventData>;

interface Condition {
  after?: string;
  before?: string;
  text?: string;
  uid?: string;
}

declare module "../core/jmap/methods" {
  interface Methods {
    "Calendar/get": Get<Calendar>;
    "Calendar/set": Put<Calendar, Partial<Calendar>, { onDestroyRemoveEvents?: boolean }>;
    "CalendarEvent/get": Get<CalendarEvent, { reduceParticipants?: boolean }>;
    "CalendarEvent/set": Put<CalendarEvent, EventData, { sendSchedulingMessages?: boolean; undelete?: boolean; undeleteEtag?: string; withEtags?: boolean }>;
    "CalendarEvent/query": Query<Condition, { expandRecurrences?: boolean; timeZone?: string }>;
    "CalendarEvent/parse": {
      args: { accountId: Id; blobIds: Id[] };
      result: { parsed: Record<Id, EventData[]> | null };
    };
    "CalendarEvent/applyMessage": {
      args: { accountId: Id; blobId: Id; attendee?: string };
      result: { outcome: "applied" | "unchanged" | "outdated" | "refused" };
    };
    "ParticipantIdentity/get": Get<{ id: Id; name: string; calendarAddress: string }>;
    "Principal/getAvailability": {
      args: { accountId: Id; id: Id; utcStart: string; utcEnd: string; withoutUid?: string };
      result: { list: { utcStart: string; utcEnd: string; busyStatus: string }[] };
    };
  }
}
