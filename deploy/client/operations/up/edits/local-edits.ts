// Finds what the user has changed in a directory since it was last sent, apart from what differs between checkouts.

import { preconditionError } from "../../../../../proto/base/errors.ts";
import {
  type Access,
  DIRECTORY,
  type Entry,
  type FileList,
  companionsOf,
  isSameEntry,
  selfAndParents,
} from "../../../../../proto/model/volume/file-list.ts";
import type { Edits } from "../../../../../proto/rpc/sent-files.ts";
import { runGit } from "../../../git.ts";
import type { ScannedFiles } from "../scan-files.ts";
import { textOf } from "./zones.ts";

interface Comparison {
  /** The absolute path. */
  readonly directory: string;
  readonly sent: FileList;
  readonly scanned: ScannedFiles;
  /** The names of the mount points that the scan has in place of local files. */
  readonly stubs: readonly string[];
  readonly includes: (name: string) => boolean;
}

/** Throws FailedPrecondition if files are absent and Git cannot tell whether it ignores them. */
export async function localEdits(comparison: Comparison, signal: AbortSignal): Promise<Edits> {
  const { includes, scanned, sent, stubs } = comparison;
  const edited = [...scanned.files].flatMap(([name, local]): Edits => {
    const old = sent.get(name);
    if (stubs.includes(name) || !includes(name)) return [];
    const entry = old === undefined ? local : { ...local, ...accessAfter({ old, local }, scanned.checkout) };
    return isSameEntry(old, entry) ? [] : [[name, entry]];
  });
  // An old journal must not stay beside a new version of its database, whether or not Git ignores it.
  const journals = new Set(edited.flatMap(([name]) => companionsOf(name)));
  const absent = [...sent.keys()].filter((name) => !scanned.files.has(name) && includes(name));
  const spared = new Set(
    [
      ...stubs,
      ...(await ignoredAmong(
        absent.filter((name) => !journals.has(name)),
        comparison,
        signal,
      )),
    ].flatMap((name) => [...selfAndParents(name)]),
  );
  return [...edited, ...absent.flatMap((name): Edits => (spared.has(name) ? [] : [[name, null]]))];
}

export function editsBetween({ from, to }: Readonly<Record<"from" | "to", FileList>>): Edits {
  const names = [...new Set([...from.keys(), ...to.keys()])];
  return names.flatMap((name): Edits =>
    isSameEntry(from.get(name), to.get(name)) ? [] : [[name, to.get(name) ?? null]],
  );
}

/**
 * Git records neither owners nor write permissions, and the umask differs between hosts. So the owner and the mode that a
 * fresh clone would have count as an edit only if they let more users read or execute, or make a file not executable.
 */
function accessAfter(
  { local, old }: Readonly<Record<"local" | "old", Entry>>,
  checkout: ScannedFiles["checkout"],
): Access {
  const isDirectory = local.content === DIRECTORY;
  if (old.content[0] !== local.content[0]) return { mode: local.mode, uid: local.uid, gid: local.gid };
  const umask = local.gid === checkout.gid ? 0o020 : 0;
  const isAsCloned = [0o644, 0o755, old.mode & ~umask].includes(local.mode & ~umask);
  const differs = (local.mode & ~old.mode & 0o555) !== 0 || (!isDirectory && ((local.mode ^ old.mode) & 0o100) !== 0);
  return {
    mode: isAsCloned && !differs ? old.mode : local.mode,
    uid: local.uid === checkout.uid ? old.uid : local.uid,
    gid: local.gid === checkout.gid ? old.gid : local.gid,
  };
}

export async function ignoredAmong(
  absent: readonly string[],
  { directory, scanned: { files }, sent }: Pick<Comparison, "directory" | "scanned" | "sent">,
  signal: AbortSignal,
): Promise<readonly string[]> {
  // What was in a directory that has become a file or a symlink is gone, and Git rejects such a path.
  const names = absent.filter((name) =>
    selfAndParents(name).every((each) => (files.get(each)?.content ?? DIRECTORY) === DIRECTORY),
  );
  if (names.length === 0) return [];
  const pathOf = (name: string): string => `./${textOf(name)}${sent.get(name)?.content === DIRECTORY ? "/" : ""}`;
  const input = names.map(pathOf).join("\0");
  const result = await runGit(["check-ignore", "--no-index", "--stdin", "-z"], { directory, input, signal });
  if (result.kind === "failed")
    throw preconditionError(
      `it lacks ${textOf(names[0] ?? "")}, and "git check-ignore" fails to tell if that is a deletion`,
    );
  const ignored = new Set(result.kind === "answered" ? result.stdout.split("\0") : []);
  return names.filter((name) => ignored.has(pathOf(name)));
}
