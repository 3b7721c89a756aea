// The place of an event.

import type { EventData } from "./types";

/** Returns the id of the location that programs show, and its name. */
export function placeOf(event: EventData): [id: string | undefined, name: string] {
  const named = Object.entries(event.locations ?? {}).filter(([, location]) => location.name);
  const [id, location] = named.find(([key]) => key === event.mainLocationId) ?? named[0] ?? [];
  return [id, location?.name ?? ""];
}
