// The files of one build, inside its Worker. Each method is a call that the main thread can make. Objects are
// identified by numbers that the caller chooses. Blocking: runs in a Worker.

import { createHash } from "node:crypto";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { invalid } from "../../../proto/base/errors.ts";
import { TarReader, blocking } from "../../../native/index.ts";
import { defined } from "../../../proto/base/assert.ts";
import { compileIgnore } from "../../../proto/parse/dockerignore.ts";
import { type FileChunk, ReceivedSource } from "../context/received.ts";
import { isArchive, readArchive } from "../tree/archive.ts";
import { ContentReader, headOf } from "../tree/content.ts";
import { Draft } from "../tree/draft.ts";
import { contextTarget } from "../tree/entries.ts";
import { type Directory, ROOT_OWNER, childrenOf, splitPath, resolve, rootOf } from "../tree/node.ts";
import { dataBytes, packLayer } from "../tree/pack.ts";
import { filtered, hashTree } from "../tree/select.ts";
import { Spool, requireFreeSpace } from "../tree/spool.ts";
import type { Copy, LayerBase, RemoteEntry } from "../types.ts";
import { resolveOwner, readChmod } from "./permissions.ts";
import { Destination } from "./destination.ts";
import { type SourceMatch, type SourceQuery, findSources, requireNode } from "./sources.ts";

const SMALL_FILE_BYTES_MAX = 16 * 1024 * 1024;

/** A tree ID, or a list of layer directories. */
export type TreeRef = number | readonly string[];

export type Source = { readonly unpacks: boolean } &
  /** `key` replaces the content hash for files that differ from one fetch to the next. */
  (
    | (SourceQuery & { readonly kind: "path"; readonly tree: TreeRef; readonly key?: string | undefined })
    /** All data that was appended to `id`. `mtimeS` defaults to the current time. */
    | {
        readonly kind: "file";
        readonly id: number;
        readonly name: string;
        readonly mode: number;
        readonly mtimeS?: number;
      }
  );

type Base = LayerBase & { readonly nowS: number };

export class Workspace {
  readonly #dir: string;
  readonly #received = new Map<number, ReceivedSource>();
  readonly #roots = new Map<number, Directory>();
  readonly #layers = new Map<number, Generator<Uint8Array>>();
  /** Read-only copies, by tree and path. */
  readonly #placed = new Map<string, string>();
  #paths = 0;

  constructor(dir: string) {
    this.#dir = dir;
  }

  list(id: number, entries: readonly RemoteEntry[]): number[] {
    return this.#arrival(id).list(entries);
  }

  append(id: number, bytes: Uint8Array, pieces: readonly FileChunk[]): void {
    this.#arrival(id).append(bytes, pieces);
  }

  /**
   * Turns the appended data into a tree. If it is not an archive and `plainName` is set, it becomes a file of that
   * name.
   */
  async openArchive(id: number, plainName: string | undefined): Promise<void> {
    const { draft, spool } = this.#arrival(id);
    if (plainName === undefined || (await isArchive(spool.content)))
      return readArchive(spool.content, contextTarget(draft), new Spool(this.#newPath()));
    const file = this.#file({ kind: "file", id, name: plainName, mode: 0o600, unpacks: false }, 0);
    draft.put(draft.root, file.name, file.node);
  }

  /** Creates a tree from a directory in a git checkout. */
  openCheckout(id: number, { dir, subdir }: { readonly dir: string; readonly subdir: string }): void {
    const { node } = resolve(rootOf([dir]), splitPath(subdir));
    if (node?.kind !== "directory") throw invalid(`the repository has no directory ${JSON.stringify(subdir)}`);
    this.#roots.set(id, node);
  }

  exclude(id: number, patterns: readonly string[]): void {
    this.#roots.set(id, filtered(this.#root(id), [compileIgnore(patterns)], new Draft([])));
  }

  read(id: number, paths: readonly string[]): Map<string, Uint8Array> {
    const found = new Map<string, Uint8Array>();
    for (const path of paths) {
      const { node } = resolve(this.#root(id), splitPath(path));
      if (node?.kind !== "file") continue;
      if (node.content.size > SMALL_FILE_BYTES_MAX)
        throw invalid(`${path} is larger than 16 MiB: check that it is the right file`);
      found.set(path, headOf(node.content, SMALL_FILE_BYTES_MAX));
    }
    return found;
  }

  /** Returns the latest modification time of the tree's regular files, if it has any. */
  newestFileS(id: number): number | undefined {
    let newestS: number | undefined;
    const pending = [this.#root(id)];
    for (let directory = pending.pop(); directory !== undefined; directory = pending.pop()) {
      for (const [, node] of childrenOf(directory)) {
        if (node.kind === "directory") pending.push(node);
        else if (node.kind === "file") newestS = Math.max(newestS ?? 0, node.mtimeS);
      }
    }
    return newestS;
  }

  sourcesKey(sources: readonly Source[]): string {
    using reader = new ContentReader();
    const hash = createHash("sha256");
    const draft = new Draft([]);
    for (const source of sources) {
      hash.update(`\n${source.unpacks}`);
      if (source.kind === "path" && source.key !== undefined) hash.update(source.key);
      else
        for (const { name, node } of this.#find(source, draft, 0))
          hashTree(node, hash.update(`/${name}/`), reader, draft);
    }
    return hash.digest("hex");
  }

  pathKey(tree: TreeRef, path: string): string {
    using reader = new ContentReader();
    const hash = createHash("sha256");
    hashTree(requireNode(this.#root(tree), splitPath(path)), hash, reader, new Draft([]));
    return hash.digest("hex");
  }

  /** Starts the layer `id`. */
  async copy(
    id: number,
    sources: readonly Source[],
    to: Base & Pick<Copy, "destination" | "chown" | "chmod" | "excludes" | "parents">,
  ): Promise<void> {
    const { destination: path, nowS } = to;
    const [draft, selections] = [new Draft(to.layers), new Draft([])];
    const owner = to.chown === "" ? undefined : resolveOwner(draft.root, to.chown);
    if (typeof owner === "string") throw invalid(`invalid --chown=${to.chown}: ${owner}`);
    const destination = new Destination(draft, {
      path,
      owner,
      nowS,
      chmod: readChmod(to.chmod),
      parents: to.parents,
      hasSeveral: sources.length > 1,
    });
    for (const source of sources) {
      for (const { name, node } of this.#find(source, selections, nowS)) {
        if (source.unpacks && node.kind === "file" && (await isArchive(node.content)))
          await readArchive(
            node.content,
            { ...destination.forArchive(), excluded: compileIgnore(to.excludes) },
            new Spool(this.#newPath()),
          );
        else destination.take({ name, node });
      }
    }
    // The data is stored twice: as a tar and unpacked.
    requireFreeSpace(this.#dir, 2 * dataBytes(draft.root));
    this.#layers.set(id, blocking.coalesceChunks(packLayer(draft.root, to.epochS)));
  }

  /**
   * Starts the layer `id`, unless the directory exists. A user that the image does not have yet is left for RUN to
   * reject.
   */
  makeDirectory(id: number, { path, user }: { readonly path: string; readonly user: string }, onto: Base): boolean {
    const draft = new Draft(onto.layers);
    if (resolve(draft.root, splitPath(path)).node?.kind === "directory") return false;
    const owner = resolveOwner(draft.root, user);
    draft.directoryAt(splitPath(path), {
      ...(typeof owner === "string" ? ROOT_OWNER : owner),
      mode: 0o755,
      mtimeS: onto.nowS,
    });
    this.#layers.set(id, blocking.coalesceChunks(packLayer(draft.root, onto.epochS)));
    return true;
  }

  /** Returns the next chunk of a layer's tar, or undefined at the end. */
  nextPiece(id: number): Uint8Array | undefined {
    const next = defined(this.#layers.get(id), "a started layer").next();
    if (next.done !== true) return next.value;
    this.#layers.delete(id);
    return undefined;
  }

  /** Writes a copy to disk and returns its path. */
  place(tree: TreeRef, path: string, isWritable: boolean): string {
    const key = JSON.stringify([tree, path]);
    const known = isWritable ? undefined : this.#placed.get(key);
    if (known !== undefined) return known;
    const node = requireNode(this.#root(tree), splitPath(path));
    const draft = new Draft([]);
    draft.put(draft.root, "source", node.kind === "directory" ? filtered(node, [], draft) : node);
    const dir = this.#newPath();
    writeTree(draft.root, dir);
    if (!isWritable) this.#placed.set(key, join(dir, "source"));
    return join(dir, "source");
  }

  close(): void {
    for (const layer of this.#layers.values()) layer.return(undefined);
  }

  #find(source: Source, draft: Draft, nowS: number): Iterable<SourceMatch> {
    return source.kind === "file" ? [this.#file(source, nowS)] : findSources(this.#root(source.tree), source, draft);
  }

  #file({ id, mode, mtimeS, name }: Source & { readonly kind: "file" }, nowS: number): SourceMatch {
    const { content } = this.#arrival(id).spool;
    const node = { kind: "file", content, inode: content, mode, mtimeS: mtimeS ?? nowS, ...ROOT_OWNER } as const;
    return { name: splitPath(name).at(-1) ?? "__unnamed__", node };
  }

  #root(tree: TreeRef): Directory {
    return typeof tree === "number" ? (this.#roots.get(tree) ?? this.#arrival(tree).draft.root) : rootOf(tree);
  }

  #arrival(id: number): ReceivedSource {
    const received = this.#received.get(id) ?? new ReceivedSource(new Spool(this.#newPath()));
    this.#received.set(id, received);
    return received;
  }

  #newPath(): string {
    return join(this.#dir, String(this.#paths++));
  }
}

function writeTree(root: Directory, dir: string): void {
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  requireFreeSpace(dir, dataBytes(root));
  const applier = blocking.LayerApplier.into(dir, []);
  try {
    const reader = new TarReader(applier);
    for (const piece of packLayer(root)) reader.push(piece);
    applier.finish();
  } finally {
    applier.close();
  }
}
