// What a person sees in a page, on paper, and in a received message. It shares no code with the webmail.
//
// A sight has `words`, each with its `text`, the `left`, `right`, `top` and `bottom` of its box, its `contrast`
// (WCAG 2), and the `target` of its link. `pictures` has a colour of each picture.

import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

import { newContext } from './browser.mjs';

/* global document, NodeFilter, findAll */

const DOTS_PER_POINT = 2;
/** An area of one colour counts as a picture on paper from this size. */
const PICTURE_DOTS = 400;
const HEBREW = /\p{Script=Hebrew}/u;

/** Returns the sight of the element at a place, or of the whole page. A frame on paper has white behind it. It runs in the page. */
export async function sightOf(selector, isOnPaper = false) {
  const root = selector ? findAll(selector)[0] : document.body;
  const brush = Object.assign(document.createElement('canvas'), { width: 1, height: 1 }).getContext('2d', { willReadFrequently: true });
  const dot = () => [...brush.getImageData(0, 0, 1, 1).data].slice(0, 3);
  const paint = (colors) => {
    for (const color of ['white', ...colors]) Object.assign(brush, { fillStyle: color }).fillRect(0, 0, 1, 1);
    return dot().map((part) => (part <= 10 ? part / 3294 : ((part / 255 + 0.055) / 1.055) ** 2.4)).reduce((sum, part, at) => sum + part * [0.2126, 0.7152, 0.0722][at], 0.05);
  };
  const styleOf = (element) => element.ownerDocument.defaultView.getComputedStyle(element);
  const above = (element) => element.parentElement ?? element.getRootNode().host ?? (isOnPaper ? null : element.ownerDocument.defaultView.frameElement);
  const zoomOf = (element) => (element && !element.matches('iframe') ? (Number(styleOf(element).zoom) || 1) * zoomOf(above(element)) : 1);
  /** Returns the box of an element, or of a range in it. Without `currentCSSZoom`, a browser gives that as if it had no zoom. */
  const boxOf = (element, range = element) => {
    const zoom = 'currentCSSZoom' in element ? 1 : zoomOf(element);
    const box = range.getBoundingClientRect();
    return Object.fromEntries(['left', 'right', 'top', 'bottom'].map((edge) => [edge, box[edge] * zoom]));
  };
  /** Returns the colours behind a word at `x`. A box is not behind what overflows it, unless it scrolls that. */
  const grounds = (element, x) => {
    if (!element) return [];
    const { backgroundColor, overflowX } = styleOf(element);
    const { left, right } = boxOf(element);
    const holds = x === undefined || overflowX !== 'visible' || element.matches('html, body');
    return [...grounds(above(element), holds ? undefined : x), ...(holds || (left <= x && x <= right) ? [backgroundColor] : [])];
  };
  /** Returns whether a box hides what is at `x`, and cannot be scrolled there. */
  const isCutOff = (element, x) => {
    if (!element || element.matches('iframe') || /auto|scroll/.test(styleOf(element).overflowX)) return false;
    const { left, right } = boxOf(element);
    return (styleOf(element).overflowX !== 'visible' && (x < left || right < x)) || isCutOff(above(element), x);
  };
  const isVisible = (element) => element.checkVisibility({ opacityProperty: true, visibilityProperty: true });
  const sight = { words: [], pictures: [] };

  function readWords(node) {
    const { parentElement: parent } = node;
    if (!parent || !isVisible(parent)) return;
    const range = node.ownerDocument.createRange();
    for (const { 0: text, index } of node.data.matchAll(/[\p{L}\d]+/gu)) {
      range.setStart(node, index);
      range.setEnd(node, index + text.length);
      const { left, right, top, bottom } = boxOf(parent, range);
      const behind = grounds(parent, (left + right) / 2);
      const ratio = paint([...behind, styleOf(parent).webkitTextFillColor]) / paint(behind);
      const target = parent.closest('a')?.getAttribute('href');
      if (right > left && !isCutOff(parent, (left + right) / 2)) sight.words.push({ text, left, right, top, bottom, target, contrast: Math.max(ratio, 1 / ratio) });
    }
  }

  async function readTree(top) {
    for (const nodes = root.ownerDocument.createTreeWalker(top, NodeFilter.SHOW_ELEMENT | NodeFilter.SHOW_TEXT); nodes.nextNode();) {
      const node = nodes.currentNode;
      if (node.nodeName === '#text') readWords(node);
      if (node.shadowRoot) await readTree(node.shadowRoot);
      if (node.localName !== 'img' || !isVisible(node) || !node.complete || node.naturalWidth === 0 || node.width === 0) continue;
      paint([]);
      brush.drawImage(node, 0, 0, 1, 1);
      sight.pictures.push(dot());
    }
  }

  await readTree(root);
  return sight;
}

let desk;

/** Returns the sight of a raw message's HTML in Chromium, on white and without a network, and its plain `text`. */
export async function sightOfMessage(raw) {
  const { html, text } = JSON.parse(execFileSync('python3', [fileURLToPath(new URL('decode_mail.py', import.meta.url))], { input: raw }));
  desk ??= await (await newContext({ offline: true })).newPage();
  await desk.setContent(html);
  return { ...await desk.evaluate(sightOf), text, html };
}

/** Returns the pages that Poppler draws, each with its `width` and its `dots` of three bytes. */
function drawPages(pdf) {
  const pages = [];
  for (let rest = execFileSync('pdftoppm', ['-r', String(72 * DOTS_PER_POINT), '-'], { input: pdf, maxBuffer: 1 << 28 }); rest.length > 0;) {
    const [header, width, height] = /^P6\s(\d+) (\d+)\s255\s/.exec(rest.toString('latin1', 0, 30));
    const end = header.length + 3 * width * height;
    pages.push({ width: Number(width), dots: rest.subarray(header.length, end) });
    rest = rest.subarray(end);
  }
  return pages;
}

/** Returns the contrast between the darkest and the lightest dot in a box. */
function contrastIn({ width, dots }, [left, top, right, bottom]) {
  const linear = (at) => ((dots[at] / 255 + 0.055) / 1.055) ** 2.4;
  const luminances = [];
  for (let y = top; y < bottom; y++) {
    for (let at = 3 * (y * width + left); at < 3 * (y * width + Math.min(right, width)); at += 3) {
      luminances.push(0.05 + 0.2126 * linear(at) + 0.7152 * linear(at + 1) + 0.0722 * linear(at + 2));
    }
  }
  return Math.max(...luminances) / Math.min(...luminances);
}

/** Returns the words of a page of `pdftotext`, each with its `letters` and its `box` in dots. */
function boxesOn(page) {
  const words = [];
  for (const match of page.matchAll(/<word xMin="(.*?)" yMin="(.*?)" xMax="(.*?)" yMax="(.*?)">(.*?)</g)) {
    const box = match.slice(1, 5).map((points) => Math.round(points * DOTS_PER_POINT));
    const last = words.at(-1);
    // In Firefox's PDF, each Hebrew letter is a word that touches the next.
    if (last && HEBREW.test(match[5]) && last.box[1] === box[1] && Math.abs(last.box[2] - box[0]) <= 1) {
      last.letters += match[5];
      last.box[2] = box[2];
    } else {
      words.push({ box, letters: match[5] });
    }
  }
  return words;
}

/** Returns the sight of a PDF. Its pages stand below each other, and it has no links. */
export function sightOfPaper(pdf) {
  const drawn = drawPages(pdf);
  const pages = execFileSync('pdftotext', ['-bbox', '-', '-'], { input: pdf, encoding: 'utf8' }).split('<page ').slice(1);
  const words = pages.flatMap((page, number) => boxesOn(page).flatMap(({ box, letters }) => {
    const [left, top, right, bottom] = box.map((edge, at) => edge + (at % 2) * number * 10_000);
    const contrast = contrastIn(drawn[number], box);
    // The order of Hebrew letters in a PDF's text depends on the browser.
    const readings = (text) => (HEBREW.test(text) ? [text, [...text].reverse().join('')] : text);
    return (letters.normalize('NFKC').match(/[\p{L}\d]+/gu) ?? []).flatMap(readings).map((text) => ({ text, left, right, top, bottom, contrast }));
  }));
  const areas = new Map();
  for (const { dots } of drawn) {
    for (let at = 0; at < dots.length; at += 3) {
      const color = (dots[at] << 16) | (dots[at + 1] << 8) | dots[at + 2];
      if (color !== 0xffffff) areas.set(color, (areas.get(color) ?? 0) + 1);
    }
  }
  const pictures = [...areas].filter(([, count]) => count >= PICTURE_DOTS).map(([color]) => [color >> 16, (color >> 8) & 255, color & 255]);
  return { words, pictures };
}
