// Resolves a COPY source in a tree, following BuildKit's rules for wildcards, --exclude and --parents. Blocking: runs
// in a Worker.

import { invalid } from "../../../proto/base/errors.ts";
import { blocking } from "../../../native/index.ts";
import { compileIgnore } from "../../../proto/parse/dockerignore.ts";
import { compileGlob, hasWildcards } from "../../../proto/parse/path-pattern.ts";
import type { Draft } from "../tree/draft.ts";
import { type Directory, type Node, childrenOf, splitPath, resolve, displayPath } from "../tree/node.ts";
import { filtered } from "../tree/select.ts";

export interface SourceMatch {
  /** The name that a file gets when it is copied into a directory. */
  readonly name: string;
  readonly node: Node;
}

export interface SourceQuery {
  readonly path: string;
  readonly excludes: readonly string[];
  readonly parents: boolean;
}

/**
 * Follows symlinks in the source path, but not those inside a copied directory. A wildcard may match nothing. `draft`
 * limits memory use.
 */
export function* findSources(root: Directory, search: SourceQuery, draft: Draft): Generator<SourceMatch> {
  if (search.parents) {
    yield* withParents(root, search, draft);
    return;
  }
  const excluded = compileIgnore(search.excludes);
  const parts = splitPath(search.path);
  for (const path of hasWildcards(search.path) ? matches(root, parts) : [parts]) {
    const node = requireNode(root, path);
    const name = path.at(-1) ?? "";
    if (node.kind === "directory")
      yield { name: "", node: search.excludes.length === 0 ? node : filtered(node, [excluded], draft) };
    else if (!excluded.ignores(blocking.toText(name))) yield { name, node };
  }
}

export function requireNode(root: Directory, path: readonly string[]): Node {
  const { node } = resolve(root, path);
  if (node === undefined) throw invalid(`failed to compute cache key: ${displayPath(path)}: not found`);
  return node;
}

/** Expands wildcards. From the first wildcard on, symlinks in intermediate components are not followed. */
function matches(root: Directory, parts: readonly string[]): Iterable<readonly string[]> {
  const first = parts.findIndex(hasWildcards);
  if (first < 0) return [parts];
  const patterns = parts.slice(first).map((part) => compileGlob(blocking.toText(part).replaceAll(/\*+/g, "*")));
  const walk = function* (node: Node | undefined, path: readonly string[]): Generator<readonly string[]> {
    const fits = patterns[path.length - first];
    if (fits === undefined) yield path;
    else if (node?.kind === "directory")
      for (const [name, child] of childrenOf(node))
        if (fits(blocking.toText(name))) yield* walk(child, [...path, name]);
  };
  const base = parts.slice(0, first);
  return walk(resolve(root, base).node, base);
}

/** Preserves the parent directories after "/./", or all of them if the path has no such marker. */
function* withParents(root: Directory, { excludes, path }: SourceQuery, draft: Draft): Generator<SourceMatch> {
  const pivot = Math.max(0, path.indexOf("/./"));
  const pattern = blocking.toText(splitPath(path.slice(pivot)).join("/"));
  const filters = [compileIgnore(pattern === "" ? [] : ["**", `!${pattern}`]), compileIgnore(excludes)];
  if (!hasWildcards(path)) requireNode(root, splitPath(path));
  for (const base of matches(root, splitPath(path.slice(0, pivot)))) {
    const { node } = resolve(root, base);
    if (node?.kind !== "directory") continue;
    const kept = filtered(node, filters, draft);
    if (kept.children.size === 0 && pattern !== "" && excludes.length === 0 && !hasWildcards(path))
      throw invalid(
        `${displayPath(splitPath(path))} is behind a symlink, which --parents does not follow: use its real path`,
      );
    yield { name: "", node: kept };
  }
}
