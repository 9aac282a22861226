// Keeps a deploy from giving data a second writer that its file does not show: a service that has left the file, or one
// that hands the data over. Services that write to the same data within one file do so on purpose.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { Mount_Type } from "../../../../proto/gen/specs.ts";
import { UP_LABEL } from "../../../../proto/model/service/stack.ts";
import { dataTitle } from "../../../../proto/model/volume/host-path.ts";
import { type Write, currentWrites, overlapsOf, without, writesOf } from "../../../mechanisms/volumes/shared-data.ts";
import { looksRenamed, secondWriterText } from "../../services/second-writer.ts";
import type { Draft } from "./draft.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";
import type { ServiceChange } from "./service-change.ts";

export function addedWrites({ before, spec }: ServiceChange): readonly Write[] {
  return without(writesOf(spec), writesOf(before?.spec));
}

/**
 * `theirs` are the writes of the services outside the file that stay. Throws FailedPrecondition if the file does not
 * list one of its own stack that it joins. services/only-writer.ts and ownership/volumes.ts have the rules for the
 * rest.
 */
export function checkOtherWriters(draft: Draft, change: ServiceChange, theirs: readonly Write[]): void {
  const added = overlapsOf(draft.real, { ours: addedWrites(change), theirs });
  const declare = "list the mount under x-tsswarm.shared_volumes";
  const prune = UP_LABEL in change.spec.labels ? "--remove-orphans" : "--prune";
  const left = added.find((overlap) => belongsTo(overlap.theirs.spec, draft.stack));
  if (left !== undefined)
    throw preconditionError(
      `${secondWriterText(left)}: it is not in the file, so deploy with ${prune} or run "tsswarm service rm ${left.theirs.spec.name}" first; to run both, deploy them together or ${declare}`,
    );
  const other = overlapsOf(draft.real, { ours: writesOf(change.spec), theirs }).find(
    (overlap) => isVolume(overlap.ours) || belongsTo(overlap.theirs.spec, draft.stack) || looksRenamed(overlap),
  );
  if (other !== undefined)
    draft.warnings.push(
      asWarning(
        "second-writer",
        `service ${change.spec.name}: ${secondWriterText(other)}: remove one of them or make its mount read-only; if this is safe, ${declare}`,
      ),
    );
}

function isVolume({ mount }: Write): boolean {
  return mount.type === Mount_Type.VOLUME;
}

/** Puts each service after those whose data it takes over. Throws FailedPrecondition if they in turn wait for it. */
export function withHandovers({ real }: Draft, changes: readonly ServiceChange[]): readonly ServiceChange[] {
  const theirs = changes.flatMap(({ before, spec }) => without(currentWrites(real, before), writesOf(spec)));
  const byName = new Map(changes.map((change) => [change.spec.name, change]));
  const placed = new Map<string, ServiceChange>();
  const entered = new Set<string>();
  // Dependencies alone have no cycle, so the last handover on the path is part of any that is found.
  const place = (name: string, lastHandover: string): void => {
    const change = byName.get(name);
    if (change === undefined || placed.has(name)) return;
    if (entered.has(name))
      throw preconditionError(
        `${lastHandover}, which waits for it, so both would write to the data: remove the old mount in one deploy, and add the new one in the next`,
      );
    entered.add(name);
    for (const other of change.after) place(other, lastHandover);
    const after = new Set(change.after);
    for (const overlap of overlapsOf(real, { ours: addedWrites(change), theirs })) {
      const giver = overlap.theirs.spec.name;
      if (giver === name) continue;
      place(giver, `service ${name} takes over ${dataTitle(overlap.ours.key)} from service ${giver}`);
      after.add(giver);
    }
    placed.set(name, { ...change, after: [...after] });
  };
  for (const name of byName.keys()) place(name, "");
  return [...placed.values()];
}
