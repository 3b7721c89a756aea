// Office content in the markup of the programs that write it, and what a reader must find of it.
//
// Each word occurs once. `rows` has the first word of each cell, below the headings. `leftward` has words that must
// run from right to left. Each picture has one colour. `links` has the target of each linked word.

import { deflateSync } from 'node:zlib';

function crc32(bytes) {
  let crc = ~0;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb88320 : 0);
  }
  return ~crc >>> 0;
}

function png(color, side = 40) {
  const number = (value) => Buffer.from(value.toString(16).padStart(8, '0'), 'hex');
  const chunk = (type, data) => {
    const typed = Buffer.concat([Buffer.from(type), data]);
    return Buffer.concat([number(data.length), typed, number(crc32(typed))]);
  };
  const row = [0, ...Array(side).fill(color).flat()];
  const header = Buffer.concat([number(side), number(side), Buffer.from([8, 2, 0, 0, 0])]);
  const dots = deflateSync(Buffer.from(Array(side).fill(row).flat()));
  return Buffer.concat([Buffer.from('89504e470d0a1a0a', 'hex'), chunk('IHDR', header), chunk('IDAT', dots), chunk('IEND', Buffer.alloc(0))]);
}

const ORANGE = [240, 140, 20];
const TEAL = [20, 170, 160];
const dataUrl = (color) => `data:image/png;base64,${png(color).toString('base64')}`;

const REMARK = `Remark ${Array.from({ length: 24 }, (_, at) => `detail${at}`).join(' ')}`;
const CELLS = [
  ['Article', 'Ordered', 'Shipped', 'Returned', 'Price', 'Comment'],
  ['Bolts', '4041', '3031', '1011', '7071', REMARK],
  ['Washers', '', '5051', '', '8081', 'Urgent'],
];
const LEFTWARD = ['Acme', 'שלום', 'עולם'];
const TABLE_AND_DIRECTION = { rows: CELLS.map((row) => row.map((cell) => cell.split(' ')[0])), leftward: LEFTWARD };

const table = (start, cell) => `${start}${CELLS.map((row, at) => `<tr>${row.map((text) => cell(text, at === 0)).join('')}</tr>`).join('\n')}</table>`;
const wordsOf = (...texts) => [...texts, ...CELLS.flat(), ...LEFTWARD].flatMap((text) => text.match(/\S+/g) ?? []);

const WORD_HEAD = `<html xmlns:v="urn:schemas-microsoft-com:vml" xmlns:o="urn:schemas-microsoft-com:office:office"><head>
  <meta name=Generator content="Microsoft Word 15"><style><!-- p.MsoNormal {margin:0;font-size:11.0pt;font-family:"Calibri",sans-serif}
  span.Warning {color:#C00000} a:link {color:#0563C1} --></style></head>`;
const WORD_TEXT = `<p class=MsoNormal><span style='color:black'>Quarterly</span> <span style='color:#1F497D'>figures</span> <span class=Warning>overdue</span>
  <span style='color:windowtext;background:yellow;mso-highlight:yellow'>marked</span><o:p></o:p></p>
  ${table('<table class=MsoTableGrid border=1 cellspacing=0 cellpadding=0 width=900 style=\'width:675pt;border-collapse:collapse\'>', (text, isHeading) => (
    `<td width=150 valign=top style='width:112.5pt;padding:0 5.4pt${isHeading ? ';background:#1F3864' : ''}'><p class=MsoNormal><span
    style='color:${isHeading ? 'white' : 'black'}'>${text}<o:p>${text ? '' : '&nbsp;'}</o:p></span></p></td>`))}
  <p class=MsoNormal dir=RTL style='text-align:right;direction:rtl;unicode-bidi:embed'><span dir=LTR>Acme</span> <span lang=HE>שלום עולם</span></p>
  <p class=MsoNormal><a href="https://partner.test/plan?a=1&amp;b=2">roadmap</a> <a href="file://fs01/offer.xlsx">spreadsheet</a> <a href="sip:desk@partner.test">hotline</a></p>`;
const WORD_WORDS = 'Quarterly figures overdue marked roadmap spreadsheet hotline';
const WORD_LINKS = { roadmap: 'https://partner.test/plan?a=1&b=2', spreadsheet: 'file://fs01/offer.xlsx', hotline: 'sip:desk@partner.test' };

/** A message from Outlook, with a button as newsletters have it. */
export const MESSAGE = {
  ...TABLE_AND_DIRECTION,
  html: `${WORD_HEAD}<body lang=EN-US><div class=WordSection1>${WORD_TEXT}
    <p class=MsoNormal><img width=40 height=40 src="cid:image001.png@01DB"> <img width=40 height=40 src="${dataUrl(TEAL)}">
    <a href="https://partner.test/approve" style="color:#fff;background:var(--b,#0a58ca);padding:4px">Approve</a> Regards</p></div></body></html>`,
  attachments: [{ name: 'image001.png', type: 'image/png', content: png(ORANGE), cid: 'image001.png@01DB' }],
  words: wordsOf(WORD_WORDS, 'Approve Regards'),
  pictures: [ORANGE, TEAL],
  links: { ...WORD_LINKS, Approve: 'https://partner.test/approve' },
};

const CLAUSES = Array.from({ length: 150 }, (_, at) => `Clause${at}`);

/** The same, followed by several pages. */
export const LONG_MESSAGE = {
  ...MESSAGE,
  html: MESSAGE.html.replace('</div></body>', `${CLAUSES.map((word) => `<p class=MsoNormal>${word}</p>`).join('')}$&`),
  words: [...MESSAGE.words, ...CLAUSES],
};

const wordPicture = (number) => `<!--[if gte vml 1]><v:shape id="Picture_${number}" style='width:30pt;height:30pt'><v:imagedata src="file:///C:/Temp/clip_image00${number}.png"/></v:shape><![endif]--><![if !vml]><img
  width=40 height=40 src="file:///C:/Temp/clip_image00${number}.png" v:shapes="Picture_${number}"><![endif]>`;
const rtfPicture = (color) => `{\\*\\shppict{\\pict\\picwgoal600\\pngblip ${png(color).toString('hex')}}}{\\nonshppict{\\pict\\wmetafile8 0100}}`;

/** Word's clipboard without its RTF. The HTML only names the pictures. */
export const FROM_WORD = {
  ...TABLE_AND_DIRECTION,
  html: `${WORD_HEAD}<body><!--StartFragment-->${WORD_TEXT}<p class=MsoNormal>${[1, 2, 3].map(wordPicture).join(' ')} Regards</p><!--EndFragment--></body></html>`,
  words: wordsOf(WORD_WORDS, 'Regards'),
  pictures: [],
  lostPictures: 3,
  links: WORD_LINKS,
};

/** The RTF has the pictures. One of them is a metafile, which no browser draws. */
export const FROM_WORD_WITH_RTF = {
  ...FROM_WORD,
  rtf: `{\\rtf1${rtfPicture(ORANGE)}{\\pict\\picwgoal600\\emfblip 0100}${rtfPicture(TEAL)}}`,
  pictures: [ORANGE, TEAL],
  lostPictures: 1,
};

const span = (text, style = 'color:#000000;background-color:transparent') => `<span style="font-size:11pt;font-family:Arial,sans-serif;${style};font-weight:400;white-space:pre-wrap">${text}</span>`;
const paragraph = (content, direction = 'ltr') => `<p dir="${direction}" style="line-height:1.38;margin-top:0pt;margin-bottom:0pt">${content}</p>`;

/** The clipboard of Google Docs. */
export const FROM_DOCS = {
  ...TABLE_AND_DIRECTION,
  html: `<meta charset="utf-8"><b style="font-weight:normal" id="docs-internal-guid-5d1c">${[
    paragraph(span('Minutes ') + span('decided ', 'color:#38761d') + span('marked', 'color:#000000;background-color:#ffff00')),
    `<div dir="ltr" align="left">${table('<table style="border:none;border-collapse:collapse">', (text, isHeading) => (
      `<td style="border:solid #000000 1pt;vertical-align:top;padding:5pt${isHeading ? ';background-color:#434343' : ''}">${
        text ? paragraph(span(text, isHeading ? 'color:#ffffff;background-color:transparent' : undefined)) : '<br>'}</td>`))}</div>`,
    paragraph(span(LEFTWARD.join(' ')), 'rtl'),
    paragraph(`<a href="https://partner.test/minutes#h.1" style="text-decoration:none">${span('agenda', 'color:#1155cc')}</a>${
      span(`<img src="${dataUrl(TEAL)}" width="40" height="40">`)}${span(' Regards')}`),
  ].join('')}</b>`,
  words: wordsOf('Minutes decided marked agenda Regards'),
  pictures: [TEAL],
  links: { agenda: 'https://partner.test/minutes#h.1' },
};
