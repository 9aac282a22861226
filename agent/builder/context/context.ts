// Loads a build context from any source into a tree in the build's Worker. From a client's directory, only the needed
// files are requested. Other sources are transferred once, in full.

import { defined } from "../../../proto/base/assert.ts";
import type { BuildContext, ContextSource, Selection, ReportStatus } from "../types.ts";
import { parseGitUrl } from "./source-url.ts";
import { download } from "./download.ts";
import { checkOut } from "./git.ts";
import { type FetchDeps, TRANSFERRING, transfer, transferDirectory } from "./transfer.ts";

type ContextDeps = Omit<FetchDeps, "tell" | "signal">;

export class Context implements BuildContext {
  readonly #source: ContextSource;
  readonly #parts: ContextDeps;
  #whole: Promise<number> | undefined;
  #loaded: number | undefined;

  constructor(source: ContextSource, parts: ContextDeps) {
    this.#source = source;
    this.#parts = parts;
  }

  get tree(): number {
    return defined(this.#loaded, "a loaded context");
  }

  async read(
    paths: readonly string[],
    tell: ReportStatus,
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, Uint8Array>> {
    return this.#parts.thread.call("read", [await this.#fetch({ paths, excludes: [] }, tell, signal), paths], signal);
  }

  async load(selection: Selection, tell: ReportStatus, signal: AbortSignal): Promise<void> {
    const tree = await this.#fetch(selection, tell, signal);
    if (selection.excludes.length > 0) await this.#parts.thread.call("exclude", [tree, selection.excludes], signal);
    this.#loaded = tree;
  }

  async #fetch(selection: Selection, tell: ReportStatus, signal: AbortSignal): Promise<number> {
    const source = this.#source;
    const fetching = { ...this.#parts, tell, signal };
    if (source.kind === "tar") return (this.#whole ??= fromTar(source.stream, fetching));
    if (source.kind === "url") return (this.#whole ??= fromUrl(source.url, fetching));
    await using dir = await source.open(selection, signal);
    return await transferDirectory(dir, fetching);
  }
}

async function fromTar(stream: AsyncIterable<Uint8Array>, fetching: FetchDeps): Promise<number> {
  const id = fetching.thread.newId();
  await transfer({ id, stream, text: TRANSFERRING }, fetching);
  await fetching.thread.call("openArchive", [id, undefined], fetching.signal);
  return id;
}

async function fromUrl(url: string, fetching: FetchDeps): Promise<number> {
  const repository = parseGitUrl(url);
  if (repository !== undefined)
    return (await checkOut({ ...repository, checksum: "", keepGitDir: false }, fetching)).tree;
  const { id } = await download({ url, checksum: "" }, fetching);
  await fetching.thread.call("openArchive", [id, "Dockerfile"], fetching.signal);
  return id;
}
