// Acts on a simulated cluster step by step: calls its leader, cuts nodes off and waits for the containers to settle.

import type { ClusterControl } from "../../../manager/mechanisms/calls/cluster-control.ts";
import { defined } from "../../../proto/base/assert.ts";
import type { Task } from "../../../proto/gen/objects.ts";
import { isDown } from "../../../proto/model/node.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import type { BackupWorld } from "../backups/world.ts";
import type { Stage } from "../workload.ts";
import { REPLACE_AFTER_MS } from "./layout.ts";

/** Enough for a leader to step down, or for several elections. */
const ELECTION_MS = 12_000;
/** Longer than the restart delay. */
const QUIET_MS = 8_000;
const STEP_MAX_MS = 120_000;

export class Experiment {
  readonly world: BackupWorld;
  readonly down: Set<string> = new Set();
  readonly #stage: Stage;

  constructor(world: BackupWorld, stage: Stage) {
    this.world = world;
    this.#stage = stage;
  }

  /** The containers that really run on the remaining nodes, whatever the managers believe. */
  running(): readonly Task[] {
    const { hosts } = this.world;
    return hosts.tasks().filter(({ id, nodeId }) => hosts.stateOf(id) === TaskState.RUNNING && !this.down.has(nodeId));
  }

  hasLeader(): boolean {
    return this.world.admin().leader() !== undefined;
  }

  async call<T>(action: (control: ClusterControl) => Promise<T>): Promise<T> {
    const { leading, process } = defined(this.world.admin().leader(), "the leader");
    const result = process.ask(() => action(defined(leading, "the leader's services").control));
    let isOver = false;
    void Promise.allSettled([result]).then(() => (isOver = true));
    await this.#until("the leader responds", () => isOver);
    return result;
  }

  /** The nodes lose their power for good. */
  async cut(nodeIds: readonly string[]): Promise<void> {
    const { admin, hosts, machines, trace } = this.world;
    trace(`cut ${nodeIds.join(" ")}`);
    for (const agent of this.#stage.agents.filter(({ nodeId }) => nodeIds.includes(nodeId))) {
      this.down.add(agent.nodeId);
      hosts.powerOff(agent.nodeId);
      agent.killJobs();
      agent.leave(Infinity);
      machines.find(({ name }) => name === agent.nodeId)?.kill("keep");
    }
    await this.#stage.until(ELECTION_MS, () => false);
    await this.#until("the leader notices", () => {
      const view = admin().leader()?.store.view();
      return view === undefined || nodeIds.every((id) => isDown(view.nodes.get(id)));
    });
    await this.#stage.until(REPLACE_AFTER_MS, () => false);
    await this.settle();
    for (const { nodeId, serviceName, slot } of this.running()) trace(`${serviceName}.${slot} runs on ${nodeId}`);
  }

  async settle(): Promise<void> {
    const { admin, scheduler } = this.world;
    let version: number | undefined;
    let sinceMs = scheduler.nowMs;
    await this.#until("the cluster settles", () => {
      const latest = admin().leader()?.store.version;
      if (latest !== version) [version, sinceMs] = [latest, scheduler.nowMs];
      return scheduler.nowMs - sinceMs > QUIET_MS;
    });
  }

  async #until(what: string, condition: () => boolean): Promise<void> {
    if (!(await this.#stage.until(STEP_MAX_MS, condition))) throw new Error(`not reached: ${what}`);
  }
}
