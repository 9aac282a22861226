// An entry of the trash: a volume's directory, renamed to ID.TIME.CAUSE.REMOVER[.ATTEMPT_OF]. All that its own
// record does not say is in that name, so one rename adds an entry atomically and needs no free space.

import { join } from "node:path";
import { readJsonFile } from "../../../proto/base/json-file.ts";
import { Remover } from "../../../proto/gen/trashed-volumes.ts";
import { readVolume } from "../record.ts";
import type { StoredVolume } from "../types.ts";

/** A restore rewrites volume.json before the directory leaves the trash, so it first links the record to this name. */
export const ORIGINAL_RECORD = "trashed.json";
/** Only in an entry whose data is a snapshot (replaced.ts). */
export const SNAPSHOT_FILE = "snapshot.json";
/** Only in an entry that others were merged into (anonymous.ts). */
export const PARTS_FILE = "parts.json";
const NAME = /^([0-9a-z]{25})\.(\d+)\.(removed|replaced)\.([\w-]*)(?:\.([\w-]+))?$/;
/** A file name has at most 255 bytes. */
const AUTHOR_BYTES_MAX = 100;
const REMOVAL_ID_BYTES_MAX = 32;

export interface Disposal {
  readonly cause: "removed" | "replaced";
  readonly remover?: Remover | undefined;
  /** For the anonymous volume of a task that exited by itself: SERVICE_ID-SPEC_VERSION. */
  readonly attemptOf?: string | undefined;
}

export interface ReplacedSnapshot {
  readonly id: string;
  /** The most space that it holds. */
  readonly sizeBytes: number;
}

/** By the ID of each merged entry, the name of its directory in the data. */
export type Parts = Readonly<Record<string, string>>;

export interface Trashed extends Disposal, StoredVolume {
  readonly id: string;
  /** By this node's clock. */
  readonly removedAtMs: number;
  readonly snapshot?: ReplacedSnapshot | undefined;
  readonly parts?: Parts | undefined;
}

export function entryName({ attemptOf, cause, id, removedAtMs, remover }: Omit<Trashed, "path" | "record">): string {
  const limited = (text: string | undefined, bytes: number): string =>
    Buffer.from(text ?? "").toString("utf8", 0, bytes);
  const author = limited(remover?.author, AUTHOR_BYTES_MAX);
  const removalId = limited(remover?.removalId, REMOVAL_ID_BYTES_MAX);
  const encoded =
    remover === undefined ? [] : Remover.encode(Remover.create({ ...remover, author, removalId })).finish();
  return [id, removedAtMs, cause, Buffer.from(encoded).toString("base64url"), ...(attemptOf ? [attemptOf] : [])].join(
    ".",
  );
}

/** Returns undefined if the name or the record is invalid. */
export async function readEntry(dir: string, name: string): Promise<Trashed | undefined> {
  const [, id, time, cause, encoded = "", attemptOf] = NAME.exec(name) ?? [];
  if (id === undefined) return undefined;
  const path = join(dir, name);
  const original = await readVolume(path, ORIGINAL_RECORD);
  const record = original === "damaged" ? await readVolume(path) : original;
  if (record === "damaged") return undefined;
  const remover = encoded === "" ? undefined : Remover.decode(Buffer.from(encoded, "base64url"));
  const snapshot = await readJsonFile<ReplacedSnapshot>(join(path, SNAPSHOT_FILE));
  const parts = await readJsonFile<Parts>(join(path, PARTS_FILE));
  return {
    ...(snapshot && { snapshot }),
    ...(parts && { parts }),
    id,
    removedAtMs: Number(time),
    cause: cause as Disposal["cause"],
    remover,
    attemptOf,
    path,
    record,
  };
}
