// The content of pdf.js: a worker that starts `drawing.ts` in a second one, with an opaque origin. That worker inherits
// the policy of this file, which allows no request. This one sees no PDF: it only passes on a port.

/** The bundle of `drawing.ts`, from tools/pdf.mjs. */
declare const DRAWING_SOURCE: string;

/** Browsers limit the length of a worker's URL, so the source follows as a message. */
const LOADER = 'onmessage=({data})=>importScripts("data:text/javascript;charset=utf-8,"+encodeURIComponent(data))';

const inner = new Worker(`data:text/javascript,${encodeURIComponent(LOADER)}`);
inner.onerror = (event) => {
  event.preventDefault();
  postMessage("failed");
};
inner.postMessage(DRAWING_SOURCE);
onmessage = ({ ports }) => inner.postMessage({}, [...ports]);

export {};
