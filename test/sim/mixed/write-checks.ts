// Checks that each volume has one writer, and that each task finds everything that the previous one wrote. Only a
// complete restore or a requested failover may put other data in its place.

import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import { VolumeRestore_Phase } from "../../../proto/gen/backups.ts";
import { NodeStatus_State, type Task } from "../../../proto/gen/objects.ts";
import { type Hosts, isReader } from "../hosts.ts";

interface Contents {
  readonly volume: string;
  /** Empty for a new volume. */
  readonly lastWrite: string;
}

export class WriteChecks {
  /** The requested failovers that were neither rejected nor carried out. */
  failovers = 0;
  readonly situations: Record<"tasks started on moved data" | "tasks started on a promoted replica", number> = {
    "tasks started on moved data": 0,
    "tasks started on a promoted replica": 0,
  };
  /** By volume, the last write, followed by those of the replicas that were promoted since. */
  readonly #expected = new Map<string, readonly string[]>();
  /** By task ID. */
  readonly #nodeIds = new Map<string, string>();
  readonly #restores = new Set<string>();
  /** IDs of the tasks whose node has been down, where nothing can be stopped. */
  readonly #unreachable = new Set<string>();
  readonly #hosts: Hosts;
  readonly #fail: (violation: string) => void;

  constructor(hosts: Hosts, fail: (violation: string) => void) {
    this.#hosts = hosts;
    this.#fail = fail;
  }

  look(view: ReadTx): void {
    for (const { id, status } of view.nodes.all())
      if (status.state === NodeStatus_State.DOWN)
        for (const task of view.tasks.byNode(id)) this.#unreachable.add(task.id);
    for (const { deploymentId, id, phase, volume } of view.volumeRestores.all()) {
      if (phase !== VolumeRestore_Phase.COMPLETE || this.#restores.has(id)) continue;
      this.#restores.add(id);
      // Only the restores of `--data-from` name a deployment, and their source has a scrub.
      this.#expected.set(volume, [deploymentId === undefined ? id : `${id} (scrubbed)`]);
    }
  }

  promoted({ lastWrite, volume }: Contents): void {
    if ((this.failovers -= 1) < 0) this.#fail(`a replica of volume ${volume} is promoted without a failover`);
    this.allow({ lastWrite, volume });
  }

  allow({ lastWrite, volume }: Contents): void {
    this.#expected.set(volume, [...(this.#expected.get(volume) ?? [""]), lastWrite]);
  }

  started({ id, nodeId, serviceName }: Task, { lastWrite, volume }: Contents): void {
    const title = `task ${id} of ${serviceName} starts on volume ${volume} on ${nodeId}`;
    const expected = this.#expected.get(volume) ?? [""];
    const other = this.#hosts
      .usersOf(volume)
      .filter((each) => !isReader(each))
      .find((each) => each.nodeId === nodeId || !this.#unreachable.has(each.id));
    if (other !== undefined) this.#fail(`${title} while task ${other.id} on ${other.nodeId} writes to it`);
    else if (!expected.includes(lastWrite))
      this.#fail(`${title}, whose last write is by ${lastWrite || "nobody"} instead of ${expected.join(" or ")}`);
    else if (lastWrite !== expected[0]) this.situations["tasks started on a promoted replica"] += 1;
    else if ((this.#nodeIds.get(lastWrite) ?? nodeId) !== nodeId) this.situations["tasks started on moved data"] += 1;
    this.#expected.set(volume, [id]);
    this.#nodeIds.set(id, nodeId);
  }
}
