// Rejects a change that would give a task another copy of a volume with a home, or that home several writers, until the
// mount says what is meant. A service that is created with several replicas keeps Docker's meaning.

import { preconditionError } from "../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { Service } from "../../../proto/gen/objects.ts";
import { type Mount, Mount_Type, VolumePolicy } from "../../../proto/gen/specs.ts";
import { withMounts } from "../../../proto/model/image/mounted-images.ts";
import {
  type NormalizedService,
  type NormalizedServiceSpec,
  type NormalizedVolumeCopy,
  normalizeService,
} from "../../../proto/model/objects.ts";
import { isGlobal } from "../../../proto/model/service/mode.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { specsOf } from "../../../proto/model/service/working-spec.ts";
import { dataTitle } from "../../../proto/model/volume/host-path.ts";
import { isShareable, withSharingOf } from "../../../proto/model/volume/sharing.ts";
import { isSingleReplica, rejectsMount, storageKindOf } from "../../../proto/model/volume/storage.ts";
import { revisionsOf } from "../../persistence/store/revisions.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { isHome, isHomeInUse } from "../../mechanisms/volumes/copies.ts";
import { nodesOf } from "../../mechanisms/volumes/obstacle.ts";
import { type Spread, isPinnedByName, spreadsOf } from "../../mechanisms/volumes/spread.ts";
import { hasNeverRun } from "./added-writers.ts";

export interface SpecChange {
  readonly before?: NormalizedService | undefined;
  readonly spec: NormalizedServiceSpec;
}

type Copies = readonly NormalizedVolumeCopy[];

const PER_SLOT = "to give each replica a new, empty one, put {{.Task.Slot}} in its name";

/**
 * Throws FailedPrecondition. A stack's services are created one by one, so a home looks abandoned until its own service
 * exists again. `isStackComplete` says that none is still to come.
 */
export function checkNotSplit(
  view: ReadTx,
  change: SpecChange,
  { isStackComplete = false }: { readonly isStackComplete?: boolean } = {},
): void {
  const { before, spec } = change;
  const inherits = (mount: Mount, home: NormalizedVolumeCopy): boolean =>
    home.homeOf.includes(spec.name) ||
    (!mount.readOnly &&
      !isGlobal(spec) &&
      (isStackComplete || !(STACK_LABEL in spec.labels)) &&
      !isHomeInUse(view, home));
  for (const spread of undeclaredSpreads(change)) {
    const { mount, name } = spread;
    const copies = view.volumes.byName(name).filter((copy) => !copy.shared && !rejectsMount(copy, mount));
    const homes = (copies.some(isHome) ? copies.filter(isHome) : futureHome(copies, before)).filter(
      (home) => before !== undefined || inherits(mount, home),
    );
    if (before === undefined && mount.volumeSingleCopy === true && !allowsSingleCopy(spec))
      throw preconditionError(
        `${dataTitle(spread.name)} cannot have a single copy in a global service or with --on-volume-unavailable empty`,
      );
    if (homes.length === 0) continue;
    if (staysOn(view, spec, homes)) {
      if (!addsWriters(view, change, mount)) continue;
      throw preconditionError(
        `replicas of service ${spec.name} would all write to ${dataTitle(spread.name)} on ${nodesOf(view, homes)}, which can corrupt the data: if the application supports that, ${howToDeclare(change, mount)("multi-writer", "shared_volumes")}; ${PER_SLOT}`,
      );
    }
    if (before !== undefined && hasSpread(before, mount) && !staysOn(view, before.spec, homes)) continue;
    throw preconditionError(
      `${dataTitle(spread.name)} has its data on ${nodesOf(view, homes)}, and tasks of service ${spec.name} on other nodes would start without it: ${choicesFor(change, mount)}`,
    );
  }
}

/** Warns about the mounts of which each node gets its own copy after this change, as in Docker. */
export function spreadWarnings(change: SpecChange): readonly WarningText[] {
  const { before, spec } = change;
  if (isGlobal(spec) || isPinnedByName(spec)) return [];
  return undeclaredSpreads(change)
    .filter(({ mount }) => !mount.readOnly || mount.type === Mount_Type.VOLUME)
    .filter(({ mount }) => before === undefined || !hasSpread(before, mount))
    .map((spread) =>
      asWarning(
        "replicas-apart",
        `replicas on different nodes get separate copies of ${dataTitle(spread.name)}, as in Docker: for one copy, use a file server or the mount option single-copy (in a stack file, x-tsswarm.single_copy_volumes)`,
      ),
    );
}

/**
 * For a rollback from one replica to several. The earlier spec may not say how its mounts are shared, and
 * `checkNotSplit` would then always reject it, so it takes the sharing options that the current spec declares.
 */
export function withDeclaredSharing(before: NormalizedService, to: NormalizedServiceSpec): NormalizedServiceSpec {
  const undeclared = isSingleReplica(before.spec) ? undeclaredSpreads({ before, spec: to }) : [];
  if (undeclared.length === 0) return to;
  const declared = (mount: Mount): Mount =>
    undeclared.some((each) => each.mount === mount) ? withSharingOf(mount, before.spec.task.container.mounts) : mount;
  return withMounts(to, to.task.container.mounts.map(declared));
}

function undeclaredSpreads({ before, spec }: SpecChange): readonly Spread[] {
  if (spec.task.container.mounts.length === 0) return [];
  const service = { ...(before ?? normalizeService(Service.create())), spec };
  return spreadsOf(service).filter(({ mount }) => mount.volumePerNode !== true);
}

/**
 * Returns the copy that is about to become the home, if any. A job, such as a one-off command, fills a volume without
 * giving it a home, and the single replica's first task would start on that copy.
 */
function futureHome(copies: Copies, before: NormalizedService | undefined): Copies {
  const filled = copies.filter(({ hasData, stale }) => hasData && !stale);
  return before !== undefined && isSingleReplica(before.spec) && filled.length === 1 ? filled : [];
}

function hasSpread(service: NormalizedService, { source }: Mount): boolean {
  return service.spreadVolumes.includes(source) || spreadsOf(service).some(({ mount }) => mount.source === source);
}

function staysOn(view: ReadTx, spec: NormalizedServiceSpec, homes: Copies): boolean {
  const nodes = homes.flatMap(({ nodeId }) => view.nodes.get(nodeId) ?? []);
  return isPinnedByName(spec) && nodes.some((node) => meetsPlacement(node, spec.task.placement));
}

/**
 * Whether data that has had one writer gets several. An earlier version with several replicas has shown what is meant.
 */
function addsWriters(view: ReadTx, { before, spec }: SpecChange, mount: Mount): boolean {
  if (mount.readOnly || isShareable(mount) || isGlobal(spec)) return false;
  if (before === undefined) return true;
  if (!isSingleReplica(before.spec) || hasNeverRun(view, before)) return false;
  const earlier = [...specsOf(before), ...revisionsOf(view, before.id).map((revision) => revision.spec)];
  return !earlier.some((each) => hasSpread({ ...before, spec: each }, mount));
}

function allowsSingleCopy(spec: NormalizedServiceSpec): boolean {
  return !isGlobal(spec) && spec.onVolumeUnavailable !== VolumePolicy.EMPTY;
}

function howToDeclare(
  { before, spec }: SpecChange,
  { source, target }: Mount,
): (option: string, key: string) => string {
  const isMounted = before?.spec.task.container.mounts.some((each) => each.source === source && each.target === target);
  return (option, key) => {
    const byFlag =
      isMounted === true
        ? `run "tsswarm service update --mount-update dst=${target},${option} ${spec.name}"`
        : `add ${option} to the mount's options`;
    return STACK_LABEL in spec.labels ? `list ${target} under x-tsswarm.${key} in the file, or ${byFlag}` : byFlag;
  };
}

function choicesFor(change: SpecChange, mount: Mount): string {
  const { spec } = change;
  const how = howToDeclare(change, mount);
  const perNode = `to give each node its own copy, ${how("per-node", "per_node_volumes")}`;
  const shared =
    storageKindOf(mount) === "host"
      ? [
          `if every node has the same files there and several tasks may write to them, ${how("shared-storage,multi-writer", "shared_storage and shared_volumes")}`,
        ]
      : [];
  if (isGlobal(spec)) return [perNode, ...shared].join("; ");
  const single = `to run all replicas on that one copy, ${how("single-copy", "single_copy_volumes")}`;
  return [...(allowsSingleCopy(spec) ? [single] : []), perNode, PER_SLOT, ...shared].join("; ");
}
