// Decides what happens to the tables of a message that is too wide. Columns of data stay beside each other, and scroll.
// Only the columns of a layout go below each other.

/** A cell with more characters holds running text. */
const PROSE_CHARACTERS = 160;
/** A cell with fewer may be a label or a value, which means nothing without its column. */
const VALUE_CHARACTERS = 80;
const CRAMPED_PIXELS = 240;

const lengthOf = (cell: HTMLElement) => cell.textContent.replace(/\s+/g, " ").trim().length;
const hasPicture = (cell: HTMLElement) => cell.querySelector("img") !== null;
const filledCells = (row: HTMLTableRowElement) => Array.from(row.cells).filter((cell) => lengthOf(cell) > 0 || hasPicture(cell));

function hasRules(cell: HTMLElement): boolean {
  const { borderTopWidth, borderBottomWidth, borderLeftWidth } = getComputedStyle(cell);
  return [borderTopWidth, borderBottomWidth, borderLeftWidth].some((width) => parseFloat(width) > 0);
}

/** Returns whether a table certainly only places pictures and texts. */
function isLayout(table: HTMLTableElement): boolean {
  if (table.tHead ?? table.caption ?? table.querySelector(":scope > * > tr > th")) return false;
  const rows = Array.from(table.rows, filledCells).filter((cells) => cells.length > 1);
  const cells = rows.flat();
  const isBlock = (cell: HTMLElement) => lengthOf(cell) >= VALUE_CHARACTERS || (hasPicture(cell) && !/\d/.test(cell.textContent));
  if (!cells.every(isBlock)) return false;
  if (table.getAttribute("role") === "presentation") return true;
  return !cells.some(hasRules) && (rows.length < 2 || rows.every((row) => row.length === 2 && row.some(hasPicture)));
}

/** Fits the tables of a message that is already narrowed. Returns whether columns are to go below each other. */
export function fitTables(body: HTMLElement, isTooWide: () => boolean): boolean {
  const tables = Array.from(body.querySelectorAll("table"));
  const layouts = new Set(tables.filter(isLayout));
  // A table around other tables is a page, unless it has several rows of columns.
  const isData = (table: HTMLTableElement) => !table.querySelector("table") || Array.from(table.rows).filter((row) => filledCells(row).length > 2).length > 1;
  const data = tables.filter((table) => !layouts.has(table) && isData(table));
  const cells = data.flatMap((table) => Array.from(table.rows).flatMap((row) => (row.cells.length > 1 ? Array.from(row.cells) : [])));
  for (const cell of cells) {
    cell.toggleAttribute("data-prose", lengthOf(cell) > VALUE_CHARACTERS || "long" in cell.dataset || cell.querySelector("[data-long]") !== null);
  }
  const room = body.ownerDocument.documentElement.clientWidth;
  for (const table of data.filter(({ offsetWidth }) => offsetWidth > room)) addScroller(table);
  const stacksAll = isTooWide();
  const isCramped = (cell: HTMLElement) => (stacksAll || cell.offsetWidth < CRAMPED_PIXELS) && lengthOf(cell) > PROSE_CHARACTERS;
  const rows = [...layouts].flatMap((table) => Array.from(table.rows)).filter(({ cells }) => cells.length > 1 && Array.from(cells).some(isCramped));
  for (const row of rows) {
    for (const element of [row, row.parentElement, row.closest("table")]) element?.setAttribute("data-stack", "");
  }
  return rows.length > 0;
}

/** Lets a table scroll by itself, so that the text around it keeps its size. */
function addScroller(table: HTMLTableElement): void {
  if (table.closest("[data-scrolls]")) return;
  const scroller = Object.assign(table.ownerDocument.createElement("div"), { tabIndex: 0 });
  scroller.dataset.scrolls = "";
  table.replaceWith(scroller);
  scroller.append(table);
}
