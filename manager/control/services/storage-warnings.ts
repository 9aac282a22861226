// Warns about valid mounts that override the update order, or that other nodes may lack.
// These follow from the spec alone. Warnings about actual volume locations come from manager/volumes.

import { shortList } from "../../../proto/base/text.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { type ImageVolumes, type Mount, Mount_Type, UpdateConfig_Order } from "../../../proto/gen/specs.ts";
import { meetsConstraints, parseConstraint } from "../../../proto/model/service/constraint.ts";
import { IMAGE_VOLUMES_MAX, IMAGE_VOLUME_LENGTH_MAX } from "../../../proto/model/image/volumes.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { isGlobal } from "../../../proto/model/service/mode.ts";
import { UP_LABEL } from "../../../proto/model/service/stack.ts";
import { storageKindOf } from "../../../proto/model/volume/storage.ts";
import { singleWriterMounts } from "../../../proto/model/volume/sharing.ts";
import type { ReadTx } from "../../store/tx.ts";
import { isPinnedByName } from "../../volumes/spread.ts";
import { checkList, checkText } from "../validate/fields.ts";

/** Maximum mounts or paths listed in a warning. The rest are counted. */
const NAMED_MAX = 3;

export function storageWarnings(view: ReadTx, spec: NormalizedServiceSpec): WarningText[] {
  return [...twoWriterWarnings(spec), ...readOnlyPathWarnings(view, spec)];
}

/** Throws InvalidArgument if the list or a path is too long. */
export function checkImageVolumes(volumes: ImageVolumes | undefined): void {
  checkList({ path: "image_volumes.paths", value: volumes?.paths ?? [] }, IMAGE_VOLUMES_MAX, (path) =>
    checkText(path, IMAGE_VOLUME_LENGTH_MAX),
  );
}

function twoWriterWarnings(spec: NormalizedServiceSpec): WarningText[] {
  const mounts = singleWriterMounts(spec);
  const orders = (["update", "rollback"] as const).filter((key) => spec[key].order === UpdateConfig_Order.START_FIRST);
  if (mounts.length === 0 || orders.length === 0) return [];
  return [
    asWarning(
      "start-first-overridden",
      `${orders.join(" and ")} order start-first would let two tasks write to ${listed(mounts.map(mountTitle))}, ` +
        "so the old task stops first: if several may write at once, add the mount option multi-writer (in a stack file, x-tsswarm.shared_volumes)",
    ),
  ];
}

/** A Compose file was written for one host, so what it only reads may be missing elsewhere. */
function readOnlyPathWarnings(view: ReadTx, spec: NormalizedServiceSpec): WarningText[] {
  const mounts = spec.task.container.mounts.filter((mount) => mount.readOnly && storageKindOf(mount) === "host");
  if (!(UP_LABEL in spec.labels) || mounts.length === 0 || isGlobal(spec) || isPinned(view, spec)) return [];
  return [
    asWarning(
      "read-only-host-path",
      `tasks that use ${listed(mounts.map(mountTitle))} can move to any node, and the data does not move with them: ` +
        "unless every node has the same storage there, use a relative path, or pin the service with node.hostname==NODE in deploy.placement.constraints",
    ),
  ];
}

/** The constraints name one node, or only one node meets them. */
function isPinned(view: ReadTx, spec: NormalizedServiceSpec): boolean {
  const constraints = spec.task.placement.constraints.map(parseConstraint);
  if (constraints.length === 0) return false;
  return isPinnedByName(spec) || view.nodes.all().filter((node) => meetsConstraints(node, constraints)).length === 1;
}

function mountTitle({ source, target, type }: Mount): string {
  if (type === Mount_Type.BIND) return `bind mount ${source}`;
  return source === "" ? `the volume at ${target}` : `volume ${source}`;
}

function listed(names: readonly string[]): string {
  return shortList(names, NAMED_MAX);
}
