// Marks the nodes that have a task, a volume, a volume job or an entry in the trash of a stack with a deployer.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { NormalizedTask, NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import type { NormalizedTrashItem } from "../../../proto/model/trash.ts";
import type { NormalizedVolumeJob } from "../../../proto/model/volume/objects.ts";
import type { Pass } from "../../mechanisms/passes/pass.ts";
import { hasDeployer, markDeployerUse } from "../../mechanisms/trash/deployer-disks.ts";
import { isVolumeItem } from "../../mechanisms/trash/items.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";

export class DeployerDiskPass implements Pass {
  readonly name = "deployers' disks";
  /** By node ID, the stacks whose objects there have changed. */
  readonly #dirty = new Map<string, Set<string>>();
  #haveUsersChanged = false;

  observe({ kind, object }: StoreEvent): void {
    if (kind === "user") this.#haveUsersChanged = true;
    else if (kind === "task") this.#task(object);
    else if (kind === "volume") this.#volume(object);
    else if (kind === "volumeJob") this.#job(object);
    else if (kind === "trashItem") this.#item(object);
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    if (this.#haveUsersChanged) {
      for (const task of tx.tasks.all()) this.#task(task);
      for (const volume of tx.volumes.all()) this.#volume(volume);
      for (const item of tx.trashItems.all()) this.#item(item);
    }
    this.#haveUsersChanged = false;
    const users = this.#dirty.size === 0 ? [] : tx.users.all();
    for (const [id, stacks] of this.#dirty) {
      const node = tx.nodes.get(id);
      if (node && node.usedByDeployer !== true && stacks.values().some((stack) => hasDeployer(users, stack))) {
        if (!tx.fits(limit, [node])) return now;
        markDeployerUse(tx, id);
      }
      this.#dirty.delete(id);
    }
    return null;
  }

  #task({ nodeId, serviceLabels }: NormalizedTask): void {
    this.#mark({ nodeId, stack: serviceLabels[STACK_LABEL] });
  }

  #volume({ nodeId, stack }: NormalizedVolumeCopy): void {
    this.#mark({ nodeId, stack });
  }

  /** A restore writes to the disk before the node has a volume to report. */
  #job({ nodeId, work }: NormalizedVolumeJob): void {
    if (work !== undefined && "stack" in work.value) this.#mark({ nodeId, stack: work.value.stack });
  }

  #item(item: NormalizedTrashItem): void {
    if (isVolumeItem(item)) this.#mark({ nodeId: item.content.value.nodeId, stack: item.stack });
  }

  #mark({ nodeId, stack = "" }: { readonly nodeId: string; readonly stack: string | undefined }): void {
    if (stack !== "") this.#dirty.set(nodeId, (this.#dirty.get(nodeId) ?? new Set<string>()).add(stack));
  }
}
