// Builds the page's elements. Texts become text nodes, never markup.

/** Creates an element. `on…` attributes add listeners. Children are strings, elements, arrays or empty values. */
export function h(tag, attributes = {}, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (value === undefined || value === null || value === false) continue;
    if (name.startsWith('on')) element.addEventListener(name.slice(2), value);
    else if (name === 'value') element.value = value;
    else element.setAttribute(name, value === true ? '' : value);
  }
  return fill(element, children);
}

/** Replaces an element's children. Skips `undefined`, `null` and `false`. */
export function fill(element, ...children) {
  element.replaceChildren(...children.flat(Infinity).filter((child) => child !== undefined && child !== null && child !== false));
  return element;
}

const ICONS = {
  overview: 'M3 12l9-8 9 8M6 10v10h12V10',
  domains: 'M12 3a9 9 0 100 18 9 9 0 000-18zM3 12h18M12 3c3 3 3 15 0 18M12 3c-3 3-3 15 0 18',
  accounts: 'M12 12a4 4 0 100-8 4 4 0 000 8zM4 21c0-5 4-7 8-7s8 2 8 7',
  queue: 'M4 6h16M4 12h16M4 18h10',
  trace: 'M11 4a7 7 0 100 14 7 7 0 000-14zM16 16l5 5',
  quarantine: 'M12 3l8 3v6c0 5-4 8-8 9-4-1-8-4-8-9V6z',
  recall: 'M9 5L4 10l5 5M4 10h11a5 5 0 010 10h-3',
  audit: 'M12 4a8 8 0 108 8M12 8v5l3 2M20 4v5h-5',
  doctor: 'M3 12h4l3-7 4 14 3-7h4',
  cluster: 'M4 4h16v6H4zM4 14h16v6H4zM8 7h.01M8 17h.01',
  mine: 'M4 5h16v14H4zM4 7l8 6 8-6',
};

/** Returns the icon of a page. Screen readers skip the icon, because a text label is next to it. */
export function icon(name) {
  const space = 'http://www.w3.org/2000/svg';
  const svg = document.createElementNS(space, 'svg');
  const attributes = { viewBox: '0 0 24 24', fill: 'none', stroke: 'currentColor', 'stroke-width': 1.8, 'stroke-linecap': 'round', 'stroke-linejoin': 'round', 'aria-hidden': true };
  for (const [key, value] of Object.entries(attributes)) svg.setAttribute(key, value);
  const path = document.createElementNS(space, 'path');
  path.setAttribute('d', ICONS[name]);
  svg.append(path);
  return svg;
}
