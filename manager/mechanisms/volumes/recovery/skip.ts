// Gives up volumes of a recovery, so that their tasks start with empty ones.

import { notFound } from "../../../../proto/base/errors.ts";
import { type RecoveredVolume, RecoveredVolume_State as State } from "../../../../proto/gen/recovery.ts";
import { isAwaited } from "../../../../proto/model/recovery.ts";
import { checkVolumeName } from "../../../../proto/model/volume/volume.ts";
import { becomes } from "./step.ts";

/** The caller forgets their homes. Throws InvalidArgument or NotFound. */
export function withSkipped(volumes: readonly RecoveredVolume[], names: readonly string[]): readonly RecoveredVolume[] {
  for (const name of new Set(names)) {
    checkVolumeName(name);
    if (!volumes.some((volume) => volume.name === name))
      throw notFound(`--skip ${name}: the recovery has no such volume`);
  }
  return volumes.map((volume) =>
    isAwaited(volume) && names.includes(volume.name) ? becomes(volume, State.SKIPPED, "skipped") : volume,
  );
}
