// Finds the mounts through which a plain volume can be converted to one with a size. Pure.

import { type Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { replicasOf } from "../../../proto/model/service/mode.ts";
import { isNamedAnonymous } from "../../../proto/model/volume/anonymous.ts";
import { isBoundFile } from "../../../proto/model/volume/bound-file.ts";
import { hasPlainStorage, sizedOptionsOf } from "../../../proto/model/volume/sized.ts";
import { exclusiveMounts, mountSourceForSlot, storageKindOf } from "../../../proto/model/volume/storage.ts";

const SLOTS_MAX = 256;

/** Only a volume's single writer can give it a size, and only in a mount that the user wrote. */
export function convertibleMountOf({ id, spec }: NormalizedService, volume: string): Mount | undefined {
  const slots = Array.from({ length: Math.min(replicasOf(spec) ?? 0, SLOTS_MAX) }, (_, index) => index + 1);
  const service = { serviceId: id, serviceName: spec.name, serviceLabels: spec.labels };
  return exclusiveMounts(spec).find(
    (mount) =>
      mount.type === Mount_Type.VOLUME &&
      storageKindOf(mount) === "local" &&
      hasPlainStorage(mount) &&
      sizedOptionsOf(mount) === undefined &&
      !isNamedAnonymous(mount) &&
      !isBoundFile(mount) &&
      slots.some((slot) => mountSourceForSlot(mount, { ...service, slot }) === volume),
  );
}
