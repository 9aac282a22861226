// Rejects a write to another stack's data that the file does not declare. One file that is deployed under two names is
// the usual cause: a volume's fixed `name`, a device or a host path is then the same in both stacks.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { Mount_Type } from "../../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { isPerNode } from "../../../../proto/model/volume/storage.ts";
import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { VolumeNames } from "../../../mechanisms/volumes/names.ts";
import { earlierOverlaps } from "../../../mechanisms/volumes/shared-before.ts";
import { type Overlap, type Write, overlapsOf } from "../../../mechanisms/volumes/shared-data.ts";
import { removedSpecs } from "../data-changes.ts";
import { looksRenamed } from "../second-writer.ts";
import { isRestoredAside } from "./stack-expiry.ts";
import { type Neighbors, accessesOf, addedAccesses, isOwnVolume, ownerTitle, writableMountsOf } from "./neighbors.ts";

export function checkVolumeOwners(neighbors: Neighbors, specs: readonly NormalizedServiceSpec[]): void {
  const added = addedAccesses(neighbors, specs).filter(({ mount }) => !mount.readOnly);
  if (added.length === 0) return;
  const keys = new Set(added.map(({ key }) => key));
  const sharers = neighbors.others.filter(
    (spec) => accessesOf(spec).some(({ key }) => keys.has(key)) && STACK_LABEL in spec.labels,
  );
  const byKey = Map.groupBy(sharers.flatMap(accessesOf), ({ key }) => key);
  for (const write of added) {
    const theirs = byKey.get(write.key) ?? [];
    if (isVolumeName(write)) checkVolume(neighbors, write, theirs);
    // A preview's paths are checked in preview.ts, whose rules no mount option can waive.
    else if (!neighbors.isPreview) checkPath(neighbors, write, theirs);
  }
}

function isVolumeName({ key, mount }: Write): boolean {
  return mount.type === Mount_Type.VOLUME && !/[/:]/.test(key);
}

function checkVolume({ isPreview, stack, view }: Neighbors, write: Write, theirs: readonly Write[]): void {
  if (!isPreview && !isOwnVolume(write)) return;
  const copies = copiesOf(view, write).filter(
    (copy) => !copy.missing && copy.expiryId === undefined && !isRestoredAside(view, copy),
  );
  const labelled = copies.find((copy) => (copy.stack ?? "") !== "" && copy.stack !== stack);
  // A volume keeps the label of the stack that created it, whoever else has mounted it since.
  if (labelled === undefined && copies.some((copy) => copy.stack === stack)) return;
  const user = theirs.find((each) => isOwnVolume(each) || !each.mount.readOnly)?.spec.labels[STACK_LABEL];
  const owner = labelled?.stack ?? user ?? (copies.length === 0 ? undefined : formerWriter(view, write));
  if (owner === undefined || owner === stack) return;
  const fix = isPreview ? "mount it read-only as an external volume" : 'declare it with "external: true" to share it';
  throw preconditionError(
    `service ${write.spec.name}: volume ${write.key} belongs to stack ${owner}: remove its "name" from the file to give stack ${stack} its own, or ${fix}`,
  );
}

function copiesOf(view: ReadTx, { key, mount, spec }: Write): readonly NormalizedVolumeCopy[] {
  if (!isPerNode(mount)) return view.volumes.byName(key);
  const names = new VolumeNames(view, () => [], [{ id: "", spec: withMounts(spec, [mount]) }]);
  const byNode = new Map(view.nodes.all().map((node) => [node.id, names.on(node)]));
  return view.volumes.all().filter(({ name, nodeId }) => (byNode.get(nodeId)?.(name).length ?? 0) > 0);
}

/** Volumes on devices and those from `volume create` have no label, so only a stack's removal records their writer. */
function formerWriter(view: ReadTx, { key, spec }: Write): string | undefined {
  const stacks = new Set([spec.labels[STACK_LABEL] ?? "", ...view.deployments.all().map(({ stack }) => stack)]);
  return [...stacks].find((stack) =>
    removedSpecs(view, stack)
      .flatMap(accessesOf)
      .some((each) => each.key === key && !each.mount.readOnly),
  );
}

/** A file cannot show that another stack uses its path, so only multi-writer declares that they share it. */
function checkPath({ view }: Neighbors, write: Write, all: readonly Write[]): void {
  const theirs = all.filter(({ mount, spec }) => !mount.readOnly && !isJob(spec));
  const overlaps = isJob(write.spec) ? [] : overlapsOf(view, { ours: [write], theirs }).filter(mayBeOnOneServer);
  const found = overlaps.find((overlap) => !earlierOverlaps(view, overlap, writableMountsOf).some(mayBeOnOneServer));
  if (found !== undefined)
    throw preconditionError(
      `service ${write.spec.name}: ${ownerTitle(found.theirs.spec)} writes to ${write.key} with service ${found.theirs.spec.name}, and two writers can corrupt the data: choose another path, make the mount read-only, or list the mount under x-tsswarm.shared_volumes if this is safe`,
    );
}

/**
 * Whether two mounts with the same path may be on one file server. Different servers often have exports of the same
 * name, so the addresses are compared. One server may have several addresses, so a service that looks like a renamed
 * copy of the other counts in any case.
 */
function mayBeOnOneServer(overlap: Overlap): boolean {
  const addressOf = ({ mount }: Write): string | undefined =>
    /(?:^|,)addr=([^,]+)/.exec(mount.volumeOptions["o"] ?? "")?.[1];
  return addressOf(overlap.ours) === addressOf(overlap.theirs) || looksRenamed(overlap);
}
