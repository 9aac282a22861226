// Rejects a deployer's change to a service if the trash could not take the data that it displaces.

import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { checkVolumeRoom } from "../../mechanisms/trash/items.ts";
import { requireTrash } from "../../mechanisms/trash/nodes.ts";
import { currentCopies } from "../../mechanisms/volumes/backups/source.ts";
import { renewableCopies } from "../../mechanisms/volumes/renewal.ts";
import { addedChanges } from "../../mechanisms/volumes/sent-files.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { stackOf } from "./review.ts";

interface Specs {
  readonly spec: NormalizedServiceSpec;
  readonly before: NormalizedServiceSpec | undefined;
}

/** Any new task may leave an anonymous volume, and the nodes delete none of those to make room. */
export function checkDisplacedData(view: ReadTx, { before, spec }: Specs): void {
  checkVolumeRoom(view, stackOf(spec) ?? "");
  const { container, volumeRenewal } = spec.task;
  const isRenewed = volumeRenewal !== undefined && volumeRenewal !== before?.task.volumeRenewal;
  const replaced = addedChanges({ before, spec }).filter(({ change }) => change.replaces);
  const overwritten = [
    ...(isRenewed ? renewableCopies(view, container.mounts) : []),
    ...replaced.flatMap(({ volume }) => currentCopies(view, volume)),
  ];
  for (const copy of overwritten) requireTrash(view, copy);
}
