// Removes the volume work that was in progress when a backup was made. It has long since finished or failed. Repeating
// it would overwrite newer data, or give an outdated copy the highest epoch. The nodes must then report what they have.

import { VolumeMove_Phase } from "../../../proto/gen/volume-moves.ts";
import type { Store } from "../../persistence/store/store.ts";
import { withKnownEpochs } from "../../mechanisms/volumes/epochs/follow.ts";
import { isEpochJob } from "../../mechanisms/volumes/epochs/jobs.ts";

/** Activations stay, because a node ignores one that it has done and rejects one that is outdated. */
export async function dropVolumeWork(draft: Store): Promise<void> {
  const { volumeJobs, volumeMoves } = draft.view();
  for (const { id } of volumeJobs.all().filter((job) => !isEpochJob(job)))
    await draft.update((tx) => tx.volumeJobs.remove(id));
  for (const { id } of volumeMoves.all().filter(({ phase }) => phase < VolumeMove_Phase.COMPLETE))
    await draft.update((tx) => tx.volumeMoves.remove(id));
  for (const copy of withKnownEpochs(draft.view())) await draft.update((tx) => tx.volumes.update(copy));
  for (const node of draft.view().nodes.all())
    await draft.update((tx) => tx.nodes.update({ ...node, volumesUnreported: true }));
}
