// Says in a plan which of a stack's tasks run on one node, because replicas otherwise seem to survive its loss.

import { shortList } from "../../../../proto/base/text.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { dataTitle } from "../../../../proto/model/volume/host-path.ts";
import { failsOver } from "../../../../proto/model/volume/sized.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { type ServiceSlot, needsTask } from "../../../mechanisms/volumes/placement/slots.ts";
import { homedMounts, nextTaskOf, usesOf } from "../../../mechanisms/volumes/uses.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";
import type { Draft } from "./draft.ts";
import { groupsOf } from "./groups.ts";
import { isPinnedByName } from "../../../mechanisms/volumes/spread.ts";

const SERVICES_MAX = 20;
const VOLUMES_MAX = 3;

/** Call this after all steps are simulated. Except in a dry run, only a group that the deploy changes gets a note. */
export function sharedNodeNotes(
  { real, stack, view: planned }: Draft,
  { isDryRun }: { readonly isDryRun: boolean },
): readonly WarningText[] {
  const notesIn = (view: ReadTx): readonly WarningText[] => {
    const runs = (each: ServiceSlot): boolean =>
      belongsTo(each.service.spec, stack) && !isJob(each.service.spec) && needsTask(view, each);
    return groupsOf({ stack, view })
      .map((group) => group.filter(runs))
      .flatMap((slots) => (slots.every(({ service }) => isPinnedByName(service.spec)) ? [] : (noteOf(slots) ?? [])));
  };
  const notes = notesIn(planned);
  const known = isDryRun || notes.length === 0 ? [] : notesIn(real);
  return [...new Set(notes)].filter((note) => !known.includes(note));
}

function noteOf(slots: readonly ServiceSlot[]): WarningText | undefined {
  const names = [...Map.groupBy(slots, ({ service }) => service.spec.name)]
    .map(([name, { length }]) => (length === 1 ? name : `${name} (${length} replicas)`))
    .sort();
  const subject = `the tasks of ${shortList(names, SERVICES_MAX)} share one node`;
  const homed = slots.flatMap(({ service }) => homedMounts(service));
  if (slots.length < 2 || homed.length === 0) return undefined;
  if (homed.every(failsOver)) return asWarning("shared-node", `${subject}, and fail over together`);
  const used = slots.flatMap(({ service, slot }) => usesOf(service, nextTaskOf(service, slot)).map(({ name }) => name));
  const shared = [...new Set(used.filter((name, at) => used.indexOf(name) !== at))].sort().map(dataTitle);
  if (shared.length === 0) return undefined;
  const cause = `because of ${shortList(shared, VOLUMES_MAX)}`;
  return asWarning("shared-node", `${subject}, ${cause}, so they all stop if that node is lost`);
}
