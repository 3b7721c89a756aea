// Finds the calendar part of a message, and the text that repeats it.

interface Part {
  type: string;
  name?: string | null;
  blobId?: string | null;
}

/** Returns the part of a message that `Invitation` is to show. */
export function invitationPart<P extends Part>(parts: readonly P[]): P | undefined {
  const readable = parts.filter((part) => part.blobId);
  return (
    readable.find(({ type }) => type.toLowerCase() === "text/calendar") ??
    readable.find(({ type, name }) => type.toLowerCase() === "application/ics" || /\.ics$/i.test(name ?? ""))
  );
}

/** The lines with which Sterna's own messages begin. They say what the card shows. */
const SUMMARY =
  /^(?:Invitation|Updated invitation|Cancelled|Accepted|Declined|Tentative|Answer): .*\r?\n\r?\n(?:(?:When|One occurrence|Originally|Where|Organizer|Attendee): .*(?:\r?\n|$))+\s*/;

export const invitationSummary = (text: string): string => SUMMARY.exec(text)?.[0] ?? "";
