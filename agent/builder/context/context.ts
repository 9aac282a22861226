// Loads a build context from any source into a tree in the build's Worker. From a client's directory, only the needed
// files are requested. Other sources are transferred once, in full.

import { defined } from "../../../proto/base/assert.ts";
import type { BuildContext, ContextSource, Selection, ReportStatus } from "../types.ts";
import { parseGitUrl } from "./source-url.ts";
import { download } from "./download.ts";
import { checkOut } from "./git.ts";
import { type FetchDeps, TRANSFERRING, transfer, transferDirectory } from "./transfer.ts";

type ContextDeps = Omit<FetchDeps, "report" | "signal">;

interface FullLoad {
  readonly tree: number;
  /** 0 if the source does not state one. */
  readonly dateS: number;
}

export class Context implements BuildContext {
  readonly #source: ContextSource;
  readonly #deps: ContextDeps;
  #fullLoad: Promise<FullLoad> | undefined;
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

  async dateS(report: ReportStatus, signal: AbortSignal): Promise<number | undefined> {
    const source = this.#source;
    if (source.kind === "remote") return undefined;
    const { dateS, tree } = await this.#loadAll(source, { ...this.#deps, report, signal });
    return dateS > 0 ? dateS : this.#deps.thread.call("newestFileS", [tree], signal);
  }

  async load(selection: Selection, report: ReportStatus, signal: AbortSignal): Promise<void> {
    const tree = await this.#fetch(selection, report, signal);
    if (selection.excludes.length > 0) await this.#deps.thread.call("exclude", [tree, selection.excludes], signal);
    this.#loaded = tree;
  }

  async #fetch(selection: Selection, report: ReportStatus, signal: AbortSignal): Promise<number> {
    const source = this.#source;
    const fetching = { ...this.#deps, report, signal };
    if (source.kind !== "remote") return (await this.#loadAll(source, fetching)).tree;
    await using dir = await source.open(selection, signal);
    return await transferDirectory(dir, fetching);
  }

  #loadAll(source: ContextSource & { readonly kind: "tar" | "url" }, fetching: FetchDeps): Promise<FullLoad> {
    return (this.#fullLoad ??=
      source.kind === "tar" ? fromTar(source.stream, fetching) : fromUrl(source.url, fetching));
  }
}

async function fromTar(stream: AsyncIterable<Uint8Array>, fetching: FetchDeps): Promise<FullLoad> {
  const id = fetching.thread.newId();
  await transfer({ id, stream, text: TRANSFERRING }, fetching);
  await fetching.thread.call("openArchive", [id, undefined], fetching.signal);
  return { tree: id, dateS: 0 };
}

async function fromUrl(url: string, fetching: FetchDeps): Promise<FullLoad> {
  const repository = parseGitUrl(url);
  if (repository !== undefined)
    return checkOut({ ...repository, checksum: "", keepGitDir: false, isContext: true }, fetching);
  const { id, mtimeS } = await download({ url, checksum: "" }, fetching);
  await fetching.thread.call("openArchive", [id, "Dockerfile"], fetching.signal);
  return { tree: id, dateS: mtimeS };
}
