// Finds the quoted history at the end of an HTML message, by the marks that common mail programs leave.

const QUOTE = "blockquote[type=cite], .gmail_quote, .yahoo_quoted, .protonmail_quote, .sterna-quote";
/** Outlook and others put a header above the history, and do not enclose it. */
const HEADER = "#appendonsend, #divRplyFwdMsg, #mail-editor-reference-message-container, #isForwardContent";

/** Returns the elements that hold the history. There are none if the sender answers between or below quotes. */
export function findHistory(body: HTMLElement): HTMLElement[] {
  const mark = body.querySelector<HTMLElement>(`${QUOTE}, ${HEADER}`);
  if (!mark) return [];
  const previous = mark.previousElementSibling;
  const introduces = previous?.matches("div, p") && /^[^]{1,200}[:：]$/.test(previous.textContent.trim());
  // The element belongs to the frame's window, so `instanceof` would not know it.
  const siblings = Array.from(mark.parentElement?.querySelectorAll<HTMLElement>(":scope > *") ?? []);
  const from = siblings.indexOf(mark) - (introduces ? 1 : 0);
  const elements = siblings.slice(from, mark.matches(HEADER) ? undefined : siblings.indexOf(mark) + 1);
  const range = body.ownerDocument.createRange();
  range.selectNodeContents(body);
  range.setEndBefore(elements[0] ?? mark);
  const before = range.toString();
  range.selectNodeContents(body);
  range.setStartAfter(elements.at(-1) ?? mark);
  return before.trim() !== "" && range.toString().trim() === "" ? elements : [];
}
