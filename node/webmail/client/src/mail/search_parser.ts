// Turns the text of a search into a JMAP filter. The syntax is Gmail's: words, "phrases", operators such as from:,
// a minus to exclude, parentheses, and OR, which binds its two neighbours.

import { type EmailFilter, isolate, t } from "../core";
import { type SearchContext, SearchError, conditionOf, isOperator, textCondition } from "./search_operators";

/** Maximum depth of parentheses. */
const MAX_DEPTH = 10;
/** Words that a colon follows in ordinary text. */
const NOT_OPERATORS = ["re", "fw", "fwd", "aw", "wg", "mailto", "tel", "urn"];

type Token =
  | { kind: "(" | ")" | "-" | "OR" }
  | { kind: "operator"; name: string }
  | { kind: "text"; text: string; isPhrase: boolean };

export interface Search {
  filter: EmailFilter;
  /** Whether it looks for a text that a snippet can show. */
  hasText: boolean;
}

/** Returns the first token of `rest` and its length. A value follows an operator, and may look like anything. */
function firstToken(rest: string, isValue: boolean): [Token, number] {
  const phrase = /^(?:"([^"]*)"?|[“”]([^“”"]*)[“”"]?|「([^」]*)」?)/u.exec(rest);
  if (phrase) return [{ kind: "text", text: phrase[1] ?? phrase[2] ?? phrase[3] ?? "", isPhrase: true }, phrase[0].length];
  if (/^[(（]/u.test(rest)) return [{ kind: "(" }, 1];
  if (/^[)）]/u.test(rest)) return [{ kind: ")" }, 1];
  const word = /^[^\s()（）]+/u.exec(rest)?.[0] ?? rest;
  if (!isValue) {
    if (/^[-－][^\s)）-]/u.test(rest)) return [{ kind: "-" }, 1];
    if (word === "OR" || word === "|") return [{ kind: "OR" }, word.length];
    const name = /^([\p{L}_]+)[:：]/u.exec(word)?.[1]?.toLowerCase();
    if (name !== undefined && isOperator(name)) return [{ kind: "operator", name }, name.length + 1];
    if (name !== undefined && /^[a-z_]{2,}[:：][^/\\]/iu.test(word) && !NOT_OPERATORS.includes(name)) {
      throw new SearchError(t("There is no operator “{name}:”. To search for such a text, put it in quotes.", { name: isolate(name) }));
    }
  }
  return [{ kind: "text", text: word, isPhrase: false }, word.length];
}

function tokensOf(text: string): Token[] {
  const tokens: Token[] = [];
  for (let rest = text.trim(); rest !== ""; ) {
    const [token, length] = firstToken(rest, tokens.at(-1)?.kind === "operator");
    if (!(token.kind === "text" && token.text === "AND" && !token.isPhrase)) tokens.push(token);
    rest = rest.slice(length).trimStart();
  }
  return tokens;
}

function joined(operator: "AND" | "OR", conditions: EmailFilter[]): EmailFilter {
  const [only] = conditions;
  return only !== undefined && conditions.length === 1 ? only : { operator, conditions };
}

/** What applies to the words in a pair of parentheses. */
interface Scope {
  depth: number;
  operator?: string | undefined;
}

class Parser {
  hasText = false;
  private readonly tokens: Token[];
  private readonly context: SearchContext;

  constructor(tokens: Token[], context: SearchContext) {
    this.tokens = tokens;
    this.context = context;
  }

  /** Reads terms up to the end of their parentheses. A parenthesis without its partner is ignored. */
  all(scope: Scope): EmailFilter {
    if (scope.depth > MAX_DEPTH) throw new SearchError(t("This search is too long or too complex."));
    const conditions: EmailFilter[] = [];
    while (this.tokens.length > 0) {
      if (!this.take(")")) conditions.push(this.any(scope));
      else if (scope.depth > 0) break;
    }
    return joined("AND", conditions);
  }

  private take(kind: Token["kind"]): boolean {
    return this.tokens[0]?.kind === kind && this.tokens.shift() !== undefined;
  }

  private any(scope: Scope): EmailFilter {
    const conditions = [this.term(scope)];
    while (this.take("OR")) conditions.push(this.term(scope));
    return joined("OR", conditions);
  }

  private term(scope: Scope): EmailFilter {
    const token = this.tokens.shift();
    switch (token?.kind) {
      case "-":
        return { operator: "NOT", conditions: [this.term(scope)] };
      case "(":
        return this.all({ ...scope, depth: scope.depth + 1 });
      case "operator": {
        const next = this.tokens[0];
        if (next?.kind === "(" || (next?.kind === "text" && next.text.trim() !== "")) return this.term({ ...scope, operator: token.name });
        throw new SearchError(t("“{name}:” needs a value after the colon.", { name: token.name }));
      }
      case "text": {
        const condition = scope.operator === undefined ? textCondition("text", token.text) : conditionOf(scope.operator, token.text, this.context);
        this.hasText ||= ["text", "subject", "body"].some((field) => field in condition);
        return condition;
      }
      default:
        throw new SearchError(t("OR needs a word on each side."));
    }
  }
}

/** Parses a search. Throws a `SearchError` with a sentence for the user. */
export function parseSearch(text: string, context: SearchContext): Search {
  const parser = new Parser(tokensOf(text), context);
  const filter = parser.all({ depth: 0 });
  return { filter, hasText: parser.hasText };
}
