// A spec with an earlier renewal brings back the data from before `up --renew-anon-volumes` (agent/volume/renew.ts).
// Once that deployment can no longer be rolled back, the renewed data is the live data, so every rollback keeps it.

import type { Mount } from "../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec, NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { DeploymentState } from "../../../proto/model/service/stack.ts";
import { followsImage } from "../../../proto/model/volume/anonymous.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { currentCopies } from "./backups/source.ts";

/** Returns the spec that a rollback from `current` to `earlier` stores. */
export function withLastingRenewal(
  view: ReadTx,
  { current, earlier }: Readonly<Record<"current" | "earlier", NormalizedServiceSpec>>,
): NormalizedServiceSpec {
  const { volumeRenewal } = current.task;
  if (volumeRenewal === earlier.task.volumeRenewal) return earlier;
  const state = view.deployments.get(volumeRenewal ?? "")?.state;
  const isUndoable = state === DeploymentState.DEPLOYING || state === DeploymentState.ROLLING_BACK;
  return isUndoable ? earlier : { ...earlier, task: { ...earlier.task, volumeRenewal } };
}

/** The current copies that a renewal of these mounts reaches. A template stands for the volumes of all slots. */
export function renewableCopies(view: ReadTx, mounts: readonly Mount[]): readonly NormalizedVolumeCopy[] {
  const names = mounts.filter(followsImage).flatMap(({ source }) => {
    const [prefix = "", template] = source.split("{{");
    if (template === undefined) return source;
    return view.volumes.all().flatMap(({ name }) => (name.startsWith(prefix) ? name : []));
  });
  return [...new Set(names)].flatMap((name) => currentCopies(view, name));
}
