// The solver's interface to the files of one build. Network fetches happen here, and all file operations run in the
// Worker.

import { invalid } from "../../../proto/base/errors.ts";
import { collectChunks, removeTree } from "../../../native/index.ts";
import { assert } from "../../../proto/base/assert.ts";
import { isUrl, parseGitUrl } from "../context/source-url.ts";
import { Context } from "../context/context.ts";
import { download } from "../context/download.ts";
import { checkOut } from "../context/git.ts";
import type { FetchDeps } from "../context/transfer.ts";
import type { BuildFiles, Copy, LayerTar, LayerBase, Tree } from "../types.ts";
import { CopyThread, type CopyWorkers } from "./thread.ts";
import type { Source, TreeRef } from "./workspace.ts";

export interface FilesOptions extends Pick<FetchDeps, "checks" | "clock" | "forbids" | "logger" | "secret" | "ssh"> {
  /** Private to the build, and created on demand. */
  readonly dir: string;
  readonly workers: CopyWorkers;
}

export function openBuildFiles(options: FilesOptions): BuildFiles {
  const thread = new CopyThread(options.workers, options.dir);
  const deps = { ...options, thread };
  const base = ({ epochS, layers }: LayerBase): LayerBase & { readonly nowS: number } => ({
    epochS,
    layers,
    nowS: epochS ?? Math.floor(options.clock.now() / 1000),
  });
  return {
    context: (source) => new Context(source, deps),

    async prepare(copy, report, signal) {
      const { chmod, chown, destination, excludes, parents } = copy;
      const sources = await sourcesOf(copy, { ...deps, report, signal });
      return {
        key: await thread.call("sourcesKey", [sources], signal),
        async *layer(onto, stop) {
          const id = thread.newId();
          await thread.call(
            "copy",
            [id, sources, { ...base(onto), chmod, chown, destination, excludes, parents }],
            stop,
          );
          yield* piecesOf(thread, id, stop);
        },
      };
    },

    select: async (tree, path, signal) => ({
      key: await thread.call("pathKey", [refOf(tree), path], signal),
      place: ({ isWritable }, stop) => thread.call("place", [refOf(tree), path, isWritable], stop),
    }),

    async makeDirectory(dir, onto, signal) {
      const id = thread.newId();
      return (await thread.call("makeDirectory", [id, dir, base(onto)], signal))
        ? piecesOf(thread, id, signal)
        : undefined;
    },

    async [Symbol.asyncDispose]() {
      await thread[Symbol.asyncDispose]();
      await removeTree(options.dir);
    },
  };
}

async function sourcesOf(copy: Copy, fetching: FetchDeps): Promise<Source[]> {
  if (copy.checksum !== "" && (copy.sources.length !== 1 || !copy.sources.every(isUrl)))
    throw invalid("--checksum requires exactly one source, which must be a URL or a git repository");
  const sources: Source[] = [];
  for (const source of copy.sources) sources.push(await sourceOf(source, copy, fetching));
  for (const { content, name } of copy.heredocs) {
    const id = fetching.thread.newId();
    await fetching.thread.call("append", [id, Buffer.from(content), []], fetching.signal);
    sources.push({ kind: "file", id, name, mode: 0o644, unpacks: false });
  }
  return sources;
}

async function sourceOf(path: string, copy: Copy, fetching: FetchDeps): Promise<Source> {
  const { checksum, excludes, isAdd, keepGitDir, parents, unpack } = copy;
  if (!isUrl(path)) return { kind: "path", tree: refOf(copy.from), path, excludes, parents, unpacks: unpack ?? isAdd };
  if (!isAdd) throw invalid("source can't be a URL for COPY: use ADD");
  const repository = parseGitUrl(path);
  if (repository === undefined)
    return {
      kind: "file",
      ...(await download({ url: path, checksum }, fetching)),
      mode: 0o600,
      unpacks: unpack === true,
    };
  const { commit, tree } = await checkOut({ ...repository, checksum, keepGitDir, isContext: false }, fetching);
  const key = keepGitDir ? JSON.stringify([commit, repository, excludes]) : undefined;
  return { kind: "path", tree, path: "/", excludes, parents: false, unpacks: false, key };
}

function refOf(tree: Tree): TreeRef {
  if (tree.kind === "layers") return tree.layers;
  assert(tree.context instanceof Context, "the context belongs to this build");
  return tree.context.tree;
}

async function* piecesOf(thread: CopyThread, id: number, signal: AbortSignal): LayerTar {
  for (;;) {
    const piece = await thread.call("nextPiece", [id], signal);
    if (piece === undefined) return;
    yield piece;
    collectChunks(piece.length);
  }
}
