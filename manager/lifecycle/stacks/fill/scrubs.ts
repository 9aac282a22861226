// Derives the scrubs of a stack from its services. Nothing of the stack that gets the copies has a say in them.

import { equalValues } from "../../../../proto/base/equal.ts";
import { preconditionError } from "../../../../proto/base/errors.ts";
import type { DataFill, PlannedScrub } from "../../../../proto/gen/data-fills.ts";
import type { Mount } from "../../../../proto/gen/specs.ts";
import type { ScrubWork } from "../../../../proto/gen/volume-jobs.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { mountSourceForSlot } from "../../../../proto/model/volume/storage.ts";
import { commandOnCopies } from "../../../mechanisms/volumes/restore-tests/command.ts";
import { nextTaskOf } from "../../../mechanisms/volumes/uses.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { type VolumeUse, ownUses } from "./pairs.ts";

/** In the order in which they run: by service name and slot. */
export function scrubsOf(view: ReadTx, stack: string): readonly PlannedScrub[] {
  const namesOf = (uses: readonly VolumeUse[]): readonly string[] => [...new Set(uses.map(({ name }) => name))].sort();
  const scrubbing = ownUses(view, stack).filter(({ service }) => service.spec.scrub !== undefined);
  return [...Map.groupBy(scrubbing, ({ service }) => service.spec.name)]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([service, all]) =>
      [...Map.groupBy(all, ({ slot }) => slot)].map(([slot, uses]) => ({
        service,
        slot,
        mounted: namesOf(uses),
        covered: namesOf(uses.filter(({ mount }) => !mount.readOnly && !mount.volumeSubpath)),
      })),
    );
}

/** Adds the volumes that scrubs mount together with these, directly or through others. */
export function scrubbedWith(scrubs: readonly PlannedScrub[], volumes: readonly string[]): ReadonlySet<string> {
  const names = new Set(volumes);
  // A set's iteration includes the entries that are added meanwhile.
  for (const name of names)
    for (const { mounted } of scrubs) if (mounted.includes(name)) for (const other of mounted) names.add(other);
  return names;
}

/** The work for the copies on this node, if any. Throws FailedPrecondition if a scrub no longer fits the plan. */
export function scrubWorkOn(
  view: ReadTx,
  fill: DataFill,
  { id, node }: { readonly id: string; readonly node: NormalizedNode },
): ScrubWork | undefined {
  const volumes = fill.volumes.filter(({ nodeId }) => nodeId === node.id);
  const stagedIds = new Map(volumes.map(({ from, stagedId }) => [from, stagedId]));
  const current = scrubsOf(view, fill.stack);
  const commands = fill.scrubs
    .filter(({ mounted }) => mounted.some((name) => stagedIds.has(name)))
    .map((planned) => {
      const { slot } = planned;
      const service = liveServiceNamed(view, planned.service);
      if (service?.spec.scrub === undefined || !current.some((each) => equalValues(each, planned)))
        throw preconditionError(`the scrub of service ${planned.service} has just changed: deploy again`);
      const copyOf = (mount: Mount): string | undefined =>
        stagedIds.get(mountSourceForSlot(mount, nextTaskOf(service, slot)));
      return commandOnCopies({ service, slot }, { ...service.spec.scrub, id, node, copyOf });
    });
  const staged = Object.fromEntries(volumes.map(({ name, stagedId }) => [stagedId, name]));
  return commands.length === 0 ? undefined : { commands, staged };
}
