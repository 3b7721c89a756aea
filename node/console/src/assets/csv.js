// @ts-check
// Saves tables as CSV files (RFC 4180) for spreadsheets.

/**
 * Quotes a text. A spreadsheet would run a text that begins like a formula, so such a text gets an apostrophe first.
 * @param {string | number | null | undefined} value
 */
function cell(value) {
  if (typeof value !== 'string') return String(value ?? '');
  const text = /^[\t\r\n]|^\s*[=+\-@＝＋－＠]/.test(value) ? `'${value}` : value;
  return `"${text.replaceAll('"', '""')}"`;
}

/**
 * Returns one line of a file.
 * @param {(string | number | null | undefined)[]} cells
 */
export function csvLine(cells) {
  return `${cells.map(cell).join(',')}\r\n`;
}

/**
 * Lets the browser save these lines. Excel needs the byte order mark to read them as UTF-8.
 * @param {string} name without extension
 * @param {string[]} lines
 */
export function saveCsv(name, lines) {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob(['\ufeff', ...lines], { type: 'text/csv' }));
  link.download = `${name}.csv`;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}
