// Finds the files that a directory's volume has after a rollback to an earlier seed. They are then merged like any edits.

import { join } from "node:path";
import type { KeptPaths } from "../../../proto/gen/specs.ts";
import { FILES_ENTRY } from "../../../proto/model/image/project-files.ts";
import {
  DIRECTORY,
  type FileList,
  REPOSITORY,
  companionsOf,
  innermost,
  isSameEntry,
  selfAndParents,
} from "../../../proto/model/volume/file-list.ts";
import type { Restoration } from "../../../proto/rpc/sent-files.ts";
import { listOfSeed } from "./lists.ts";
import { atName, entryAt } from "./tree.ts";

interface Restore {
  /** What was last sent. */
  readonly before: FileList;
  /** The earlier seed. */
  readonly layer: string;
  readonly except: KeptPaths;
}

interface Restored extends Pick<Restoration, "edited" | "missing"> {
  readonly after: FileList;
  /** Some files that stay differ from the seed's. */
  readonly isMixed: boolean;
}

export async function restoredFiles({ before, except, layer }: Restore, signal: AbortSignal): Promise<Restored> {
  const earlier = new Map((await listOfSeed(layer, signal)).files);
  const named = except.subpaths.map((subpath) => `/${Buffer.from(subpath).toString("latin1")}`);
  const kept = new Set([REPOSITORY, ...named, ...named.flatMap(companionsOf)]);
  const stays = (name: string): boolean => selfAndParents(name).some((each) => kept.has(each));
  const after = new Map(earlier.entries().filter(([name]) => !stays(name)));
  for (const name of before.keys().filter(stays))
    for (const each of selfAndParents(name)) {
      const entry = before.get(each);
      if (entry !== undefined && after.get(each)?.content !== DIRECTORY) after.set(each, entry);
    }
  const root = after.get("/");
  if (root !== undefined) after.set("/", { ...root, gaps: before.get("/")?.gaps });
  const edited = differences({ from: before, to: after });
  const gaps = new Map(earlier.get("/")?.gaps);
  const missing: string[] = [];
  for (const name of edited) {
    const { content } = after.get(name) ?? {};
    if (content === before.get(name)?.content) continue;
    // A list also names files that its seed lacks or has in another version. In a gap, it lacks files that were there.
    const seeded = await atName({ root: join(layer, FILES_ENTRY), name }, (path) => entryAt(path, signal));
    if (content === undefined ? innermost(name, gaps) === true : seeded?.content !== content) missing.push(name);
  }
  return { after, edited, missing, isMixed: differences({ from: earlier, to: after }).length > 0 };
}

function differences({ from, to }: Readonly<Record<"from" | "to", FileList>>): readonly string[] {
  return [...new Set([...from.keys(), ...to.keys()])].filter((name) => !isSameEntry(from.get(name), to.get(name)));
}
