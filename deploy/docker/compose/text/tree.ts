// Converts a YAML document to a tree with line numbers, resolving aliases and `<<`. An alias shares its anchor's nodes,
// so the tree stays small, and code that walks it must limit the expansion. The only Compose features handled here are
// the tags !reset and !override.

import { type Document, type Pair, type ParsedNode, type Scalar as YamlScalar, isAlias, isScalar, isSeq } from "yaml";
import { type SourceLocation, errorAt } from "../location.ts";
import { type Scalar, plainScalar } from "./scalar.ts";
import { type ValueLimit, parseLeniently } from "./syntax.ts";

export type Node = { readonly at: SourceLocation } & (
  | (Scalar & { readonly written: string })
  | { readonly kind: "list"; readonly items: readonly Node[] }
  | { readonly kind: "mapping"; readonly entries: ReadonlyMap<string, Node> }
);

interface Walk {
  readonly anchors: Map<string, Node>;
  locationAt(offset: number): SourceLocation;
  /** How many more keys `<<` may copy. */
  mergesLeft: number;
}

const MERGED_KEYS_MAX = 1_000_000;

/**
 * Artifacts of pasting from web pages and crontabs. Most can be legitimate inside a string, so they are reported only
 * if the file does not parse.
 */
const COMMON_MISTAKES = [
  {
    pattern: /^ *\u00A0[ \u00A0]*[\w.-]+:$/m,
    cause: "the line is indented with a no-break space: use regular spaces",
    isCertain: true,
  },
  {
    pattern: /^ *(-|[\w.-]+:)?\u00A0/m,
    cause: "the line contains a no-break space: use a regular space",
    isCertain: false,
  },
  { pattern: /^```/m, cause: "``` is Markdown, not YAML: remove that line", isCertain: false },
  { pattern: /^ *schedule: +(@|\*[ /])/m, cause: "invalid YAML: put the schedule in quotes", isCertain: false },
];

export interface YamlDocument {
  readonly at: SourceLocation;
  readonly isEmpty: boolean;
  /** Throws InvalidArgument with the line. */
  root(): Node;
}

/** An error in one document does not affect the others. */
export function documentsOf(
  { file, text }: { readonly file: string; readonly text: string },
  limit: ValueLimit,
): readonly YamlDocument[] {
  const { documents, lines } = parseLeniently(text, limit);
  const locationAt = (offset: number): SourceLocation => ({ file, line: lines.linePos(offset).line });
  const isBroken = documents.some(({ errors }) => errors.length > 0);
  for (const { pattern, cause, isCertain } of COMMON_MISTAKES) {
    const offset = isBroken || isCertain ? text.search(pattern) : -1;
    if (offset >= 0) throw errorAt({ file, line: text.slice(0, offset).split("\n").length }, cause);
  }
  return documents.map((document) => {
    let root: Node | undefined;
    return {
      at: locationAt(document.range[0]),
      isEmpty: document.errors.length === 0 && document.contents?.range[0] === document.contents?.range[1],
      root() {
        const walk = { anchors: new Map(), locationAt, mergesLeft: MERGED_KEYS_MAX };
        root ??= rootOf(document, walk);
        return root;
      },
    };
  });
}

function rootOf({ contents, errors: [error] }: Document.Parsed, walk: Walk): Node {
  if (error === undefined) return nodeOf(contents, walk);
  const why = error.code === "RESOURCE_EXHAUSTION" ? "it is nested too deeply" : error.message.slice(0, 200);
  throw errorAt(walk.locationAt(error.pos[0]), `invalid YAML: ${why}`);
}

/** A value in a mapping gets the location of its key. */
function nodeOf(yaml: ParsedNode | null, walk: Walk, at = walk.locationAt(yaml?.range[0] ?? 0)): Node {
  if (yaml === null) return { kind: "null", text: "", written: "", at };
  if (isAlias(yaml)) {
    const target = walk.anchors.get(yaml.source);
    if (target === undefined)
      throw errorAt(
        at,
        `invalid YAML: anchor &${yaml.source} is not defined before this alias; quote strings that start with *`,
      );
    return { ...target, at: { ...target.at, ...at } };
  }
  const { tag, anchor } = yaml;
  const tagged = tag === "!reset" || tag === "!override" ? ({ ...at, tag } as const) : at;
  const node: Node = isScalar(yaml)
    ? scalarOf(yaml, tagged)
    : isSeq(yaml)
      ? { kind: "list", items: yaml.items.map((item) => nodeOf(item, walk)), at: tagged }
      : { kind: "mapping", entries: entriesOf(yaml.items, walk), at: tagged };
  if (anchor !== undefined) walk.anchors.set(anchor, node);
  return node;
}

function scalarOf({ source: written, tag, type }: YamlScalar.Parsed, at: SourceLocation): Node {
  const isTyped = tag === undefined || tag === "!override" ? type === "PLAIN" : /:(int|float|bool|null)$/.test(tag);
  if (isTyped) {
    const scalar = plainScalar(written);
    return { kind: scalar.kind, text: scalar.text, written, at };
  }
  const text = tag === "tag:yaml.org,2002:binary" ? Buffer.from(written, "base64").toString() : written;
  return { kind: "string", text, written, at };
}

function entriesOf(pairs: readonly Pair<ParsedNode, ParsedNode | null>[], walk: Walk): ReadonlyMap<string, Node> {
  const entries = new Map<string, Node>();
  for (const pair of pairs) {
    const key = nodeOf(pair.key, walk);
    if (key.kind !== "string")
      throw errorAt(key.at, `non-string key: put ${"written" in key ? key.written : "the value"} in quotes`);
    const earlier = entries.get(key.text);
    if (earlier !== undefined)
      throw errorAt(key.at, `mapping key "${key.text}" already defined at line ${earlier.at.line}`);
    entries.set(key.text, nodeOf(pair.value, walk, key.at));
  }
  const merged = entries.get("<<");
  if (merged === undefined) return entries;
  entries.delete("<<");
  for (const source of merged.kind === "list" ? merged.items : [merged]) {
    if (source.kind !== "mapping") throw errorAt(merged.at, "<< requires a mapping or a list of mappings");
    walk.mergesLeft -= source.entries.size + 1;
    if (walk.mergesLeft < 0) throw errorAt(merged.at, `<< copies more than ${MERGED_KEYS_MAX} keys`);
    for (const [key, value] of source.entries) if (!entries.has(key)) entries.set(key, value);
  }
  return entries;
}
