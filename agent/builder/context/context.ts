// Loads a build context from any source into a tree in the build's Worker. From a client's directory, only the needed
// files are requested. Other sources are transferred once, in full.

import { defined } from "../../../proto/base/assert.ts";
import type { BuildContext, ContextSource, Selection, ReportStatus } from "../types.ts";
import { parseGitUrl } from "./source-url.ts";
import { download } from "./download.ts";
import { checkOut } from "./git.ts";
import { type FetchDeps, TRANSFERRING, transfer, transferDirectory } from "./transfer.ts";

type ContextDeps = Omit<FetchDeps, "report" | "signal">;

export class Context implements BuildContext {
  readonly #source: ContextSource;
  readonly #deps: ContextDeps;
  #fullLoad: Promise<number> | undefined;
  #loaded: number | undefined;

  constructor(source: ContextSource, deps: ContextDeps) {
    this.#source = source;
    this.#deps = deps;
  }

  get tree(): number {
    return defined(this.#loaded, "a loaded context");
  }

  async read(
    paths: readonly string[],
    report: ReportStatus,
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, Uint8Array>> {
    return this.#deps.thread.call("read", [await this.#fetch({ paths, excludes: [] }, report, signal), paths], signal);
  }

  async load(selection: Selection, report: ReportStatus, signal: AbortSignal): Promise<void> {
    const tree = await this.#fetch(selection, report, signal);
    if (selection.excludes.length > 0) await this.#deps.thread.call("exclude", [tree, selection.excludes], signal);
    this.#loaded = tree;
  }

  async #fetch(selection: Selection, report: ReportStatus, signal: AbortSignal): Promise<number> {
    const source = this.#source;
    const fetching = { ...this.#deps, report, signal };
    if (source.kind === "tar") return (this.#fullLoad ??= fromTar(source.stream, fetching));
    if (source.kind === "url") return (this.#fullLoad ??= fromUrl(source.url, fetching));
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
