// What `tsswarm up` and a node tell each other about a directory's files, as compressed JSON. Managers only pass it on.

import { promisify } from "node:util";
import { gunzip, gzip } from "node:zlib";
import { causedBy, invalid } from "../base/errors.ts";
import { type Entry, type FileList, isListName } from "../model/volume/file-list.ts";

export type Entries = readonly (readonly [name: string, entry: Entry])[];
/** Null deletes the name. */
export type Edits = readonly (readonly [name: string, entry: Entry | null])[];

/** The answer to a query without edits. */
export interface LastSent {
  /** As in VolumeDirectory. */
  readonly content: string;
  readonly changedAtMs: number;
  /** Absent if the content is the query's, or if the node has no list. */
  readonly files?: Entries | undefined;
  /** The change that it could not apply, because it has no list and was not compared. */
  readonly refusedAtMs?: number | undefined;
}

/** The answer to a query with edits: the names that a service has changed too. */
export type Conflicts = readonly string[];

/** The answer to a query about a rollback. */
export interface Restoration extends Pick<LastSent, "changedAtMs"> {
  /** The names that it would change. */
  readonly edited: readonly string[];
  readonly conflicts: Conflicts;
  /** The names whose earlier version the seed lacks. */
  readonly missing: readonly string[];
}

/** Sent in place of edits to a node that lacks all or part of its list. It asks what the volume has, apart from these names. */
export interface Survey {
  readonly skipped: readonly string[];
}

/** The answer to a survey. It leaves out sockets and devices, which are never sent. */
export type Present = readonly (readonly [name: string, isDirectory: boolean])[];

/** Stored beside the files in a seed that changes a volume. */
export interface SeedList {
  /** All that counts as sent afterwards. The seed lacks those that the checkout lacks. */
  readonly files: Entries;
  /** For each name, whether everything in it is replaced. The innermost name decides. */
  readonly replaced: readonly (readonly [name: string, isReplaced: boolean])[];
  /** The seed has only the edits, so it cannot fill a volume. */
  readonly isPartial: boolean;
  /** The content hashes of the copies without a list that were checked for deletions. */
  readonly compared?: readonly string[];
}

/** The name of the SeedList in the image. */
export const LIST_ENTRY = "list";
/** Enough for the most files that a list can have. */
export const LIST_BYTES_MAX: number = 128 * 1024 ** 2;
/** The packed edits have to fit in one message. */
export const EDITS_BYTES_MAX: number = 3 * 1024 ** 2;

/** `Entry.content` of a project's file, by its type in a tar and the SHA-256 of its data or its link's target. */
export function contentOf(type: "0" | "2" | "6", hash = ""): string {
  return type + hash;
}

export function packJson(value: unknown): Promise<Buffer> {
  return promisify(gzip)(JSON.stringify(value), { level: 1 });
}

/** Throws InvalidArgument if the bytes are not compressed JSON, or if `isValid` rejects or throws. */
export async function unpackJson<T>(bytes: Uint8Array, isValid: (value: T) => boolean): Promise<T> {
  try {
    const value = JSON.parse((await promisify(gunzip)(bytes, { maxOutputLength: LIST_BYTES_MAX })).toString()) as T;
    if (!isValid(value)) throw invalid("it has an invalid entry");
    return value;
  } catch (error) {
    throw causedBy(error, "InvalidArgument", "invalid list of files");
  }
}

export function areEdits(edits: Edits): boolean {
  const isEntry = ({ content, gaps = [], gid, mode, uid }: Entry): boolean =>
    typeof content === "string" &&
    gaps.every(([name]) => isListName(name)) &&
    [gid, mode, uid].every((each) => Number.isInteger(each) && each >= 0);
  return edits.every(([name, entry]) => isListName(name) && (entry === null ? name !== "/" : isEntry(entry)));
}

export function areEntries(entries: Entries): boolean {
  return areEdits(entries) && (entries as Edits).every(([, entry]) => entry !== null);
}

export function withEdits(files: FileList, edits: Edits): FileList {
  const result = new Map(files);
  for (const [name, entry] of edits)
    if (entry === null) result.delete(name);
    else result.set(name, entry);
  return result;
}
