// Opens a build's sources: the context, the Dockerfile and additional named contexts.

import { createHash } from "node:crypto";
import { existsSync, realpathSync, statSync } from "node:fs";
import { basename, isAbsolute, join, resolve } from "node:path";
import { addAbortSignal } from "node:stream";
import { invalid } from "../../../../proto/base/errors.ts";
import { Stat } from "../../../../proto/gen/buildkit.ts";
import { type BuildJob, isRemoteContext } from "../../../../proto/model/image/build-job.ts";
import { DOCKERFILE, IGNORE_FILE, withinLimit } from "../../../../proto/base/size-limits.ts";
import type { Context } from "../../context.ts";
import { readBounded, readInput } from "../../../client/small-files.ts";
import { type DirectoryLister, directoryLister } from "./walk.ts";

export interface Sources {
  /** Frontend options that tell the daemon which sources to request. */
  readonly options: Readonly<Record<string, string>>;
  readonly dirs: ReadonlyMap<string, DirectoryLister>;
  readonly archive: AsyncIterable<Buffer> | undefined;
  /** Lets the daemon reuse files that it received from this context earlier. */
  readonly sharedKey: string;
}

/** Names and contents. The first is the Dockerfile. */
type Files = readonly (readonly [string, Uint8Array])[];

const TAR_HEADER_BYTES = 512;
/** Magic numbers of gzip, bzip2, xz and zstd. */
const COMPRESSED = /^(?:1f8b08|425a68|fd377a585a00|28b52ffd)/;

export async function openSources(context: Context, job: BuildJob): Promise<Sources> {
  const { file = "" } = job;
  if (job.context === "-" && file === "-") throw invalid("can't use stdin for both build context and dockerfile");
  const options: Record<string, string> = {};
  const dirs = new Map<string, DirectoryLister>();
  const input = job.context === "-" ? await sniffed(addAbortSignal(context.signal, context.stdin)) : undefined;
  const archive = input?.isArchive === true ? input.pieces : undefined;
  if (archive !== undefined) options["context"] = "http://buildkit-session/stdin";
  else if (isRemoteContext(job.context)) options["context"] = job.context;
  else dirs.set("context", input === undefined ? localDirectory(job.context) : inMemory([]));

  let files: Files = [];
  if (input?.isArchive === false) {
    if (file !== "") throw invalid("ambiguous Dockerfile source: both stdin and flag correspond to Dockerfiles");
    files = [["Dockerfile", withinLimit(await readInput(input.pieces), DOCKERFILE, "stdin")]];
  } else if (job.dockerfileText !== undefined) files = [["Dockerfile", Buffer.from(job.dockerfileText)]];
  else if (file === "-")
    files = [
      ["Dockerfile", withinLimit(await readInput(addAbortSignal(context.signal, context.stdin)), DOCKERFILE, "stdin")],
    ];
  else if (dirs.has("context") || isAbsolute(file)) files = withIgnoreFile(file || defaultDockerfile(job.context));
  // An ignore file beside the Dockerfile replaces that of the context.
  const ignoreFile = join(job.context, ".dockerignore");
  if (files.length < 2 && existsSync(ignoreFile))
    withinLimit({ length: statSync(ignoreFile).size }, IGNORE_FILE, ignoreFile);
  options["filename"] = files[0]?.[0] ?? (file || "Dockerfile");
  if (files.length > 0) options["dockerfilekey"] = "dockerfile";
  dirs.set("dockerfile", inMemory(files));

  for (const [name, location] of Object.entries(job.contexts)) {
    const key = `named-${hashOf(location)}`;
    options[`context:${name}`] = isRemoteContext(location) ? location : `local:${key}`;
    if (!isRemoteContext(location)) dirs.set(key, localDirectory(location));
  }
  return { options, dirs, archive, sharedKey: hashOf(job.context) };
}

function hashOf(path: string): string {
  return createHash("sha256")
    .update(existsSync(path) ? realpathSync(path) : resolve(path))
    .digest("hex");
}

function localDirectory(path: string): DirectoryLister {
  const found = statSync(path, { throwIfNoEntry: false });
  if (found?.isDirectory() === true) return directoryLister(realpathSync(path));
  const why =
    found === undefined ? "not found" : 'is not a directory: use -f for a Dockerfile, or "- < FILE" for an archive';
  throw invalid(`unable to prepare context: path ${JSON.stringify(path)} ${why}`);
}

function defaultDockerfile(dir: string): string {
  const found = ["Dockerfile", "dockerfile"].map((name) => join(dir, name)).find((path) => existsSync(path));
  if (found !== undefined) return found;
  throw invalid(
    `failed to read dockerfile: open ${join(dir, "Dockerfile")}: no such file or directory (use -f to specify another file)`,
  );
}

/** Reads the file immediately, because it may be a pipe or a symlink that points outside its directory. */
function withIgnoreFile(path: string): Files {
  const ignoreFile = `${path}.dockerignore`;
  return [path, ...(existsSync(ignoreFile) ? [ignoreFile] : [])].map((each) => [
    basename(each),
    withinLimit(readBounded(each), each === path ? DOCKERFILE : IGNORE_FILE, each),
  ]);
}

function inMemory(files: Files): DirectoryLister {
  // The daemon may reuse a cached file that has the same size and modification time.
  const mtimeNs = `${Date.now()}000000`;
  return () =>
    files.map(([path, bytes]) => ({
      stat: Stat.create({ path, mode: 0o644, sizeBytes: bytes.length, mtimeNs }),
      read: () => [bytes],
    }));
}

async function sniffed(
  input: AsyncIterable<Buffer>,
): Promise<{ readonly isArchive: boolean; readonly pieces: AsyncIterable<Buffer> }> {
  const rest = input[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  while (head.length < TAR_HEADER_BYTES) {
    const next = await rest.next();
    if (next.done === true) break;
    head = Buffer.concat([head, next.value]);
  }
  async function* pieces(): AsyncGenerator<Buffer> {
    yield head;
    yield* { [Symbol.asyncIterator]: () => rest };
  }
  // Every tar header contains four consecutive zero bytes, and text never does.
  const isTar = head.subarray(0, TAR_HEADER_BYTES).includes("\0\0\0\0");
  return { isArchive: isTar || COMPRESSED.test(head.toString("hex", 0, 6)), pieces: pieces() };
}
