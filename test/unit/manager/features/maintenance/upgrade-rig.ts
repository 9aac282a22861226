// The upgrade's loop and calls on an in-memory store, with simulated hosts and a leadership that tests control.

import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { maintenanceEvents } from "../../../../../manager/features/events/maintenance-events.ts";
import { maintenanceHandlers } from "../../../../../manager/features/maintenance/handlers.ts";
import { MaintenanceLoop } from "../../../../../manager/features/maintenance/loop.ts";
import { type Problem, current } from "../../../../../manager/features/maintenance/run.ts";
import { upgradeDriver } from "../../../../../manager/features/maintenance/upgrade/driver.ts";
import type { MemberView } from "../../../../../manager/persistence/replication/group-log.ts";
import { defined } from "../../../../../proto/base/assert.ts";
import { equalValues } from "../../../../../proto/base/equal.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import type { DoctorFinding } from "../../../../../proto/gen/control.ts";
import type {
  Maintenance,
  MaintenanceResponse,
  MaintenanceStep_State,
  Maintenance_State,
  StartUpgradeRequest,
} from "../../../../../proto/gen/maintenance.ts";
import { NodeDescription } from "../../../../../proto/gen/objects.ts";
import { NodeRole, NodeSpec } from "../../../../../proto/gen/specs.ts";
import type { NormalizedNode } from "../../../../../proto/model/objects.ts";
import { FakeHost, NEW, OLD, packageOf } from "../../../../support/clusters/fake-host.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { addCluster, addNode, memoryStore } from "../../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { StallClock } from "../../../../../manager/operations/stall-clock.ts";
import { CATALOG } from "../../../../../manager/features/catalog.ts";

const TIMES = { monitorMs: 3_000, timeoutMs: 30_000, finishAfterMs: 100_000 };

export class UpgradeRig {
  readonly clock = new ManualClock();
  readonly store = memoryStore(this.clock);
  readonly hosts = new Map<string, FakeHost>();
  /** Each is an action, followed by its node if it has one. */
  readonly events: string[] = [];
  readonly #control = maintenanceHandlers({
    store: this.store,
    random: seededRandom(1),
    leaderId: "m1",
    operations: CATALOG.operations,
  });
  leaderId = "m1";
  canTransfer = true;
  findings: DoctorFinding[] = [];
  problems: Problem[] = [];
  laggingId = "";
  #stallClock = new StallClock();
  #resign: () => Promise<void> = () => Promise.resolve();

  /** Names that start with "m" are managers. */
  static async open(t: TestContext, names = "m1 m2 m3 w1 w2"): Promise<UpgradeRig> {
    const rig = new UpgradeRig();
    const { store } = rig;
    await addCluster(store);
    for (const name of names.split(" ")) await rig.join(name);
    store.subscribe(({ events }) => {
      for (const { action, attributes } of events.flatMap((each) =>
        each.kind === "cluster" ? [...maintenanceEvents(each)] : [],
      ))
        rig.events.push(typeof attributes["node"] === "string" ? `${action} ${attributes["node"]}` : action);
    });
    rig.#lead();
    t.after(() => rig.#resign());
    return rig;
  }

  get maintenance(): Maintenance {
    return current(this.store.view());
  }

  members(): MemberView[] {
    const managers = this.store
      .view()
      .nodes.all()
      .filter(({ role }) => role === NodeRole.MANAGER);
    return managers.map(({ id }) => ({
      nodeId: id,
      raftId: [...this.hosts.keys()].indexOf(id) + 1,
      addr: id,
      isLearner: false,
      isLeader: id === this.leaderId,
      isSelf: id === this.leaderId,
      reachable: this.host(id).isUp,
      isDiskFull: false,
      isCaughtUp: id !== this.laggingId,
      program: { level: 99, version: NEW },
    }));
  }

  host(id: string): FakeHost {
    return defined(this.hosts.get(id), id);
  }

  upgraded(): string {
    return [...this.hosts].flatMap(([id, { version }]) => (version === NEW ? id : [])).join(" ");
  }

  /** The nodes that had this event, in order. */
  order(action: string): string {
    return this.events.flatMap((each) => (each.startsWith(`${action} `) ? each.split(" ").slice(1) : [])).join(" ");
  }

  async join(id: string): Promise<void> {
    const host = new FakeHost({ nowMs: () => this.clock.now(), restartMs: () => 1_000 });
    this.hosts.set(id, host);
    const role = id.startsWith("m") ? NodeRole.MANAGER : NodeRole.WORKER;
    const description = NodeDescription.create({ hostname: id, engineVersion: OLD });
    await addNode(this.store, id, { role, description, spec: NodeSpec.create({ role }), host: host.report() });
  }

  change(id: string, change: Partial<NormalizedNode>): Promise<void> {
    return this.store.update((tx) => tx.nodes.update({ ...defined(tx.nodes.get(id), id), ...change }));
  }

  start(request: Partial<StartUpgradeRequest> = {}): Promise<MaintenanceResponse> {
    return this.#control.startUpgrade(
      { version: NEW, packages: [packageOf(NEW)], times: TIMES, plan: false, ...request },
      LOCAL,
    );
  }

  end(how: "finish" | "rollback", id = this.maintenance.id): Promise<MaintenanceResponse> {
    return this.#control.endMaintenance({ id, finish: how === "finish" }, LOCAL);
  }

  async pass(seconds: number): Promise<void> {
    for (let left = seconds; left > 0; left -= 1) {
      for (const node of this.store.view().nodes.all()) {
        const host = this.host(node.id);
        host.tick();
        host.obey(node.hostOrder);
        if (host.isUp && !equalValues(host.report(), node.host)) await this.change(node.id, { host: host.report() });
      }
      await this.clock.advance(1_000);
    }
  }

  until(state: Maintenance_State): Promise<void> {
    return this.#until(() => this.maintenance.state === state);
  }

  untilStep(id: string, state: MaintenanceStep_State): Promise<void> {
    return this.#until(() => this.maintenance.steps.some((step) => step.nodeId === id && step.state === state));
  }

  /** Lets time pass without a leader. The next one has either seen the outage or just started. */
  async loseLeader(ms: number, next: "witness" | "restarted"): Promise<void> {
    await this.#resign();
    await this.clock.advance(ms);
    if (next === "restarted") this.#stallClock = new StallClock();
    else this.#stallClock.skip({ fromMs: this.clock.now() - ms, toMs: this.clock.now() });
    this.#lead();
  }

  #lead(): void {
    const { clock, store } = this;
    this.#stallClock.read(clock.now());
    const stop = new AbortController();
    const running = new MaintenanceLoop({
      store,
      clock,
      stallClock: this.#stallClock,
      logger: { ...silentLogger, warn: (_text, fields) => assert.fail(JSON.stringify(fields)) },
      log: {
        members: () => this.members(),
        transferLeadership: (to) => {
          if (this.canTransfer) this.leaderId = this.members().find(({ raftId }) => raftId === to)?.nodeId ?? "";
          return Promise.resolve();
        },
      },
      sessionIdOf: (id) => (this.host(id).isUp ? String(this.host(id).starts) : undefined),
      problems: () => this.problems,
      examineNetwork: () => Promise.resolve({ findings: this.findings }),
      drivers: [upgradeDriver(store)],
    }).run(stop.signal);
    this.#resign = () => {
      stop.abort();
      return running;
    };
  }

  async #until(isMet: () => boolean): Promise<void> {
    for (let left = 1_000; left > 0 && !isMet(); left -= 1) await this.pass(1);
    assert.ok(isMet(), JSON.stringify(this.maintenance));
  }
}
