// Finds the rows that a restore over a volume must take along: what one command displaced from the volumes that are
// written together with it. A database whose data and log are from different times is corrupt.

import { preconditionError } from "../../../proto/base/errors.ts";
import { shortList } from "../../../proto/base/text.ts";
import { REWOUND_VOLUMES_MAX } from "../../lifecycle/stacks/data/begin-rewind.ts";
import { kindOf } from "../../mechanisms/trash/items.ts";
import { ownersOf } from "../../mechanisms/volumes/backups/users.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { volumesWrittenWith } from "../volume-backups/points/together.ts";
import { type Row, removalIdOf, roleOf } from "./rows.ts";

const NAMES_MAX = 5;

/** `row` comes first, and the others are among `all`. Throws FailedPrecondition if one has left the trash. */
export function rowsTogether(view: ReadTx, row: Row, all: readonly Row[]): readonly Row[] {
  const [item] = row;
  const { name: volume } = item;
  const removalId = removalIdOf(item);
  const displaced = all
    .filter(([each]) => removalId !== "" && removalIdOf(each) === removalId && each.name !== volume && !each.isPurging)
    .sort(([a], [b]) => roleOf(a) - roleOf(b));
  // Replaced data has a removal ID only if a group of restores displaced it.
  if (displaced.length === 0 && (removalId === "" || kindOf(item) !== "replaced")) {
    if (kindOf(item) === "volume") checkRemovedAlone(view, volume, all);
    return [row];
  }
  // Without a service, nothing tells which of them must match.
  const isUnused = (name: string): boolean => ownersOf(view, name).length === 0;
  const names = isUnused(volume)
    ? [...new Set(displaced.map(([{ name }]) => name))].filter(isUnused)
    : volumesWrittenWith(view, volume).slice(1);
  const advice = aloneAdvice(volume);
  if (names.length >= REWOUND_VOLUMES_MAX)
    throw preconditionError(`more than ${REWOUND_VOLUMES_MAX} volumes are written together; ${advice}`);
  const others = names.map((name) => displaced.find(([each]) => each.name === name));
  const missing = names.filter((_name, index) => others[index] === undefined);
  if (missing.length > 0)
    throw preconditionError(
      `nothing was changed, because ${volume} is written together with ${shortList(missing, NAMES_MAX)}, whose data of that time is not in the trash; ${advice}`,
    );
  return [row, ...others.filter((each) => each !== undefined)];
}

/** `down -v` removes volumes one by one, so nothing tells which of their rows belong together. */
function checkRemovedAlone(view: ReadTx, volume: string, all: readonly Row[]): void {
  const removed = volumesWrittenWith(view, volume)
    .slice(1)
    .filter((name) => all.some(([each]) => each.name === name && kindOf(each) === "volume" && !each.isPurging));
  if (removed.length === 0) return;
  throw preconditionError(
    `nothing was changed, because ${volume} is written together with ${shortList(removed, NAMES_MAX)}, which the trash has too: run "tsswarm down", restore each of them, and run "tsswarm up"; ${aloneAdvice(volume)}`,
  );
}

function aloneAdvice(volume: string): string {
  return `if ${volume} need not match the other volumes, add --alone`;
}
