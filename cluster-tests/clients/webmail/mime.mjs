// Writes test messages.

import { createHash, createPrivateKey, sign } from 'node:crypto';

/** A sender outside the company, whose SPF record passes. */
export const OUTSIDER = 'orders@partner.test';

/** Returns `a@b` of `Name <a@b>`. */
export function addressIn(mailbox) {
  return /<([^<>]*)>$/.exec(mailbox)?.[1] ?? mailbox;
}

function encodeWords(text) {
  if (/^[ -~]*$/.test(text)) return text;
  return text.match(/.{1,11}/gsu).map((piece) => `=?utf-8?B?${Buffer.from(piece).toString('base64')}?=`).join('\r\n ');
}

function mailboxes(list) {
  const encode = (mailbox) => mailbox.replace(/^(.*\P{ASCII}.*) (?=<[^<>]*>$)/u, (_, name) => `${encodeWords(name)} `);
  return [list].flat().map(encode).join(',\r\n ');
}

function leaf(type, content, ...headers) {
  const lines = Buffer.from(content).toString('base64').match(/.{1,76}/g) ?? [];
  return [`Content-Type: ${type}`, 'Content-Transfer-Encoding: base64', ...headers, '', ...lines].join('\r\n');
}

function multipart(subtype, parts) {
  if (parts.length === 1) return parts[0];
  const boundary = crypto.randomUUID();
  return [`Content-Type: multipart/${subtype}; boundary="${boundary}"`, '', ...parts.flatMap((part) => [`--${boundary}`, part]), `--${boundary}--`].join('\r\n');
}

function attachment({ name, type = 'application/octet-stream', content, cid }) {
  const escaped = name && encodeURIComponent(name).replaceAll(/['()*]/g, (character) => `%${character.charCodeAt(0).toString(16)}`);
  const disposition = `Content-Disposition: ${cid ? 'inline' : 'attachment'}${name ? `; filename*=utf-8''${escaped}` : ''}`;
  const headers = [disposition, ...(cid ? [`Content-ID: <${cid}>`] : [])];
  // RFC 2046 §5.2.1 allows no base64 for a message.
  return type === 'message/rfc822' ? [`Content-Type: ${type}`, ...headers, '', content].join('\r\n') : leaf(type, content, ...headers);
}

/** Returns the text of a message. A string, a Buffer and the property `raw` are such a text already. */
export function mime(message) {
  if (typeof message === 'string' || Buffer.isBuffer(message)) return message;
  if (message.raw) return message.raw;
  const { from = OUTSIDER, to, cc, subject = 'Hello', html, text = html ? undefined : 'Hello.', headers = [], attachments = [] } = message;
  const { messageId = `${crypto.randomUUID()}@partner.test`, inReplyTo, date = Date.now() } = message;
  const bracket = (id) => `<${id.replaceAll(/^<|>$/g, '')}>`;
  const bodies = Object.entries({ plain: text, html }).filter(([, body]) => body !== undefined);
  const body = multipart('alternative', bodies.map(([subtype, content]) => leaf(`text/${subtype}; charset=utf-8`, content)));
  const related = multipart('related', [body, ...attachments.filter(({ cid }) => cid).map(attachment)]);
  const fields = {
    From: mailboxes(from),
    To: to && mailboxes(to),
    Cc: cc && mailboxes(cc),
    Subject: encodeWords(subject),
    Date: new Date(date).toUTCString().replace('GMT', '+0000'),
    'Message-ID': bracket(messageId),
    'In-Reply-To': inReplyTo && bracket(inReplyTo),
    References: inReplyTo && !headers.some((line) => /^References:/i.test(line)) && bracket(inReplyTo),
    'MIME-Version': '1.0',
  };
  const lines = Object.entries(fields).filter(([, value]) => value).map(([name, value]) => `${name}: ${value}`);
  return [...lines, ...headers, multipart('mixed', [related, ...attachments.filter(({ cid }) => !cid).map(attachment)]), ''].join('\r\n');
}

/** The Ed25519 key whose seed is all zeros. The tests' name server has it for the selector `news` of partner.test. */
const DKIM_KEY = createPrivateKey({ key: Buffer.from(`302e020100300506032b657004220420${'00'.repeat(32)}`, 'hex'), format: 'der', type: 'pkcs8' });

/** Returns the text of a message with a DKIM signature of partner.test over the named fields, which must not be folded. */
export function signed(message, names) {
  const text = mime(message);
  const hash = (data) => createHash('sha256').update(data).digest();
  const body = text.slice(text.indexOf('\r\n\r\n') + 4);
  const field = `DKIM-Signature: v=1; a=ed25519-sha256; d=partner.test; s=news; h=${names.join(':')}; bh=${hash(body).toString('base64')}; b=`;
  const covered = names.map((name) => text.split('\r\n').find((line) => line.startsWith(`${name}:`)));
  return `${field}${sign(null, hash([...covered, field].join('\r\n')), DKIM_KEY).toString('base64')}\r\n${text}`;
}
