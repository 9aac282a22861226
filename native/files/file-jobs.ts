// What can be done with a container's files. Each job is a generator that does a bounded piece of work per step, so that one Worker
// takes turns among many, and none waits for the client of another. Blocking: for a Worker.

import { mkdirSync } from "node:fs";
import { cleanPath } from "../archive/layer-applier.ts";
import { TarReader } from "../archive/tar-reader.ts";
import { TreePacker } from "../archive/tree-packer.ts";
import { overlayFolders } from "../container/overlay-folders.ts";
import { Drafts, removeNotedDraft } from "./drafts.ts";
import { Extractor } from "./extractor.ts";
import { type FileChange, changesOf, scaffolding } from "./layer-changes.ts";
import { mountStubs } from "./mount-stubs.ts";
import { ownerOf } from "./root-owner.ts";
import { type PathFacts, factsOf, needFolder, placeOf, rootAt, toBytes } from "./root-paths.ts";

const STEP_BYTES = 512 * 1024;
const STEP_CHANGES = 1000;

interface InRoot {
  /** A folder of a RootView. */
  readonly root: string;
  readonly path: string;
}

interface WritableLayer {
  /** The container's folder. */
  readonly dir: string;
  /** Of its image, topmost first. */
  readonly layers: readonly string[];
}

export interface FileJobs {
  stat(asked: InRoot): Generator<PathFacts>;
  /** A tar of the path, which is called by its last part there. */
  pack(asked: InRoot): Generator<Uint8Array>;
  /** A tar of all. */
  packRoot(asked: Pick<InRoot, "root">): Generator<Uint8Array>;
  /** Is given a piece of a tar at each step but the first, and nothing at its end. An empty `user`: owners are the archive's. */
  unpack(
    asked: InRoot & { readonly user: string; readonly keepsKinds: boolean; readonly note: string | undefined },
  ): Generator<undefined, void, Uint8Array | undefined>;
  /** Removes the unfinished file that the note of an interrupted `unpack` names. */
  removeDraft(asked: Pick<InRoot, "root"> & { readonly note: string }): Generator<undefined>;
  changes(asked: WritableLayer): Generator<readonly FileChange[]>;
  /** The tar of an image layer that makes those changes. */
  packLayer(asked: WritableLayer): Generator<Uint8Array>;
  /** The same for a step of a build: without the root's own entry, and without what was made for its mounts. */
  packStep(
    asked: WritableLayer & { readonly mountPoints: readonly string[]; readonly latestS: number | undefined },
  ): Generator<Uint8Array>;
}

export const FILE_JOBS: FileJobs = {
  *stat(asked) {
    using root = rootAt(asked.root);
    yield factsOf(root.fd, toBytes(asked.path));
  },

  *pack(asked) {
    const { above, called, name } = placeOf(toBytes(asked.path));
    using root = rootAt(asked.root);
    using dir = needFolder(root.fd, above);
    yield* gathered(new TreePacker({ isLayer: false }).pack(dir.fd, { name, path: called }));
  },

  *packRoot(asked) {
    using root = rootAt(asked.root);
    yield* gathered(new TreePacker({ isLayer: false }).pack(root.fd, { name: ".", path: "" }));
  },

  *unpack(asked) {
    const into = cleanPath(toBytes(asked.path));
    using root = rootAt(asked.root);
    needFolder(root.fd, into)[Symbol.dispose]();
    const owner = asked.user === "" ? undefined : ownerOf(root.fd, asked.user);
    using drafts = new Drafts(asked.note);
    using extractor = new Extractor(root.fd, { into, owner, drafts, keepsKinds: asked.keepsKinds });
    const reader = new TarReader(extractor);
    for (let piece = yield; piece !== undefined; piece = yield) reader.push(piece);
    reader.finish();
    extractor.finish();
  },

  *removeDraft(asked) {
    using root = rootAt(asked.root);
    removeNotedDraft(root.fd, asked.note);
    yield;
  },

  *changes({ dir, layers }) {
    using upper = upperOf(dir);
    const changes: FileChange[] = [];
    for (const change of changesOf(upper.fd, layers))
      if (changes.push(change) === STEP_CHANGES) yield changes.splice(0);
    if (changes.length > 0) yield changes;
  },

  *packStep({ dir, latestS, layers, mountPoints }) {
    using upper = upperOf(dir);
    const packer = new TreePacker({ isLayer: true, latestS, without: mountStubs(upper.fd, layers, mountPoints) });
    yield* gathered(packer.packContent(upper.fd));
  },

  *packLayer({ dir, layers }) {
    using upper = upperOf(dir);
    const packer = new TreePacker({ isLayer: true, without: scaffolding(upper.fd, layers) });
    yield* gathered(packer.pack(upper.fd, { name: ".", path: "" }));
  },
};

/** A container that was never started has none yet. */
function upperOf(dir: string): ReturnType<typeof rootAt> {
  const { upperDir } = overlayFolders(dir);
  mkdirSync(upperDir, { recursive: true, mode: 0o755 });
  return rootAt(upperDir);
}

/** Each is valid until the next is asked for. */
export function* gathered(pieces: Iterable<Uint8Array>): Generator<Uint8Array> {
  const step = new Uint8Array(STEP_BYTES);
  let filled = 0;
  for (const piece of pieces) {
    for (let at = 0; at < piece.length;) {
      const part = piece.subarray(at, at + STEP_BYTES - filled);
      step.set(part, filled);
      at += part.length;
      filled = (filled + part.length) % STEP_BYTES;
      if (filled === 0) yield step;
    }
  }
  if (filled > 0) yield step.slice(0, filled);
}
