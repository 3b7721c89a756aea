// Finds the direction of paragraphs, and states it in outgoing HTML: Outlook knows neither `dir=auto` nor `unicode-bidi`.

type Direction = "ltr" | "rtl";

/** The blocks of Unicode in which letters run from right to left, and the mark for that direction. */
const RIGHT_TO_LEFT = /[\u0590-\u08ff\u200f\ufb1d-\ufdff\ufe70-\ufefc\u{10800}-\u{10fff}\u{1e800}-\u{1efff}]/u;
const STRONG = /[\p{L}\u200e\u200f]/u;
const BLOCKS = "div, p, h1, h2, h3, h4, h5, h6, li, dt, dd, td, th, caption, pre, address, blockquote, ul, ol, table";

function stated(element: HTMLElement): Direction | undefined {
  const given = element.style.direction || element.dir;
  return given === "ltr" || given === "rtl" ? given : undefined;
}

/** Returns the direction of the first letter outside elements with a direction of their own, as `dir=auto` does. */
export function firstDirection(parent: Node): Direction | undefined {
  for (const child of parent.childNodes) {
    const letter = child instanceof Text ? STRONG.exec(child.data)?.[0] : undefined;
    if (letter) return RIGHT_TO_LEFT.test(letter) ? "rtl" : "ltr";
    const inner = child instanceof HTMLElement && !stated(child) && child.localName !== "bdi" ? firstDirection(child) : undefined;
    if (inner) return inner;
  }
  return undefined;
}

/** Gives each paragraph the direction that the editor shows. Text that runs only from left to right needs none. */
export function fixDirections(root: DocumentFragment): void {
  const isMixed = RIGHT_TO_LEFT.test(root.textContent);
  const visit = (parent: ParentNode, inherited: Direction | undefined) => {
    for (const element of parent.children) {
      if (!(element instanceof HTMLElement)) continue;
      const given = stated(element);
      const isParagraph = inherited === undefined && element.matches(BLOCKS) && !element.querySelector(BLOCKS);
      const isFound = given === undefined && (element.dir === "auto" || isParagraph);
      const direction = isFound && isMixed ? firstDirection(element) : given;
      if (direction) element.dir = direction;
      else element.removeAttribute("dir");
      visit(element, given ?? inherited);
    }
  };
  if (isMixed || root.querySelector("[dir]")) visit(root, undefined);
}
