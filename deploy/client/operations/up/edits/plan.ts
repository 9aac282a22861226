// Decides what a deploy sends to a directory's volume. Each file is compared three ways: as it was last sent, as it is
// here, and as it is in the cluster, which its node checks.
// Invariant: if a file of a bind conflicts, nothing of that bind is sent, because its files may be one database.

import { errorText, isSwarmError } from "../../../../../proto/base/errors.ts";
import { shellWord } from "../../../../../proto/base/shell.ts";
import { shortList } from "../../../../../proto/base/text.ts";
import type { Conflicts, Edits } from "../../../../../proto/rpc/sent-files.ts";
import type { Choices } from "../choices.ts";
import type { ScannedFiles } from "../scan-files.ts";
import { type Copies, copiesOf, mayBeUnlisted } from "./copies.ts";
import { type Directory, editsIn, scanZones, zonesIn } from "./directory.ts";
import { keptSubpaths } from "./kept.ts";
import { editsBetween } from "./local-edits.ts";
import { type Seed, seedOf } from "./seed.ts";
import { checkUnlisted, gapsAfter } from "./unlisted.ts";
import { type Zone, type Zones, nameOf, pathOf, textOf, zoneOf } from "./zones.ts";

const FILES_SHOWN_MAX = 10;

type Answers = Choices & { readonly remembered: readonly string[] };

export interface DirectoryPlan {
  readonly kept: readonly string[];
  /** Undefined if nothing is sent. */
  readonly seed: Seed | undefined;
}

/** Adds an obstacle for each bind that has conflicts or cannot be compared. */
export async function planDirectory(directory: Directory, choices: Answers): Promise<DirectoryPlan> {
  const { client, scope, source, volume } = directory;
  let listed: Promise<Copies> | undefined;
  const copies = (): Promise<Copies> => (listed ??= copiesOf(client, { stack: scope.stack, volume }));
  try {
    for (const verb of ["keep", "replace"] as const)
      for (const subpath of choices[verb].filter((each) => !source.written.includes(each))) {
        const path = pathOf(source, nameOf(subpath));
        if (scope.local.inspect(path).kind !== "missing") continue;
        if (!(await copies()).sent.has(nameOf(subpath)) && !mayBeUnlisted(await copies(), nameOf(subpath)))
          scope.obstacles.add(undefined, `cannot ${verb} ${path}: the project has no such file or directory`);
      }
    const kept = await keptSubpaths(directory, { ...choices, copies });
    return { kept, seed: await planSeed(directory, { ...choices, keep: kept }, copies) };
  } catch (error) {
    if (!isSwarmError(error) || isSwarmError(error, "Cancelled")) throw error;
    const binds = source.written.map((each) => shellWord(pathOf(source, nameOf(each))));
    const fix = `to deploy without its local changes, add ${binds.map((path) => `--keep ${path}`).join(" or ")}`;
    scope.obstacles.add(
      source.at,
      `cannot compare ${source.path} with volume ${volume.name}: ${errorText(error)}; ${fix}`,
    );
    return { kept: [], seed: undefined };
  }
}

async function planSeed(
  directory: Directory,
  choices: Answers,
  list: () => Promise<Copies>,
): Promise<Seed | undefined> {
  const zones = zonesIn(directory, choices);
  const read = [...zones.values()].filter(({ rule }) => rule !== "keep");
  if (read.every(({ rule }) => rule === "absent")) return undefined;
  const scanned = await scanZones(directory, zones, read);
  const replaced = read.filter(({ rule }) => rule === "replace");
  if (replaced.length === 0 && (await isUnchanged(directory, scanned))) return undefined;
  const copies = await list();
  const editsOf = async (rule: Zone["rule"]): Promise<Edits> => {
    const each = read.filter((zone) => zone.rule === rule);
    return (await Promise.all(each.map((zone) => editsIn(directory, { copies, scanned, zone, zones })))).flat();
  };
  const merged = await editsOf("merge");
  const conflicts = await copies.conflictsWith(merged);
  reportConflicts(directory, zones, conflicts);
  const pending = pendingMounts(directory, copies.changedAtMs);
  const isSent =
    pending.length > 0
      ? pending.some(
          ({ filesChange, volumeSeed }) =>
            volumeSeed?.files?.content === scanned.content && !filesChange?.restoresExcept?.subpaths.length,
        )
      : merged.length === 0;
  const isForAll = isUneven(directory, copies) || isRefused(directory, copies);
  if (isSent && replaced.length === 0 && !isForAll) return undefined;
  const isDecided = await checkUnlisted(directory, { copies, read, remembered: choices.remembered, scanned, zones });
  if (conflicts.length > 0 || !isDecided) return undefined;
  if (replaced.length === 0 && pending.some(({ filesChange }) => filesChange?.replaces === true))
    directory.scope.obstacles.add(
      directory.source.at,
      `the last --replace in ${directory.source.path} has yet to take effect, because no task has started since: repeat the flag, or start a service that binds it`,
    );
  const replacing = editsBetween({ from: copies.sent, to: scanned.files }).filter(
    ([name]) => zoneOf(name, zones).rule === "replace" || (name === "/" && !copies.sent.has(name)),
  );
  const following = await editsOf("follow");
  const mayFollow = await copies.conflictsWith(following).then(
    ({ length }) => length === 0,
    (error: unknown) => {
      if (!isSwarmError(error, "ResourceExhausted")) throw error;
      return false;
    },
  );
  const edits = [...merged, ...replacing, ...(mayFollow ? following : [])];
  return seedOf(directory, {
    edits,
    pending,
    isForAll,
    scanned,
    sent: copies.sent,
    compared: copies.all.flatMap(({ content, sent }) => (sent.size === 0 ? content : [])),
    gaps: gapsAfter(copies, zones),
    unlisted: choices.replace.map(nameOf).filter((name) => mayBeUnlisted(copies, name)),
    zones,
  });
}

/** A deploy without edits downloads no list, and works while the node is down. */
async function isUnchanged(directory: Directory, { content }: ScannedFiles): Promise<boolean> {
  const { client, deployed, scope, volume } = directory;
  if (content !== volume.content) return false;
  const now = await copiesOf(client, { stack: scope.stack, volume, unchanged: content }).catch((error: unknown) => {
    if (!isSwarmError(error, "Unavailable")) throw error;
    return undefined;
  });
  const pending = now === undefined ? deployed : pendingMounts(directory, now.changedAtMs);
  const [latest] = pending.toSorted((a, b) => (b.filesChange?.atMs ?? 0) - (a.filesChange?.atMs ?? 0));
  const isSuperseded = latest?.filesChange !== undefined && latest.volumeSeed?.files?.content !== content;
  return (now?.content ?? content) === content && !isSuperseded && (now === undefined || !isUneven(directory, now));
}

/** Whether a node's copy has missed a change that its next task would not bring, as after `down`. */
function isUneven({ deployed }: Directory, { changedAtMs, laggingAtMs }: Copies): boolean {
  const isBrought = deployed.some(({ filesChange: { atMs = 0 } = {} }) => atMs >= changedAtMs && atMs > laggingAtMs);
  return laggingAtMs !== Infinity && !isBrought;
}

/** Whether a copy cannot apply the change that a service has. */
function isRefused({ deployed }: Directory, { all }: Copies): boolean {
  return deployed.some(({ filesChange }) => filesChange && all.some((copy) => copy.refusedAtMs === filesChange.atMs));
}

/** The mounts with the latest change, if no task has started with it yet, as for a service without replicas. */
function pendingMounts({ deployed }: Directory, appliedAtMs: number): Directory["deployed"] {
  const latest = Math.max(...deployed.map(({ filesChange }) => filesChange?.atMs ?? 0));
  return latest > appliedAtMs ? deployed.filter(({ filesChange }) => filesChange?.atMs === latest) : [];
}

function reportConflicts({ scope, source, volume }: Directory, zones: Zones, conflicts: Conflicts): void {
  for (const [zone, names] of Map.groupBy(conflicts, (name) => zoneOf(name, zones))) {
    const path = pathOf(source, zone.name);
    const word = shellWord(path);
    scope.obstacles.add(
      source.at,
      `${path} has files that changed both here and in volume ${volume.name} (${shortList(names.map(textOf), FILES_SHOWN_MAX)}): ` +
        `to deploy without any of its local changes, add --keep ${word}; to use the local files and move all that the ` +
        `services have written there to the trash, add --replace ${word}; unless it is a database, name single files with either flag instead`,
    );
  }
}
