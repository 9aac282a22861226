// Hashes each file of a project's directory, for the comparison with what was last sent to its volume.

import { createHash } from "node:crypto";
import { sum } from "../../../../proto/base/arrays.ts";
import { DIRECTORY, type Entry, type FileList } from "../../../../proto/model/volume/file-list.ts";
import { contentOf } from "../../../../proto/rpc/sent-files.ts";
import { withContentHash } from "./content-hash.ts";
import { listName } from "./list-files.ts";
import { type PackedFiles, packWithList } from "./pack-files.ts";
import { type LocalFiles, type Member, type ReadOptions, localFiles } from "./read-files.ts";

export interface ScannedFiles extends Pick<LocalFiles, "checkout"> {
  /** As in ProjectFiles. */
  readonly content: string;
  readonly bytes: number;
  readonly files: FileList;
  /** Set by `withList`. */
  readonly packed?: PackedFiles;
  /** The same scan, with an archive that has a packed SeedList and only some of the files. */
  withList(list: Uint8Array, includes: (name: string) => boolean): Promise<ScannedFiles>;
}

/** Throws NotFound if the path does not exist, and InvalidArgument if it cannot be stored. */
export async function scanFiles(path: string, options: ReadOptions = {}): Promise<ScannedFiles> {
  const local = await localFiles(path, options);
  const { checkout, members } = local;
  const hashed = withContentHash(local);
  const files = new Map<string, Entry>();
  for (const member of members) {
    const entry = entryOf(member, await hashOf(member, hashed), files);
    if (entry !== undefined) files.set(listName(member.path), entry);
  }
  const scanned: ScannedFiles = {
    content: hashed.content(),
    bytes: sum(members.map(({ size }) => size)),
    files,
    checkout,
    async withList(list, includes) {
      const isChosen = (member: Member): boolean => includes(listName(member.path));
      // A hard link has no data of its own.
      const targets = new Set(members.flatMap((each) => (each.type === "1" && isChosen(each) ? each.linkPath : [])));
      const chosen = members.filter((member) => targets.has(member.path) || isChosen(member));
      return { ...scanned, packed: await packWithList({ ...local, members: chosen }, list, scanned.content) };
    },
  };
  return scanned;
}

/** Of a file's data without its padding, or of a link's target. */
async function hashOf(member: Member, files: LocalFiles): Promise<string> {
  const hash = createHash("sha256");
  let left = member.size;
  for await (const piece of files.read(member)) {
    if (left > 0) hash.update(piece);
    left -= piece.length;
  }
  return hash.update(member.linkPath, "latin1").digest("base64url");
}

/** `files` has the earlier members, and so the target of a hard link. */
function entryOf({ gid, linkPath, mode, type, uid }: Member, hash: string, files: FileList): Entry | undefined {
  if (type === "1") return files.get(listName(linkPath));
  if (type === "5" || type === "6") return { mode, uid, gid, content: type === "5" ? DIRECTORY : contentOf(type) };
  return { mode, uid, gid, content: contentOf(type === "2" ? type : "0", hash) };
}
