// A fake cluster whose hosts obey orders to reboot, with the real driver and real predictions.

import assert from "node:assert/strict";
import { rebootDriver } from "../../../manager/features/maintenance/reboot/driver.ts";
import { type RebootDeps, startReboot } from "../../../manager/features/maintenance/reboot/start.ts";
import { type Leader, current } from "../../../manager/features/maintenance/run.ts";
import type { MemberView } from "../../../manager/persistence/replication/group-log.ts";
import { managerMembers } from "../../../manager/persistence/replication/member-info.ts";
import { seededRandom } from "../../../proto/base/random.ts";
import { HOST_SHUTDOWN } from "../../../proto/model/task/status.ts";
import { HostReport, HostReport_Progress, StartRebootRequest } from "../../../proto/gen/maintenance.ts";
import type { ClusterSpec, VolumePolicy } from "../../../proto/gen/specs.ts";
import { Workloads } from "../../../proto/gen/streams.ts";
import { isMaintenanceActive, maintenanceOf } from "../../../proto/model/maintenance/state.ts";
import { TaskState, isServing } from "../../../proto/model/task/state.ts";
import { stepState } from "../../../deploy/client/describe/maintenance.ts";
import { EpochCluster } from "./epoch-cluster.ts";
import { whatIfDeps } from "./whatif.ts";
import { CATALOG } from "../../../manager/features/catalog.ts";

const { signal } = new AbortController();

export class RebootCluster extends EpochCluster {
  readonly reboots: string[] = [];
  readonly staysOff: Set<string> = new Set();
  /** The first one leads. */
  managers: readonly string[] = [];
  routers: readonly string[] = [];
  workloads: Partial<Workloads> = {};
  /** Otherwise hosts go down without reporting their shutdown. */
  isGraceful = true;
  afterPrediction: () => void = () => undefined;
  readonly #random = seededRandom(1);

  constructor(policy?: VolumePolicy) {
    super(policy);
    for (const { id } of this.view.nodes.all())
      this.setHost(id, { bootId: "0", hasSystemd: true, rebootRequired: true });
  }

  setHost(id: string, host: Partial<HostReport>): void {
    this.changeNode(id, (node) => ({ ...node, host: HostReport.create({ ...node.host, ...host }) }));
  }

  configure(spec: Partial<ClusterSpec>): void {
    for (const cluster of this.view.clusters.all())
      this.commit((tx) => tx.clusters.update({ ...cluster, spec: { ...cluster.spec, ...spec } }));
  }

  request(request: Partial<StartRebootRequest> = {}): ReturnType<typeof startReboot> {
    return startReboot(this.#deps(), StartRebootRequest.create({ all: !request.nodeRefs, ...request }), signal);
  }

  /** Such as "a done". */
  steps(): readonly string[] {
    const run = current(this.view);
    return run.steps.map((step) => `${step.nodeId} ${stepState(run, step)} ${step.message}`.trim());
  }

  /** Each tick has a new driver, as after an election, which needs a second call to use its prediction. */
  async tick(ms = 120_000): Promise<void> {
    const driver = rebootDriver(this.#deps());
    const leader: Leader = {
      members: () => this.#members(),
      stallClock: this.stallClock,
      hasSession: () => true,
      problems: () => [],
      networkProblems: () => [],
      healthyForMs: () => Infinity,
      handOver: (id) => (this.managers = [...new Set([id, ...this.managers])]).length > 0,
    };
    for (let call = 0; call < 2; call += 1)
      await driver((decide) => this.store.update((tx) => decide({ tx, leader })), signal);
    for (const { host, hostOrder, id } of this.view.nodes.all())
      if (hostOrder !== undefined && hostOrder.bootId === host?.bootId) {
        if (!this.silent.has(id)) this.#shutDown(id);
        else if (!this.staysOff.has(id)) this.boot(id);
      }
    this.settle();
    this.settle(ms);
  }

  async finish(): Promise<void> {
    for (let round = 0; round < 100; round += 1) {
      await this.tick();
      if (!isMaintenanceActive(maintenanceOf(this.view))) return;
    }
    assert.fail(this.steps().join("\n"));
  }

  /** The flag that requests a reboot stays. */
  boot(id: string): void {
    const maintenanceId = current(this.view).id;
    this.setHost(id, { bootId: String(this.nowMs), maintenanceId, progress: HostReport_Progress.VERIFIED });
    this.silent.delete(id);
    this.bringBack(id);
    this.#setShuttingDown(id, false);
    this.#stopTasks(id);
  }

  #shutDown(id: string): void {
    assert.deepEqual([...this.silent], [], "one node reboots at a time");
    assert.ok(this.managers.length < 2 || this.managers[0] !== id, "the leader hands over first");
    this.reboots.push(id);
    if (this.isGraceful) {
      this.#setShuttingDown(id, true);
      this.settle();
      this.#stopTasks(id);
    }
    this.silent.add(id);
    this.lose(id);
  }

  #stopTasks(id: string): void {
    for (const task of this.view.tasks.byNode(id).filter(isServing))
      this.commit((tx) =>
        tx.tasks.update({ ...task, status: { ...task.status, ...HOST_SHUTDOWN, state: TaskState.SHUTDOWN } }),
      );
  }

  #setShuttingDown(id: string, shuttingDown: boolean): void {
    this.changeNode(id, (node) => ({ ...node, description: { ...node.description, shuttingDown } }));
  }

  #members(): readonly MemberView[] {
    return this.managers.map(
      (nodeId) => ({ nodeId, reachable: !this.silent.has(nodeId), isCaughtUp: true }) as MemberView,
    );
  }

  #deps(): RebootDeps {
    const whatIf = whatIfDeps(this, { members: () => managerMembers(this.#members()), routerIds: () => this.routers });
    return {
      store: this.store,
      random: this.#random,
      leaderId: this.managers[0] ?? "",
      whatIf,
      operations: CATALOG.operations,
      workloadsOf: () => {
        this.afterPrediction();
        return Promise.resolve(Workloads.create(this.workloads));
      },
    };
  }
}
