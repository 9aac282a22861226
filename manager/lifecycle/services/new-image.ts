// A new image may convert its data when it starts, so only the user may return to the old image after that.

import { imageWithDigest } from "../../../proto/model/image/service-image.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { wantsToRun } from "../../../proto/model/task/state.ts";
import { dataMountsOf } from "../../../proto/model/volume/storage.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { hasStarted } from "../../mechanisms/volumes/uses.ts";

/** Whether the service has started on its data with another image than that of `earlier`. */
export function hasNewImageOnData(
  tx: ReadTx,
  { id, spec, specVersion }: NormalizedService,
  earlier: NormalizedServiceSpec,
): boolean {
  const image = imageWithDigest(spec.task.container);
  if (image === imageWithDigest(earlier.task.container)) return false;
  return tx.tasks
    .byService(id)
    .filter((task) => hasStarted(task) && (task.specVersion === specVersion || wantsToRun(task.desiredState)))
    .some(
      ({ spec: { container } }) => imageWithDigest(container) === image && dataMountsOf(container.mounts).length > 0,
    );
}
