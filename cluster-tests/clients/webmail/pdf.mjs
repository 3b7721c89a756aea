// Reads what Chromium has drawn into a PDF.

import { inflateSync } from 'node:zlib';

/** Returns the letters on all pages, without spaces. They are read with each font, so only one reading is right. */
export function lettersIn(pdf) {
  const streams = [...pdf.toString('latin1').matchAll(/FlateDecode[^]*?stream\n([^]*?)\nendstream/g)].map(([, data]) => inflateSync(Buffer.from(data, 'latin1')).toString('latin1'));
  const strings = streams.flatMap((stream) => [...stream.matchAll(/<([\dA-F]+)> Tj/g)].map(([, hex]) => hex));
  return streams.filter((stream) => stream.includes('begincmap')).map((font) => {
    const letters = new Map();
    const entries = font.slice(font.indexOf('endcodespacerange')).matchAll(/^<(\w+)>(?: <(\w+)>)? <(\w{4})>$/gm);
    for (const [, first, last = first, letter] of entries) {
      const [from, to, code] = [first, last, letter].map((hex) => parseInt(hex, 16));
      for (let glyph = from; glyph <= to; glyph++) letters.set(glyph, String.fromCharCode(code + glyph - from));
    }
    const digits = /begincodespacerange\s+<(\w+)>/.exec(font)[1].length;
    return strings.join('').replace(new RegExp(`.{${digits}}`, 'g'), (glyph) => letters.get(parseInt(glyph, 16)) ?? '');
  }).join('\n').replaceAll(' ', '');
}
