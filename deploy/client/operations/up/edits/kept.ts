// Applies `--keep`, and its earlier uses, to a directory. An earlier answer holds until the local edits no longer conflict.

import { errorText, isSwarmError } from "../../../../../proto/base/errors.ts";
import { isWithin } from "../../../../../proto/base/path.ts";
import { shortList } from "../../../../../proto/base/text.ts";
import { asWarning } from "../../../../../proto/base/warning.ts";
import { DIRECTORY, companionsOf } from "../../../../../proto/model/volume/file-list.ts";
import type { Edits } from "../../../../../proto/rpc/sent-files.ts";
import { hasFiles } from "../../stack/has-files.ts";
import type { Choices } from "../choices.ts";
import type { Copies } from "./copies.ts";
import { type Directory, editsIn, scanZones, zonesIn } from "./directory.ts";
import { nameOf, pathOf, textOf } from "./zones.ts";

const FILES_SHOWN_MAX = 10;

interface Keeping extends Choices {
  readonly remembered: readonly string[];
  readonly copies: () => Promise<Copies>;
}

/** Returns the subpaths to keep, and notes the edits that they leave out. */
export async function keptSubpaths(directory: Directory, keeping: Keeping): Promise<readonly string[]> {
  const { scope, source } = directory;
  const { keep, remembered, replace } = keeping;
  // A bind inside a replaced one keeps its own answer.
  const isReplaced = (subpath: string): boolean =>
    replace.some(
      (outer) =>
        isWithin(subpath, outer) && !source.written.some((bind) => isWithin(subpath, bind) && !isWithin(outer, bind)),
    );
  const all = [...new Set([...keep, ...remembered.filter((subpath) => !isReplaced(subpath))])].sort();
  const kept: string[] = [];
  for (const subpath of all) {
    const path = pathOf(source, nameOf(subpath));
    const note = (text: string): void =>
      scope.notes.add(source.at, asWarning("local-edits-not-sent", `the cluster's copy of ${path} is kept, ${text}`));
    try {
      const edits = await leftOut(directory, { ...keeping, keep: all }, subpath);
      const isOver = edits.length > 0 && !keep.includes(subpath);
      if (isOver && (await (await keeping.copies()).conflictsWith(edits)).length === 0) continue;
      const files = edits.filter(([, entry]) => entry?.content !== DIRECTORY);
      const names = (files.length > 0 ? files : edits).map(([name]) => textOf(name) || ".");
      if (names.length > 0) note(`so these local changes are not deployed: ${shortList(names, FILES_SHOWN_MAX)}`);
    } catch (error) {
      if (!isSwarmError(error) || isSwarmError(error, "Cancelled")) throw error;
      note(`so any local changes there are not deployed (${errorText(error)})`);
    }
    kept.push(subpath);
  }
  return kept;
}

async function leftOut(directory: Directory, keeping: Keeping, subpath: string): Promise<Edits> {
  const name = nameOf(subpath);
  const { scope, source } = directory;
  const bind =
    source.written
      .filter((each) => isWithin(subpath, each))
      .sort()
      .at(-1) ?? "";
  if (!hasFiles(scope.local.inspect(pathOf(source, nameOf(bind))).real)) return [];
  const zones = zonesIn(directory, keeping);
  const own = [name, ...companionsOf(name)].flatMap((each) => zones.get(each) ?? []);
  const [copies, scanned] = [await keeping.copies(), await scanZones(directory, zones, own)];
  return (await Promise.all(own.map((zone) => editsIn(directory, { copies, scanned, zone, zones })))).flat();
}
