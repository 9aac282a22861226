// Computes `ProjectFiles.content`, a hash that is the same for every checkout of the same files.
// Invariant: it never changes between releases, because a different hash redeploys the services that bind the files.

import { createHash } from "node:crypto";
import type { LocalFiles, Member, Owner } from "./read-files.ts";

export interface HashedFiles extends LocalFiles {
  /** Call it once, after reading each member once and in order. */
  content(): string;
}

/** Hashes the files as they are read. */
export function withContentHash(files: LocalFiles): HashedFiles {
  const hash = createHash("sha256");
  return {
    ...files,
    async *read(member) {
      hash.update(identityOf(member, files.checkout));
      for await (const piece of files.read(member)) {
        hash.update(piece);
        yield piece;
      }
    },
    content: () => hash.digest("hex"),
  };
}

/** Leaves out what depends on who checked the project out: their IDs, and whether their umask lets the group write. */
function identityOf({ gid, linkPath, mode, path, size, type, uid }: Member, checkout: Owner): string {
  const access = gid === checkout.gid ? [mode & ~0o020] : [mode, gid];
  return JSON.stringify([path, type, size, linkPath, uid === checkout.uid ? null : uid, access]);
}
