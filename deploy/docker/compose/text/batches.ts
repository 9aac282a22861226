// Runs the yaml package's parser in little memory. Its tokens and nodes take over 1 kB per value, and it holds them all
// until the document ends. So the finished items of each open collection are composed early, in batches, and replaced by
// one stub item that stands for their compact form.

import { type CST, Composer, type Document, Lexer, LineCounter, type ParsedNode, Parser } from "yaml";
import { isAlias, isCollection, isPair, isScalar, isSeq } from "yaml";

/** A node as written, with its alias or anchor unresolved. */
export type Written = {
  readonly offset: number;
  readonly tag?: string | undefined;
  readonly anchor?: string | undefined;
} & (
  | { readonly kind: "plain" | "quoted" | "alias"; readonly source: string }
  /** In a mapping, keys and values alternate. */
  | { readonly kind: "list" | "mapping"; readonly items: readonly (Written | null)[] }
);

export interface Parsed {
  /** Only their first error is reliable, and their own contents may lack items. */
  readonly documents: readonly Document.Parsed[];
  /** The complete contents of each document, or null if it has an error. */
  readonly contents: (Written | null)[];
  readonly lines: LineCounter;
}

type Collection = CST.BlockMap | CST.BlockSequence | CST.FlowCollection;
/** The items that each stub's value stands for. */
type Stubs = WeakMap<CST.Token, (Written | null)[]>;

interface State {
  readonly lines: LineCounter;
  readonly stubs: Stubs;
  /** The number of leading items that stay as they are, because they have an error. */
  readonly keptItems: WeakMap<Collection, number>;
}

/** Few enough for a batch to be collected in V8's young generation. */
const BATCH_LEXEMES = 2_000;
/** The parser may still add a comment to the item before the last. */
const OPEN_ITEMS = 2;
/** Deeper nesting is composed in one piece, so that the composer rejects what would overflow the stack. */
const DEPTH_MAX = 200;

/** All scalars are strings. `onLexeme` may throw to stop. */
export function parseInBatches(
  text: string,
  onLexeme: (lexeme: string) => void,
  batchLexemes: number = BATCH_LEXEMES,
): Parsed {
  const lines = new LineCounter();
  lines.addNewLine(0);
  const parser = new Parser(lines.addNewLine);
  const state: State = { lines, stubs: new WeakMap(), keptItems: new WeakMap() };
  const tokens: CST.Token[] = [];
  // A batch is composed without its document's directives.
  const hasTagDirective = /^%TAG/m.test(text);
  let lexemes = 0;
  for (const lexeme of new Lexer().lex(text)) {
    onLexeme(lexeme);
    for (const token of parser.next(lexeme)) tokens.push(token);
    lexemes += 1;
    if (lexemes % batchLexemes !== 0 || hasTagDirective || parser.stack.length > DEPTH_MAX) continue;
    for (const token of parser.stack) if ("items" in token) shrink(token, state);
  }
  const documents = compose([...tokens, ...parser.end()]);
  const contents = documents.map((each) => (each.errors.length > 0 ? null : compact(each.contents, state.stubs)));
  return { documents, contents, lines };
}

function compose(tokens: Iterable<CST.Token>): readonly Document.Parsed[] {
  const options = { schema: "failsafe", resolveKnownTags: false, merge: false, uniqueKeys: false };
  const documents = [...new Composer({ ...options, keepSourceTokens: true }).compose(tokens)];
  for (const document of documents)
    document.errors = document.errors.filter(({ message }) => !message.startsWith("Comments must be separated"));
  return documents;
}

/** A collection keeps its first batch with an error, for the document to report. Later errors are never shown. */
function shrink(collection: Collection, { keptItems, lines, stubs }: State): void {
  const all: CST.CollectionItem[] = collection.items;
  const from = keptItems.get(collection) ?? 0;
  const items = all.slice(from, -OPEN_ITEMS);
  // An item of only comments is judged by what follows it.
  if (items.length === 0 || (collection.type !== "block-seq" && items.at(-1)?.sep === undefined)) return;
  const parser = new Parser();
  parser.stack.push({ type: "document", offset: 0, start: [] }, { ...collection, items, end: [] } as Collection);
  const { contents, errors = [] } = compose(parser.end())[0] ?? {};
  const isFlow = collection.type === "flow-collection";
  // The batch of a flow collection lacks the closing bracket, which is one error.
  if (!isCollection(contents) || (from === 0 && errors.length > Number(isFlow))) {
    keptItems.set(collection, all.length - OPEN_ITEMS);
    return;
  }
  // Later errors may be reported at the end of the previous item, so the stub ends where the batch does.
  const at = { offset: contents.range[1], indent: collection.indent, source: "" };
  // A collection that spans lines cannot be a key.
  const spansLines = lines.linePos(at.offset).line > lines.linePos(collection.offset).line;
  const value: CST.FlowScalar = { type: "scalar", ...at, end: spansLines ? [{ type: "newline", ...at }] : [] };
  stubs.set(value, compactItems(contents, stubs));
  const stub: CST.CollectionItem = isSeq(contents)
    ? { start: isFlow ? [] : [{ type: "seq-item-ind", ...at }], value }
    : { start: [], key: { type: "scalar", ...at }, sep: [{ type: "map-value-ind", ...at, offset: 0 }], value };
  all.splice(from, all.length - OPEN_ITEMS - from, stub);
}

function compact(node: ParsedNode | null, stubs: Stubs): Written | null {
  if (node === null) return null;
  const [offset] = node.range;
  if (isAlias(node)) return { kind: "alias", offset, source: node.source };
  const written: Written = isScalar(node)
    ? { kind: node.type === "PLAIN" ? "plain" : "quoted", offset, source: node.source }
    : { kind: isSeq(node) ? "list" : "mapping", offset, items: compactItems(node, stubs) };
  const { anchor, tag } = node;
  return (anchor ?? tag) === undefined ? written : { ...written, anchor, tag };
}

/** Call it only once for a node. It takes over the array of a leading stub, which is too long to copy for every batch. */
function compactItems({ items }: Extract<ParsedNode, { items: unknown }>, stubs: Stubs): (Written | null)[] {
  let all: (Written | null)[] = [];
  for (const item of items) {
    const value = isPair(item) ? item.value : item;
    const earlier = value?.srcToken && stubs.get(value.srcToken);
    if (earlier !== undefined) all = earlier;
    else if (isPair(item)) all.push(compact(item.key, stubs), compact(value, stubs));
    else all.push(compact(value, stubs));
  }
  // An array that has grown has room for 16 more items.
  return all.length > 16 ? all : all.slice();
}
