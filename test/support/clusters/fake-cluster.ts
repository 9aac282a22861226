// A synchronous cluster simulation: a store, the leader's passes and minimal agents, with manually advanced time. The
// cluster invariants are checked after every run.

import assert from "node:assert/strict";
import { Advisor } from "../../../manager/features/autoscale/advisor.ts";
import type { NodeReports } from "../../../manager/lifecycle/stacks/unreachable.ts";
import type { RouterStates } from "../../../manager/mechanisms/routing/list.ts";
import { PassRunner } from "../../../manager/mechanisms/passes/pass-runner.ts";
import type { Pass } from "../../../manager/mechanisms/passes/pass.ts";
import { leaderPasses } from "../../../manager/features/catalog.ts";
import { allocateSubnets, poolsOf } from "../../../manager/mechanisms/addresses/subnets.ts";
import { CanaryObserver } from "../../../manager/mechanisms/orchestrator/canary/observer.ts";
import type { OpenRequests } from "../../../manager/mechanisms/orchestrator/open-requests.ts";
import { StallClock } from "../../../manager/operations/stall-clock.ts";
import { Store } from "../../../manager/persistence/store/store.ts";
import type { ReadTx, WriteTx } from "../../../manager/persistence/store/tx.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import type { Reason } from "../../../proto/base/reason.ts";
import {
  Network,
  Node,
  NodeDescription,
  NodeStatus,
  NodeStatus_State,
  Service,
  type TaskState as State,
  UpdateStatus,
} from "../../../proto/gen/objects.ts";
import { NetworkSpec, NodeSpec, type NodeSpec_Availability, Resources } from "../../../proto/gen/specs.ts";
import {
  type NormalizedNode,
  type NormalizedService,
  type NormalizedServiceSpec,
  type NormalizedTask,
  normalizeNetwork,
  normalizeNode,
  normalizeService,
} from "../../../proto/model/objects.ts";
import { replicasOf } from "../../../proto/model/service/mode.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { withStatus } from "../../../proto/model/task/times.ts";
import { allCreateEvents } from "../create-events.ts";
import { checkClusterInvariants } from "./cluster-invariants.ts";
import { FakeProposer } from "../manager/fake-proposer.ts";
import { TermState } from "../../../manager/mechanisms/registration/term-state.ts";

/** The cluster counts as settled if its next scheduled work is further away than this. */
const REST_MS = 2 * 86_400_000;
/** The cluster must settle within this many rounds of passes and agent steps. */
const ROUNDS_MAX = 3_000;

export interface NodeSize {
  readonly nanoCpus?: number;
  readonly memoryBytes?: number;
}

export class FakeCluster {
  readonly proposer: FakeProposer = new FakeProposer();
  readonly store: Store;
  nowMs = 1_700_000_000_000;
  /** Tasks of these services are stuck: they do not stop on request. */
  readonly stubborn: Set<string> = new Set();
  /**
   * Overrides a task's next state. Return undefined for normal progress, or the current state to hold the task there.
   */
  fate: (task: NormalizedTask) => State | undefined = () => undefined;
  /** The final state of a job's task, or undefined to keep it running. */
  jobEnd: (task: NormalizedTask) => State | undefined = () => TaskState.COMPLETE;
  /** Called after each committed run of the passes. */
  afterRun: (view: ReadTx) => void = () => undefined;
  /** Takes the routers' samples. A new leader has another. */
  /** By node ID, the published ports that other programs have. */
  readonly programPorts: Map<string, readonly string[]> = new Map();
  /** Without them, a deploy does not check its routes. */
  routers: RouterStates | undefined;
  readonly reports: NodeReports = { programPorts: () => this.programPorts, routers: () => this.routers };
  canaries: CanaryObserver = new CanaryObserver();
  /** The current leader's. It has no samples unless a test supplies them. */
  termState: TermState = new TermState();
  /** For the next leader. Without it, a scale-down waits for no router. */
  openRequests: OpenRequests | undefined;
  /** The current leader's. */
  stallClock: StallClock = new StallClock();
  #runner: PassRunner;
  #ids = 0;
  #next: number | null = null;

  constructor() {
    this.store = new Store({ now: () => this.nowMs });
    this.store.attach(this.proposer);
    this.#runner = this.#makeRunner();
    this.store.subscribe((commit) => this.#runner.observe(commit.events));
  }

  get advisor(): Advisor {
    return this.termState.of(Advisor);
  }

  get view(): ReadTx {
    return this.store.view();
  }

  /** Switches to a new leader with no in-memory state. */
  newLeader(stallClock: StallClock = new StallClock()): void {
    this.stallClock = stallClock;
    this.termState = new TermState();
    this.canaries = new CanaryObserver();
    this.#runner = this.#makeRunner();
    this.#runner.observe(allCreateEvents(this.view));
  }

  /** Lets time pass without a leader. The next one has either seen the outage or just started. */
  loseLeader(ms: number, next: "witness" | "restarted"): void {
    this.stallClock.skip({ fromMs: this.nowMs, toMs: this.nowMs + ms });
    this.nowMs += ms;
    this.newLeader(next === "witness" ? this.stallClock : undefined);
  }

  commit<T>(fn: (tx: WriteTx) => T): T {
    const outcome: { answer?: { readonly value: T }; error?: unknown } = {};
    const done = this.store.update((tx) => {
      try {
        outcome.answer = { value: fn(tx) };
      } catch (error) {
        outcome.error = error;
        throw error;
      }
    });
    if (outcome.answer !== undefined) {
      void done;
      return outcome.answer.value;
    }
    done.catch(() => undefined);
    throw outcome.error;
  }

  addNode(id: string, size: NodeSize = {}): void {
    const resources = Resources.create({ nanoCpus: 8e9, memoryBytes: 8e9, ...size });
    this.commit((tx) =>
      tx.nodes.create(
        normalizeNode(
          Node.create({
            id,
            spec: NodeSpec.create(),
            description: { ...NodeDescription.create(), hostname: `host-${id}`, resources },
            status: NodeStatus.create({ state: NodeStatus_State.READY }),
          }),
        ),
      ),
    );
  }

  changeNode(id: string, change: (node: NormalizedNode) => NormalizedNode): void {
    this.commit((tx) => {
      const node = tx.nodes.get(id);
      if (node !== undefined) tx.nodes.update(change(node));
    });
  }

  /** With `force`, a drain stops tasks immediately. */
  setAvailability(
    id: string,
    availability: NodeSpec_Availability,
    { force = false }: { readonly force?: boolean } = {},
  ): void {
    this.changeNode(id, (node) => ({ ...node, spec: { ...node.spec, availability, drainForce: force } }));
  }

  setState(id: string, state: NodeStatus_State): void {
    const downAtMs = state === NodeStatus_State.DOWN ? this.nowMs : undefined;
    this.changeNode(id, (node) => ({ ...node, status: { ...node.status, state, downAtMs } }));
  }

  /** Removes the node and orphans its tasks, as the dispatcher does. */
  removeNode(id: string): void {
    this.commit((tx) => tx.nodes.remove(id));
    for (const task of this.view.tasks.byNode(id)) this.report(task, TaskState.ORPHANED);
  }

  /** Equivalent to `network create`. */
  createNetwork(id: string, spec: Partial<NetworkSpec> = {}): void {
    const whole = NetworkSpec.create({ name: id, driver: "overlay" });
    const asked = { ...whole, ...spec };
    this.commit((tx) => {
      const allotment = allocateSubnets(tx, asked, poolsOf(tx));
      tx.networks.create(normalizeNetwork({ ...Network.create({ id, spec: whole }), spec: asked, ...allotment }));
    });
  }

  createService(id: string, spec: NormalizedServiceSpec): void {
    this.commit((tx) => tx.services.create(normalizeService(Service.create({ id, spec, specVersion: 1 }))));
  }

  /** Equivalent to `service update`. */
  updateService(id: string, change: (spec: NormalizedServiceSpec) => NormalizedServiceSpec, canary = 0): void {
    this.commit((tx) => {
      const service = tx.services.get(id);
      if (service === undefined) return;
      const spec = change(service.spec);
      const sameTask = JSON.stringify(spec.task) === JSON.stringify(service.spec.task);
      tx.services.update({
        ...service,
        spec: sameTask ? { ...spec, task: service.spec.task } : spec,
        previousSpec: sameTask ? service.previousSpec : service.spec,
        specVersion: service.specVersion + (sameTask ? 0 : 1),
        updateStatus: sameTask ? service.updateStatus : UpdateStatus.create({ canary }),
      });
    });
  }

  replicas(id: string): number {
    const service = this.view.services.get(id);
    return service === undefined ? 0 : (replicasOf(service.spec) ?? 0);
  }

  scale(id: string, replicas: number): void {
    this.updateService(id, (spec) => ({ ...spec, mode: { $case: "replicated", value: { replicas } } }));
  }

  removeService(id: string): void {
    this.commit((tx) => {
      const service = tx.services.get(id);
      if (service !== undefined) tx.services.update({ ...service, pendingDelete: true });
    });
  }

  /** Reports a task's status as an agent would. Ignored if the task is already past that state. */
  report(task: NormalizedTask, state: State, error = "", why?: Reason): void {
    this.commit((tx) => {
      const found = tx.tasks.get(task.id);
      if (found === undefined || found.status.state >= state) return;
      tx.tasks.update(
        withStatus(found, { ...found.status, state, atMs: this.nowMs, message: "", error, why }, tx.atMs),
      );
    });
  }

  service(id: string): NormalizedService {
    const service = this.view.services.get(id);
    assert.ok(service, `service ${id} is there`);
    return service;
  }

  tasksOf(serviceId: string): readonly NormalizedTask[] {
    return [...this.view.tasks.byService(serviceId)].sort((a, b) => a.slot - b.slot || a.generation - b.generation);
  }

  running(serviceId: string): readonly NormalizedTask[] {
    return this.tasksOf(serviceId).filter(
      (task) => task.status.state === TaskState.RUNNING && task.desiredState === TaskState.RUNNING,
    );
  }

  /** Returns the desired task that replaces this one once it runs. */
  follower(task: NormalizedTask): NormalizedTask | undefined {
    return this.wanted(task.serviceId).find(({ replaces }) => replaces === task.id);
  }

  wanted(serviceId: string): readonly NormalizedTask[] {
    return this.tasksOf(serviceId).filter((task) => wantsToRun(task.desiredState));
  }

  /** Runs the passes once. Returns whether anything changed. */
  run(): boolean {
    const { changed, next } = this.commit((tx) => this.#runner.run(tx, this.nowMs));
    this.#next = next;
    checkClusterInvariants(this.view);
    this.afterRun(this.view);
    return changed;
  }

  /** Advances every task by one step, as its agent would. Returns whether any task moved. */
  step(): boolean {
    let moved = false;
    for (const task of this.view.tasks.all()) {
      const node = this.view.nodes.get(task.nodeId);
      if (node?.status.state !== NodeStatus_State.READY) continue;
      const state = this.fate(task) ?? this.#nextState(task);
      if (state === undefined || state === task.status.state) continue;
      this.report(task, state);
      moved = true;
    }
    return moved;
  }

  /** Runs until nothing changes and no timer is pending, advancing time as needed. */
  settle(): void {
    for (let round = 0; round < ROUNDS_MAX; round += 1) {
      if (this.run() || this.step()) continue;
      if (this.#next === null || this.#next - this.nowMs > REST_MS) return;
      this.nowMs = Math.max(this.nowMs, this.#next);
    }
    assert.fail(`the cluster does not come to rest in ${ROUNDS_MAX} rounds`);
  }

  #makeRunner(): PassRunner {
    const passes = leaderPasses(() => `task${String((this.#ids += 1)).padStart(21, "0")}`, undefined, {
      canaries: this.canaries,
      termState: this.termState,
      openRequests: this.openRequests,
      ...this.reports,
    }).map((pass) => (pass.name === "trash period" ? withoutTimer(pass) : pass));
    return new PassRunner({ passes, stallClock: this.stallClock, logger: silentLogger, strict: true });
  }

  #nextState(task: NormalizedTask): State | undefined {
    const { state } = task.status;
    if (isTerminal(state) || state < TaskState.ASSIGNED) return undefined;
    if (!wantsToRun(task.desiredState)) return this.stubborn.has(task.serviceId) ? undefined : TaskState.SHUTDOWN;
    if (state === TaskState.RUNNING) return task.jobIteration > 0 ? this.jobEnd(task) : undefined;
    if (state === TaskState.READY && task.desiredState === TaskState.READY) return undefined;
    return STEPS[STEPS.indexOf(state) + 1];
  }
}

/** The trash counts its period in minutes for days, so `settle` would never end, or would empty it. */
function withoutTimer(pass: Pass): Pass {
  return {
    name: pass.name,
    observe: (event) => pass.observe(event),
    run: (tx, now, ...rest) => (pass.run(tx, now, ...rest) === now ? now : null),
  };
}

const STEPS: readonly State[] = [
  TaskState.ASSIGNED,
  TaskState.ACCEPTED,
  TaskState.PREPARING,
  TaskState.READY,
  TaskState.STARTING,
  TaskState.RUNNING,
];
