// Packs a project's file or directory for an upload. The node rejects an archive that differs from the one hashed here.

import { createHash } from "node:crypto";
import { sum } from "../../../../proto/base/arrays.ts";
import { TAR_END, memberBlocks, memberHeader } from "../../../../proto/base/tar-blocks.ts";
import { LIST_ENTRY } from "../../../../proto/rpc/sent-files.ts";
import { withContentHash } from "./content-hash.ts";
import { type LocalFiles, type ReadOptions, localFiles } from "./read-files.ts";

export interface PackedFiles extends Pick<LocalFiles, "rootOnly" | "skipped"> {
  /** As in ProjectFiles. It covers all the files, also if the archive has only some. */
  readonly content: string;
  /** The size of the files in the archive. */
  readonly bytes: number;
  readonly hasList: boolean;
  /** The SHA-256 of `archive`. */
  readonly archiveHash: string;
  /** Reads the files again, as a tar. Throws InvalidArgument if one has changed. */
  archive(): AsyncIterable<Uint8Array>;
}

/** Throws NotFound if the path does not exist, and InvalidArgument if it cannot be stored. */
export async function packFiles(path: string, options: ReadOptions = {}): Promise<PackedFiles> {
  const files = await localFiles(path, options);
  const hashed = withContentHash(files);
  const archiveHash = await hashOf(archiveOf(hashed));
  return { ...packed(files), archiveHash, content: hashed.content() };
}

/** `list` is a packed SeedList. */
export async function packWithList(files: LocalFiles, list: Uint8Array, content: string): Promise<PackedFiles> {
  return { ...packed(files, list), archiveHash: await hashOf(archiveOf(files, list)), content };
}

function packed(files: LocalFiles, list?: Uint8Array): Omit<PackedFiles, "archiveHash" | "content"> {
  const { members, rootOnly, skipped } = files;
  const bytes = sum(members.map(({ size }) => size));
  return { bytes, rootOnly, skipped, hasList: list !== undefined, archive: () => archiveOf(files, list) };
}

async function* archiveOf(files: LocalFiles, list?: Uint8Array): AsyncGenerator<Uint8Array> {
  for (const member of files.members) {
    yield memberHeader(member);
    yield* files.read(member);
  }
  if (list !== undefined) yield* memberBlocks({ path: LIST_ENTRY, data: list });
  yield TAR_END;
}

async function hashOf(pieces: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash("sha256");
  for await (const piece of pieces) hash.update(piece);
  return hash.digest("hex");
}
