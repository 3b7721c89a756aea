// Writes the files that the tests open: pictures, PDFs, signed mail and winmail.dat.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { deflateSync, gzipSync } from 'node:zlib';

const littleEndian = (...numbers) => Buffer.from(Uint32Array.from(numbers).buffer);
const bigEndian = (...numbers) => littleEndian(...numbers).swap32();

/** Returns a PNG with grey stripes. */
export function png(width, height) {
  const chunk = (name, data) => {
    const body = Buffer.concat([Buffer.from(name), data]);
    // The trailer of gzip has the same checksum.
    return [bigEndian(data.length), body, gzipSync(body).subarray(-8, -4).reverse()];
  };
  const row = Buffer.from(Array.from({ length: width + 1 }, (_, x) => x && 90 + (x % 120)));
  const header = Buffer.concat([bigEndian(width, height), Buffer.of(8, 0, 0, 0, 0)]);
  const chunks = [chunk('IHDR', header), chunk('IDAT', deflateSync(Buffer.concat(Array(height).fill(row)))), chunk('IEND', Buffer.of())];
  return Buffer.concat([Buffer.from('89504e470d0a1a0a', 'hex'), ...chunks.flat()]);
}

function rc4(key, data) {
  const state = Array.from({ length: 256 }, (_, at) => at);
  const swap = (one, other) => ([state[one], state[other]] = [state[other], state[one]]);
  let j = 0;
  for (let i = 0; i < 256; i++) swap(i, (j = (j + state[i] + key[i % key.length]) % 256));
  j = 0;
  return data.map((octet, at) => {
    const i = (at + 1) % 256;
    swap(i, (j = (j + state[i]) % 256));
    return octet ^ state[(state[i] + state[j]) % 256];
  });
}

/** ISO 32000-1 §7.6.3.3, algorithms 1, 2 and 4, for revision 2. */
function encryption(password) {
  const padding = Buffer.from('28bf4e5e4e758a4164004e56fffa01082e2e00b6d0683e802f0ca9fe6453697a', 'hex');
  const md5 = (...pieces) => createHash('md5').update(Buffer.concat(pieces)).digest();
  const key = md5(Buffer.concat([Buffer.from(password), padding], 32), Buffer.alloc(32), littleEndian(-4), Buffer.from('id')).subarray(0, 5);
  return {
    trailer: `/ID[(id)(id)]/Encrypt<</Filter/Standard/V 1/R 2/P -4/O<${'00'.repeat(32)}>/U<${rc4(key, padding).toString('hex')}>>>`,
    encrypt: (number, data) => rc4(md5(key, littleEndian(number).subarray(0, 3), Buffer.alloc(2)).subarray(0, 10), data),
  };
}

/** Returns a PDF with a script. Each page has its number, a red box, and 你好 in a font that is not embedded. */
export function pdf(pages, password) {
  const { trailer = '', encrypt = (_, data) => data } = password ? encryption(password) : {};
  const string = (text) => `<${encrypt(5, Buffer.from(text)).toString('hex')}>`;
  const descriptor = '<</Type/FontDescriptor/FontName/STSong-Light/Flags 6/FontBBox[0 -200 1000 900]/ItalicAngle 0/Ascent 880/Descent -120/StemV 90>>';
  const numbers = Array.from({ length: pages }, (_, at) => 6 + 2 * at);
  const objects = [
    "<</Type/Catalog/Pages 2 0 R/OpenAction<</S/JavaScript/JS(app.alert('ran'))>>>>",
    `<</Type/Pages/Count ${pages}/Kids[${numbers.map((number) => `${number} 0 R`).join(' ')}]/MediaBox[0 0 595 842]/Resources<</Font<</A 3 0 R/B 4 0 R>>>>>>`,
    '<</Type/Font/Subtype/Type1/BaseFont/Helvetica>>',
    '<</Type/Font/Subtype/Type0/BaseFont/STSong-Light/Encoding/GBK-EUC-H/DescendantFonts[5 0 R]>>',
    `<</Type/Font/Subtype/CIDFontType0/BaseFont/STSong-Light/CIDSystemInfo<</Registry${string('Adobe')}/Ordering${string('GB1')}/Supplement 2>>/FontDescriptor ${descriptor}>>`,
    ...numbers.flatMap((number, at) => {
      const content = encrypt(number + 1, Buffer.from(`BT /A 24 Tf 72 760 Td (Sheet ${at + 1}) Tj /B 24 Tf 0 -40 Td <c4e3bac3> Tj ET 1 0 0 rg 200 321 195 200 re f`));
      return [`<</Type/Page/Parent 2 0 R/Contents ${number + 1} 0 R>>`, `<</Length ${content.length}>>stream\n${content.toString('latin1')}\nendstream`];
    }),
  ];
  let text = '%PDF-1.4\n';
  let table = `xref\n0 ${objects.length + 1}\n0000000000 65535 f \n`;
  for (const [at, object] of objects.entries()) {
    table += `${String(text.length).padStart(10, '0')} 00000 n \n`;
    text += `${at + 1} 0 obj\n${object}\nendobj\n`;
  }
  return Buffer.from(`${text}${table}trailer\n<</Size ${objects.length + 1}/Root 1 0 R${trailer}>>\nstartxref\n${text.length}\n%%EOF\n`, 'latin1');
}

/** Returns the message that `openssl cms` makes of an entity. The certificate is in the file `cert`, and its key in `key`. */
export function cms(subject, entity, words) {
  const cwd = mkdtempSync(join(tmpdir(), 'cms-'));
  const openssl = (line) => execFileSync('openssl', line.split(' '), { cwd, encoding: 'latin1', stdio: 'pipe' });
  writeFileSync(join(cwd, 'entity'), entity);
  openssl('req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=Orders -keyout key -out cert');
  const message = openssl(`cms -in entity -from orders@partner.test -subject ${subject} ${words}`);
  rmSync(cwd, { recursive: true });
  return message.replaceAll(/\r?\n/g, '\r\n');
}

/** Returns a winmail.dat with RTF, in the compressed format with only literals, and files that may have a `cid`. */
export function winmail(rtf, files) {
  const attribute = (id, value) => [Buffer.of(2), littleEndian(id, value.length), value, Buffer.alloc(2)];
  const property = (tag, value) => Buffer.concat([littleEndian(1, tag, 1, value.length), value, Buffer.alloc(-value.length & 3)]);
  const runs = `${rtf}${' '.repeat(-rtf.length & 7)}`.match(/.{8}/gs);
  const end = bigEndian(((207 + 8 * runs.length) % 4096) << 4).subarray(2);
  const data = Buffer.concat([...runs.map((run) => Buffer.from(`\0${run}`)), Buffer.of(1), end]);
  const compressed = Buffer.concat([littleEndian(data.length + 12, 8 * runs.length), Buffer.from('LZFu'), littleEndian(0), data]);
  const attachments = files.flatMap(({ name, content, cid }) => [
    ...attribute(0x9002, Buffer.alloc(14)),
    ...attribute(0x8010, Buffer.from(name)),
    ...attribute(0x800f, Buffer.from(content)),
    ...(cid ? attribute(0x9005, property(0x3712001e, Buffer.from(cid))) : []),
  ]);
  return Buffer.concat([Buffer.from('789f3e220000', 'hex'), ...attribute(0x9003, property(0x10090102, compressed)), ...attachments]);
}
