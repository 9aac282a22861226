// Gives the writable binds of a rollback their earlier files. A directory gets its earlier seed as a new change, which
// the client then compares with the volume (deploy/client/operations/release/files.ts).

import { invalid, preconditionError } from "../../../../proto/base/errors.ts";
import { isWithin } from "../../../../proto/base/path.ts";
import { shellWord } from "../../../../proto/base/shell.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import type { FilesChange, Mount } from "../../../../proto/gen/specs.ts";
import type { NormalizedRevision } from "../../../../proto/model/objects.ts";
import { type NormalizedStackVersion, Outcome } from "../../../../proto/model/service/stack-versions.ts";
import { FILE_LABEL } from "../../../../proto/model/volume/bound-file.ts";
import { DIRECTORY_LABEL, seesChange } from "../../../../proto/model/volume/directory.ts";
import { currentCopies } from "../../../mechanisms/volumes/backups/source.ts";
import { nextChangeMs } from "../../../mechanisms/volumes/sent-files.ts";
import { revisionsIn } from "../../../persistence/store/revisions.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { liveRevisions, releasesOf } from "./history.ts";

export interface Restore {
  readonly release: NormalizedStackVersion;
  /** Paths in the project. */
  readonly keep: readonly string[];
  readonly nowMs: number;
  /** Gets what the user has to know. */
  readonly warnings: WarningText[];
}

type Files = Pick<Mount, "filesChange" | "volumeSeed">;

/** The mounts of one volume. */
interface History {
  readonly volume: string;
  readonly path: string;
  /** The one with the latest seed in the release, then in each release before it. */
  readonly seeded: readonly Mount[];
  readonly live: readonly Mount[];
  /** In later releases, and now. */
  readonly since: readonly Mount[];
}

/** With these, a service keeps what it has (`withEarlierSeeds`). */
const UNCHANGED: Files = { filesChange: undefined, volumeSeed: undefined };

/** Converts one of the release's mounts. `current` are those that its service has now. */
export type RestoreMount = (mount: Mount, current: readonly Mount[]) => Mount;

/** Throws FailedPrecondition if files cannot be restored. */
export function fileRestorer(view: ReadTx, restore: Restore): RestoreMount {
  const { keep, release } = restore;
  const mountsIn = (each: NormalizedStackVersion): readonly Mount[] => mountsOf([...revisionsIn(view, each).values()]);
  const others = releasesOf(view, release.stack).filter(
    ({ outcome }) => outcome !== Outcome.ROLLED_BACK && outcome !== Outcome.CANCELLED,
  );
  const own = mountsIn(release);
  const earlier = [own, ...others.filter(({ sequence }) => sequence < release.sequence).map(mountsIn)];
  const later = others.filter(({ sequence }) => sequence > release.sequence).flatMap(mountsIn);
  const deployed = mountsOf(liveRevisions(view, release.stack));
  const binds = new Map(own.flatMap((mount) => pathOf(mount).map((path) => [mount.source, path])));
  const unknown = keep.find((kept) => !binds.values().some((path) => subpathIn({ path, kept }).length > 0));
  if (unknown !== undefined)
    throw invalid(
      `cannot keep "${unknown}": name one of the release's writable binds, or a path in one (${[...binds.values()].join(", ") || "none"})`,
    );
  const files = new Map(
    binds.entries().map(([volume, path]) => {
      const ofVolume = (mounts: readonly Mount[]): readonly Mount[] => mounts.filter((each) => each.source === volume);
      const seeded = earlier.flatMap((mounts) => latestOf(ofVolume(mounts)) ?? []);
      const history = { volume, path, seeded, live: ofVolume(deployed), since: ofVolume([...later, ...deployed]) };
      const isFile = ofVolume(own).some(({ volumeLabels }) => FILE_LABEL in volumeLabels);
      return [volume, isFile ? restoredFile(history, restore) : restoredDirectory(view, history, restore)];
    }),
  );
  return (mount, current) => {
    const restored = { ...mount, filesChange: undefined, keptPaths: undefined, ...files.get(mount.source) };
    if (restored.volumeSeed !== undefined || current.some(({ source }) => source === mount.source)) return restored;
    // A new mount has no seed to keep, and any node may have to create its own copy.
    const known = [...deployed, ...later, ...own].filter(({ source }) => source === mount.source);
    return { ...restored, volumeSeed: latestOf(known)?.volumeSeed };
  };
}

/** A seed updates a file by itself. With another time of replacement, it could also overwrite what a service wrote. */
function restoredFile({ live, path, seeded }: History, restore: Restore): Files {
  const { filesChange, volumeSeed: current } = latestOf(live) ?? {};
  const seed = seeded[0]?.volumeSeed;
  const isReplaced = filesChange !== undefined && filesChange.atMs > (seed?.files?.replacedAtMs ?? 0);
  const isKept = keptIn(path, restore).length > 0;
  if (isReplaced && !isKept) noteReplaced([path], restore);
  if (isReplaced || isKept || seed?.files === undefined) return { ...UNCHANGED, volumeSeed: current };
  return {
    ...UNCHANGED,
    volumeSeed: { ...seed, files: { ...seed.files, replacedAtMs: current?.files?.replacedAtMs } },
  };
}

function restoredDirectory(view: ReadTx, history: History, restore: Restore): Files {
  const { live, path, seeded, since, volume } = history;
  // The volume is created again, or else has yet to be.
  if (currentCopies(view, volume).length === 0) return { ...UNCHANGED, volumeSeed: seeded[0]?.volumeSeed };
  const { filesChange: last, volumeSeed } = appliedAmong(seeded) ?? {};
  const changes = since.flatMap(({ filesChange: each }) => (each && each.atMs > (last?.atMs ?? 0) ? each : []));
  const isSame = new Set([seeded[0], latestOf(live)].flatMap((each) => contentOf(each) ?? [])).size < 2;
  const named = keptIn(path, restore);
  if ((changes.length === 0 && isSame) || named.includes("")) return UNCHANGED;
  const staying = stayingSubpaths(last, changes).filter(
    ({ subpath }) => !named.some((kept) => isWithin(subpath, kept)),
  );
  const fullPath = (subpath: string): string => (subpath === "" ? path : `${path}/${subpath}`);
  const mixed = staying.find(({ mayBeEdited }) => mayBeEdited)?.subpath;
  const subpaths = [...new Set([...named, ...staying.map(({ subpath }) => subpath)])].sort();
  if (mixed !== undefined || (volumeSeed === undefined && !subpaths.includes(""))) {
    const word = shellWord(fullPath(mixed ?? ""));
    const why = mixed === undefined ? "they were not recorded" : "a --keep or --replace came between";
    throw preconditionError(
      `the files that release ${restore.release.number} had in ${word} cannot be restored, because ${why}: check them out and run "tsswarm up", or add --keep ${word} to roll back the rest`,
    );
  }
  const replaced = staying.filter(({ isReplaced }) => isReplaced).map(({ subpath }) => fullPath(subpath));
  if (replaced.length > 0) noteReplaced([...new Set(replaced)], restore);
  if (subpaths.includes("")) return UNCHANGED;
  const atMs = nextChangeMs(view, { mounts: since, volumes: [volume], nowMs: restore.nowMs });
  return { volumeSeed, filesChange: { atMs, untouched: [], replaces: false, restoresExcept: { subpaths } } };
}

/** A seed without a change had no effect on a volume that existed, so it counts only if it is the first or repeats one. */
function appliedAmong(seeded: readonly Mount[]): Mount | undefined {
  const at = seeded.findIndex(({ filesChange }) => filesChange !== undefined);
  const run = at < 0 ? seeded : seeded.slice(0, at + 1);
  return new Set(run.map(contentOf)).size > 1 ? undefined : run.at(-1);
}

function contentOf(mount: Mount | undefined): string | undefined {
  return mount?.volumeSeed?.files?.content;
}

/**
 * The subpaths that the seed does not describe: those that were replaced since, and those that the release kept if it
 * was a rollback itself. They can stay as they are only if no later change may have edited them.
 */
function stayingSubpaths(
  last: FilesChange | undefined,
  changes: readonly FilesChange[],
): readonly Readonly<{ subpath: string; isReplaced: boolean; mayBeEdited: boolean }>[] {
  const all = [
    ...(last?.restoresExcept?.subpaths ?? []).map((subpath) => ({ subpath, atMs: 0, isReplaced: false })),
    ...changes.flatMap(({ atMs, replaced }) =>
      (replaced?.subpaths ?? []).map((subpath) => ({ subpath, atMs, isReplaced: true })),
    ),
  ];
  return all.map(({ isReplaced, subpath }) => {
    const sinceMs = Math.max(...all.flatMap((each) => (isWithin(subpath, each.subpath) ? each.atMs : [])));
    const edits = (change: FilesChange): boolean =>
      change.atMs > sinceMs &&
      seesChange({ volumeSubpath: subpath }, change) &&
      !change.restoresExcept?.subpaths.some((kept) => isWithin(subpath, kept));
    return { subpath, isReplaced, mayBeEdited: changes.some(edits) };
  });
}

function noteReplaced(paths: readonly string[], { warnings }: Restore): void {
  const text = `what --replace sent counts as data, and is not rolled back: ${paths.join(", ")}`;
  warnings.push(asWarning("data-not-rolled-back", text));
}

function keptIn(path: string, { keep }: Restore): readonly string[] {
  return keep.flatMap((kept) => subpathIn({ path, kept }));
}

/** Returns nothing if `kept` is outside the bind's path. */
function subpathIn({ kept, path }: Readonly<Record<"kept" | "path", string>>): readonly string[] {
  const parts = (each: string): readonly string[] => each.split("/").filter((part) => part !== "." && part !== "");
  const [outer, inner] = [parts(path), parts(kept)];
  const rest = inner.slice(outer.length);
  const isInside = /^[^/]/.test(kept) && outer.every((part, at) => part === inner[at]) && !rest.includes("..");
  return isInside ? [rest.join("/")] : [];
}

/** A mount that a change did not touch still has an earlier seed. */
function latestOf(mounts: readonly Mount[]): Mount | undefined {
  return mounts
    .filter(({ volumeSeed }) => volumeSeed !== undefined)
    .sort((a, b) => (b.filesChange?.atMs ?? 0) - (a.filesChange?.atMs ?? 0))[0];
}

function pathOf({ volumeLabels }: Mount): readonly string[] {
  return [volumeLabels[DIRECTORY_LABEL] ?? volumeLabels[FILE_LABEL] ?? []].flat();
}

function mountsOf(revisions: readonly NormalizedRevision[]): readonly Mount[] {
  return revisions.flatMap(({ spec }) => spec.task.container.mounts);
}
