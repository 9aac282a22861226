// Runs COPY and ADD without a builder, turning a context into layer entries.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { after } from "node:test";
import { type FilesOptions, openBuildFiles } from "../../../agent/builder/copy/files.ts";
import { CopyWorkers } from "../../../agent/builder/copy/thread.ts";
import type { ContextSource, Copy, LayerBase } from "../../../agent/builder/types.ts";
import { writeTar } from "../../../deploy/packaging/demo-image/tar-writer.ts";
import { systemClock as clock } from "../../../proto/base/clock.ts";
import { silentLogger as logger } from "../../../proto/base/log.ts";
import type { TarMember } from "../../../proto/base/tar-blocks.ts";
import { type ImageFile, entriesOf } from "./image-files.ts";

export const scratch: string = mkdtempSync(join(tmpdir(), "tsswarm-copy-"));
after(() => rmSync(scratch, { recursive: true }));

/** All tests share the Worker, and no timer keeps the process alive. */
const workers = new CopyWorkers({ clock: { ...clock, after: () => () => undefined } });
const PLAIN = {
  heredocs: [],
  chown: "",
  chmod: "",
  checksum: "",
  excludes: [],
  link: false,
  parents: false,
  keepGitDir: false,
  unpack: undefined,
};

export type Files = Readonly<Record<string, string | Omit<TarMember, "path">>>;

export interface Asked extends Partial<Copy & LayerBase>, Pick<FilesOptions, "forbids" | "checks" | "secret" | "ssh"> {
  readonly files?: Files;
  readonly context?: ContextSource;
  readonly ignored?: readonly string[];
  readonly signal?: AbortSignal;
}

export function tarOf(files: Files): Uint8Array {
  return writeTar(
    Object.entries(files).map(([path, file]) => ({
      path,
      ...(typeof file === "string" ? { data: Buffer.from(file) } : file),
    })),
  );
}

export function tarContext(bytes: Uint8Array): ContextSource {
  return { kind: "tar", stream: Readable.from([bytes]) };
}

/** `line` is an instruction such as "COPY a b /c/". */
export async function copy(
  line: string,
  asked: Asked = {},
): Promise<{ readonly key: string; readonly entries: readonly ImageFile[] }> {
  const { epochS, ignored = [], layers = [], signal = new AbortController().signal } = asked;
  const tell = (): void => undefined;
  await using files = openBuildFiles({ ...asked, dir: join(scratch, "build"), workers, clock, logger });
  const context = files.context(asked.context ?? tarContext(tarOf(asked.files ?? {})));
  await context.load({ paths: [], excludes: ignored }, tell, signal);
  const [verb, ...words] = line.split(" ");
  const said = { isAdd: verb === "ADD", sources: words.slice(0, -1), destination: words.at(-1) ?? "" };
  const prepared = await files.prepare(
    { ...PLAIN, ...said, from: { kind: "context", context }, ...asked },
    tell,
    signal,
  );
  return { key: prepared.key, entries: await entriesOf(prepared.layer({ layers, epochS }, signal)) };
}

export async function dateOf(source: ContextSource): Promise<number | undefined> {
  await using files = openBuildFiles({ dir: join(scratch, "build"), workers, clock, logger });
  return await files.context(source).dateS(() => undefined, new AbortController().signal);
}

/** Formats the result as "d/ d/file=content d/link->target d/hard=>d/file", or with `show` after each path. */
export async function copied(
  line: string,
  asked: Asked = {},
  show: (file: ImageFile) => string = contents,
): Promise<string> {
  return (await copy(line, asked)).entries.map((file) => file.path + show(file)).join(" ");
}

export function access({ gid, mode, uid }: ImageFile): string {
  return `(${mode.toString(8)} ${uid}:${gid})`;
}

function contents({ content, kind, linkPath }: ImageFile): string {
  if (linkPath !== "") return `${kind === "symlink" ? "->" : "=>"}${linkPath}`;
  return content.length === 0 ? "" : `=${content.toString()}`;
}
