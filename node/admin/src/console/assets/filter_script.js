// The Sieve script that the console writes: an absence note and simple rules. The script's first line stores
// these settings as JSON, so that the console can read them back. If another script was active before, the
// console's script includes it.

/** Name of the script. */
export const SCRIPT = 'Sterna console';
const HEAD = '# sterna-console ';
const BOUNDARY = '=_sterna-note';

/** The settings of a new script. */
export const EMPTY = { note: { active: false, subject: '', text: '', from: '', until: '' }, rules: [], include: null };

/** Returns `text` as a Sieve quoted string (RFC 5228 §2.4.2). */
function quote(text) {
  return `"${text.replace(/\r?\n/g, '\r\n').replace(/["\\]/g, '\\$&')}"`;
}

/** Returns the UTC offset of this browser's time zone on the given day, such as `+0200`. */
function zone(day) {
  const minutes = -new Date(`${day}T12:00`).getTimezoneOffset();
  const pad = (number) => String(number).padStart(2, '0');
  return `${minutes < 0 ? '-' : '+'}${pad(Math.floor(Math.abs(minutes) / 60))}${pad(Math.abs(minutes) % 60)}`;
}

/** Returns the last arguments of the command `vacation`: the text, with the HTML if the note has that. */
function reason({ text, html }) {
  if (!html) return quote(text);
  const part = (kind, body) => `--${BOUNDARY}\nContent-Type: text/${kind}; charset=utf-8\nContent-Transfer-Encoding: 8bit\n\n${body}\n`;
  return `:mime ${quote(`Content-Type: multipart/alternative; boundary="${BOUNDARY}"\n\n${part('plain', text)}${part('html', html)}--${BOUNDARY}--\n`)}`;
}

/** Writes the script. The note is sent from its first to its last day, both included. */
export function write({ note, rules, include }) {
  const lines = [HEAD + JSON.stringify({ note, rules, include }), 'require ["fileinto", "mailbox", "vacation", "date", "relational", "include"];'];
  if (note.active) {
    const limit = (day, relation) => day && `currentdate :zone "${zone(day)}" :value "${relation}" "date" "${day}"`;
    const days = [limit(note.from, 'ge'), limit(note.until, 'le')].filter(Boolean);
    const subject = note.subject ? `:subject ${quote(note.subject)} ` : '';
    lines.push(`if allof (${['true', ...days].join(', ')}) {`, `    vacation ${subject}${reason(note)};`, '}');
  }
  for (const { field, contains, folder } of rules) {
    const test = field === 'subject' ? `header :contains "subject" ${quote(contains)}` : `address :contains ${quote(field)} ${quote(contains)}`;
    lines.push(`if ${test} {`, `    fileinto :create ${quote(folder)};`, '    stop;', '}');
  }
  if (include) lines.push(`include :personal ${quote(include)};`);
  return `${lines.join('\r\n')}\r\n`;
}

/** Parses a script that [`write`] has written. Returns `undefined` for a script of another program. */
export function read(text) {
  if (!text.startsWith(HEAD)) return undefined;
  try {
    return { ...EMPTY, ...JSON.parse(text.slice(HEAD.length, text.indexOf('\n'))) };
  } catch {
    return undefined;
  }
}
