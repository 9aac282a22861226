// Handles the copies whose nodes do not know what was last sent. A file that only such a copy has was either deleted by
// the user or written by a service, so the user decides. The deploy then completes the list, which ends the questions.

import { posix } from "node:path";
import { shellWord } from "../../../../../proto/base/shell.ts";
import { shortList } from "../../../../../proto/base/text.ts";
import { asWarning } from "../../../../../proto/base/warning.ts";
import { type Entry, companionsOf, innermost, selfAndParents } from "../../../../../proto/model/volume/file-list.ts";
import { presentIn } from "../../../queries/directory-volumes.ts";
import type { ScannedFiles } from "../scan-files.ts";
import type { Copies, Copy } from "./copies.ts";
import { type Directory, scanZones } from "./directory.ts";
import { ignoredAmong } from "./local-edits.ts";
import { type Zone, type Zones, nameOf, pathOf, textOf, zoneOf } from "./zones.ts";

/** The user has to choose a side for each. */
const FILES_SHOWN_MAX = 50;

interface Comparison {
  readonly copies: Copies;
  readonly zones: Zones;
  /** The zones that were scanned. */
  readonly read: readonly Zone[];
  readonly scanned: ScannedFiles;
  /** The subpaths that `--keep` has named before, which answers the question for them. */
  readonly remembered: readonly string[];
}

/** Returns false if it has added an obstacle. */
export async function checkUnlisted(directory: Directory, comparison: Comparison): Promise<boolean> {
  const { scope, source, volume } = directory;
  const { copies, remembered, scanned, zones } = comparison;
  const files = await Promise.all(copies.all.map((copy) => possibleDeletions(directory, comparison, copy)));
  const answers = new Map([
    ...remembered.flatMap((each) => companionsOf(nameOf(each))).map((name) => [name, true] as const),
    ...source.written.map((each) => [nameOf(each), false] as const),
    ...remembered.map((each) => [nameOf(each), true] as const),
  ]);
  const outermost = (name: string): string =>
    [...selfAndParents(name)].findLast((each) => !scanned.files.has(each)) ?? name;
  let isDecided = true;
  for (const [zone, inZone] of Map.groupBy(files.flat().sort(), (name) => zoneOf(name, zones))) {
    const path = pathOf(source, zone.name);
    const word = shellWord(path);
    for (const [isKept, names] of Map.groupBy(inZone, (name) => innermost(name, answers) === true)) {
      const shown = shortList(
        [...new Set(names.map(outermost))].map((name) => textOf(name)),
        FILES_SHOWN_MAX,
      );
      if (isKept) {
        const text = `the files of ${path} that only the cluster has are kept, as --keep asked: ${shown}`;
        scope.notes.add(source.at, asWarning("local-edits-not-sent", text));
        continue;
      }
      isDecided = false;
      scope.obstacles.add(
        source.at,
        `${path} lacks files that volume ${volume.name} has (${shown}), and its node has no record of whether you ` +
          `deleted them or a service wrote them: to keep them all, add --keep ${word}, which leaves your changes to the ` +
          `next deploy; unless it is a database, name each with --keep to keep it or with --replace to delete it instead`,
      );
    }
  }
  return isDecided;
}

/** A deploy completes the list only where it compares or replaces the files. */
export function gapsAfter({ all: [latest] }: Copies, zones: Zones): Entry["gaps"] {
  const gaps = latest?.gaps ?? new Map<string, boolean>();
  const isLeft = (name: string): boolean =>
    innermost(name, gaps) === true && !["merge", "replace"].includes(zoneOf(name, zones).rule);
  const names = [...new Set([...gaps.keys(), ...zones.keys()])];
  return names.some(isLeft) ? names.map((name) => [name, isLeft(name)]) : undefined;
}

async function possibleDeletions(
  directory: Directory,
  { read, scanned, zones }: Comparison,
  { content, copy, gaps }: Copy,
): Promise<readonly string[]> {
  const { client, scope, source } = directory;
  const isOpen = (name: string): boolean => zoneOf(name, zones).rule === "merge" && innermost(name, gaps) === true;
  const borders = [...zones.keys(), ...gaps.keys()];
  const needed = new Set(borders.filter(isOpen).flatMap((name) => [...selfAndParents(name)]));
  if (content === scanned.content || needed.size === 0) return [];
  const stubs = source.mountPoints.map(({ subpath }) => nameOf(subpath));
  const skipped = [...borders, ...stubs].filter((name) => !needed.has(name));
  const present = new Map(await presentIn(client, copy, { skipped }));
  const absent = [...present].flatMap(([name, isDirectory]) =>
    isDirectory || scanned.files.has(name) || !isOpen(name) ? [] : name,
  );
  const local = { directory: scope.local.inspect(source.path).real, scanned, sent: new Map() };
  const ignored = new Set(await ignoredAmong(absent, local, client.signal));
  if (ignored.size === absent.length) return [];
  // If the project without its new files is what was sent, the user has deleted nothing.
  const isNew = (name: string): boolean => isOpen(name) && !present.has(name) && !stubs.includes(name);
  for (const added of possibleAdditions(
    [...scanned.files.keys()].filter((name) => name !== "/"),
    isNew,
  ))
    if ((await scanZones(directory, zones, read, added)).content === content) return [];
  return absent.filter((name) => !ignored.has(name));
}

/** The new names, alone and with the directories that hold nothing else, which a service may have created too. */
function possibleAdditions(names: readonly string[], isNew: (name: string) => boolean): readonly ReadonlySet<string>[] {
  const added = new Set(names.filter(isNew));
  if (added.size === 0) return [];
  const parents = new Set(names.map((name) => posix.dirname(name)));
  const leaves = names.filter((name) => !parents.has(name) && !added.has(name));
  const wider = new Set(names).difference(new Set(leaves.flatMap((name) => [...selfAndParents(name)])));
  return wider.size > added.size ? [added, wider] : [added];
}
