// Adapts a simple message to the dark scheme. A message with a design of its own keeps its colours.

interface Color {
  red: number;
  green: number;
  blue: number;
  alpha: number;
}

/** A larger message counts as designed, because each element costs a style lookup. */
const ADAPTED_ELEMENTS = 5000;
/** Coloured areas up to this share of the message are highlights or the heads of tables. */
const DESIGNED_SHARE = 0.25;

function parseColor(computed: string): Color {
  const [red = 0, green = 0, blue = 0, alpha = 1] = (computed.match(/[\d.]+/g) ?? []).map(Number);
  return { red, green, blue, alpha };
}

function brightness({ red, green, blue }: Color): number {
  return (0.299 * red + 0.587 * green + 0.114 * blue) / 255;
}

/** Returns a colour of the same hue that is readable on a dark background. */
export function lightened(computed: string): string {
  const color = parseColor(computed);
  const own = brightness(color);
  const { red, green, blue } = color;
  const isGrey = Math.max(red, green, blue) - Math.min(red, green, blue) < 32;
  const wanted = isGrey ? Math.max(0.92 - 0.6 * own, 0.62) : 0.7;
  if (own >= wanted) return computed;
  const mix = (part: number) => String(Math.round(part + ((255 - part) * (wanted - own)) / (1 - own)));
  return `rgb(${mix(red)}, ${mix(green)}, ${mix(blue)})`;
}

function area(element: Element): number {
  const { width, height } = element.getBoundingClientRect();
  return width * height;
}

/** Gives the message light text and no background, and returns true, unless it has a design. */
export function adaptToDark(body: HTMLElement): boolean {
  const elements = [body.ownerDocument.documentElement, body, ...body.querySelectorAll<HTMLElement>("*")];
  if (elements.length > ADAPTED_ELEMENTS) return false;
  const coloured = new Set<Element | null>();
  const colors = new Map<HTMLElement, string>();
  let colouredArea = 0;
  for (const element of elements) {
    const style = getComputedStyle(element);
    const background = parseColor(style.backgroundColor);
    const hasOwn = (background.alpha > 0.1 && brightness(background) < 0.985) || style.backgroundImage !== "none";
    const isWithin = coloured.has(element.parentElement);
    if (hasOwn || isWithin) coloured.add(element);
    // Images from the web are mostly logos and banners, which were drawn for white.
    const isDesign = hasOwn || (element.dataset.source?.startsWith("http") ?? false);
    if (isDesign && !isWithin) colouredArea += area(element);
    colors.set(element, style.color);
  }
  if (colouredArea > DESIGNED_SHARE * area(body) || body.querySelector("table table table")) return false;
  for (const [element, color] of colors) {
    const keeps = coloured.has(element);
    element.style.setProperty("color", keeps ? color : lightened(color), "important");
    if (!keeps) element.style.setProperty("background-color", "transparent", "important");
  }
  return true;
}
