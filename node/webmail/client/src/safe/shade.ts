// Shows the editor's colours readably in the dark scheme. A style sheet does this, so the text that is sent stays as it is.

import { WHITE_BRIGHTNESS, brightness, colorText, lightened } from "./colors";
import { backdropOf, textColorOf } from "./readable";

/** Each rule is matched against each element with a style. A text that needs more is shown on white. */
const RULES = 400;
const ATTRIBUTES = ["style", "bgcolor", "color"];
const SCOPE = ':root[data-scheme="dark"] .editor-text';
/** Within a coloured area, everything looks as it does on a light page. */
const AS_ON_PAPER = "--on-dark:initial;--accent:#0b57d0;--accent-strong:#0b57d0;color-scheme:light;color:var(--ink)!important;";

/** `--on-dark` is empty on the dark ground. Elsewhere it is invalid, and so is each variable that uses it. */
function onDark(property: string, dark: string, otherwise: string): string {
  return `--dark-${property}:var(--on-dark) ${dark};${property}:var(--dark-${property},${otherwise})!important;`;
}

function declarationsFor(element: HTMLElement): string {
  const color = textColorOf(element);
  const backdrop = backdropOf(element);
  const text = color && color.alpha > 0 ? `--ink:${colorText(color)};${onDark("color", lightened(colorText(color)), colorText(color))}` : "";
  if (!backdrop || backdrop.alpha < 0.5) return text;
  const isWhite = brightness(backdrop) >= WHITE_BRIGHTNESS && !element.style.backgroundImage.includes("(");
  return text + (isWhite ? onDark("background-color", "transparent", colorText(backdrop)) : AS_ON_PAPER);
}

export class Shade {
  private readonly sheet = new CSSStyleSheet();
  private readonly seen = new Set<string>();

  constructor(private readonly root: HTMLElement) {
    this.sheet.insertRule(`:where(${SCOPE}){--on-dark: ;--ink:#1f2328}`);
    document.adoptedStyleSheets = [...document.adoptedStyleSheets, this.sheet];
  }

  /** Adds the rules for colours that are new in the text. */
  update(): void {
    for (const element of this.root.querySelectorAll<HTMLElement>('[style*="color"], [style*="background"], [bgcolor], [color]')) {
      if (this.sheet.cssRules.length > RULES) return void this.root.classList.toggle("is-paper", true);
      const values = ATTRIBUTES.map((name) => element.getAttribute(name));
      const key = values.join("\n");
      if (this.seen.has(key)) continue;
      this.seen.add(key);
      const selector = ATTRIBUTES.map((name, at) => (values[at] === null ? `:not([${name}])` : `[${name}="${CSS.escape(values[at] ?? "")}"]`));
      const declarations = declarationsFor(element);
      if (declarations) this.sheet.insertRule(`${SCOPE} ${selector.join("")}{${declarations}}`, this.sheet.cssRules.length);
    }
  }

  close(): void {
    document.adoptedStyleSheets = document.adoptedStyleSheets.filter((sheet) => sheet !== this.sheet);
  }
}
