// Warns about valid mounts that override the update order. That follows from the spec alone. Warnings about where
// volumes actually are come from manager/mechanisms/volumes/warnings.ts.

import { shortList } from "../../../proto/base/text.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { type ImageVolumes, type Mount, UpdateConfig_Order } from "../../../proto/gen/specs.ts";
import { IMAGE_VOLUMES_MAX, IMAGE_VOLUME_LENGTH_MAX } from "../../../proto/model/image/volumes.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { dataTitle } from "../../../proto/model/volume/host-path.ts";
import { singleWriterMounts } from "../../../proto/model/volume/sharing.ts";
import { checkList, checkText } from "../../mechanisms/validation/fields.ts";

/** Maximum mounts or paths listed in a warning. The rest are counted. */
const NAMED_MAX = 3;

/** Throws InvalidArgument if the list or a path is too long. */
export function checkImageVolumes(volumes: ImageVolumes | undefined): void {
  checkList({ path: "image_volumes.paths", value: volumes?.paths ?? [] }, IMAGE_VOLUMES_MAX, (path) =>
    checkText(path, IMAGE_VOLUME_LENGTH_MAX),
  );
}

export function storageWarnings(spec: NormalizedServiceSpec): WarningText[] {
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

function mountTitle(mount: Mount): string {
  return mount.source === "" ? `the volume at ${mount.target}` : dataTitle(mount.source);
}

function listed(names: readonly string[]): string {
  return shortList(names, NAMED_MAX);
}
