// Simulates a service change or a drain by running the leader's passes on a throwaway copy of the state, with agents
// that comply instantly. It proposes nothing and yields to the event loop between batches.

import type { Clock, UnixMs } from "../../../proto/base/clock.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import { UpdateConfig_FailureAction, type UpdateConfig } from "../../../proto/gen/specs.ts";
import { newId } from "../../../proto/model/ids.ts";
import type { NormalizedNode, NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { pendingCanary } from "../../../proto/model/routes/canary.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { withStatus } from "../../../proto/model/task/times.ts";
import { isUpdateInProgress } from "../../../proto/model/service/update-plan.ts";
import { drainMovesVolumes, isMoveActive } from "../../../proto/model/volume/move.ts";
import type { NormalizedVolumeMove } from "../../../proto/model/volume/objects.ts";
import { finishVolumeJobs } from "./dry-run-jobs.ts";
import { PassRunner } from "../../mechanisms/passes/pass-runner.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import { KIND_NAMES, type Kind, type Objects } from "../../persistence/store/kinds.ts";
import { Tables } from "../../persistence/store/tables.ts";
import { Transactions } from "../../persistence/store/transaction.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import type { NewId, Pass } from "../../mechanisms/passes/pass.ts";

export interface SimulationDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Creates the passes of all features. */
  readonly leaderPasses: (newId: NewId) => readonly Pass[];
}

export interface DryRunOptions extends SimulationDeps {
  readonly view: ReadTx;
  /** Defaults to the current time. */
  readonly startAtMs?: UnixMs;
}

/** How an outage differs from a plan, in which every agent complies and every update finishes. */
interface Faults {
  readonly skippedPasses: readonly string[];
  readonly isSilent: (nodeId: string) => boolean;
  readonly canStart: (task: NormalizedTask) => boolean;
  /** Whether time must advance for this desired task. */
  readonly awaitsTimer: (view: ReadTx, task: NormalizedTask, now: UnixMs) => boolean;
}

/** Number of objects to copy or feed to the passes before yielding to the event loop. */
const BATCH_SIZE = 2_000;
/** Limit on simulation rounds. A service that has not converged by then is reported as it is. */
const ROUNDS_MAX = 2_000;
/** Timers that are more than ten years away never fire. */
export const HORIZON_MS: number = 3_650 * 86_400_000;

/** Returns the desired tasks after `service` replaces the stored one, with all updates done at once. */
export async function simulateService(
  options: DryRunOptions,
  service: NormalizedService,
  signal: AbortSignal,
): Promise<readonly NormalizedTask[]> {
  const simulation = new Simulation(options, new Set([service.id]));
  await simulation.fill(signal);
  simulation.putService(service);
  return simulation.play(signal);
}

/** Returns what happens after `nodes` replace the stored ones. */
export async function simulateDrain(
  options: DryRunOptions,
  nodes: readonly NormalizedNode[],
  signal: AbortSignal,
): Promise<DrainOutcome> {
  const { view } = options;
  // The failed moves of these drains are retried.
  const retried = nodes.filter(drainMovesVolumes).map(({ id }) => id);
  const moves = view.volumeMoves.all().filter((move) => isMoveActive(move) || !retried.includes(move.sourceNodeId));
  const movingIds = moves
    .filter(isMoveActive)
    .flatMap(({ sourceNodeId, targetNodeId }) => [sourceNodeId, targetNodeId]);
  const tasks = [...new Set([...nodes.map(({ id }) => id), ...movingIds])].flatMap((id) => view.tasks.byNode(id));
  const simulation = new Simulation(options, new Set(tasks.map(({ serviceId }) => serviceId)));
  simulation.addMoves(moves);
  await simulation.fill(signal);
  await simulation.catchUp(signal);
  for (const node of nodes) simulation.putNode(node);
  return { tasks: await simulation.play(signal), moves: [...simulation.moves.values()] };
}

/** Copies every object, as it is at the time of the call. */
export async function copyState({ clock, view }: DryRunOptions, { rows }: Tables, signal: AbortSignal): Promise<void> {
  const put = <K extends Kind>(kind: K, object: Objects[K]): unknown => rows[kind].put(object.id, object);
  for (const [kind, objects] of KIND_NAMES.map((each) => [each, view[`${each}s`].all()] as const))
    await inBatches<Objects[Kind]>(objects, { clock, signal }, (object) => put(kind, object));
}

/** The outcome of a traffic canary cannot be simulated, so it does not count. */
export function isUpdating(service: NormalizedService | undefined): boolean {
  return isUpdateInProgress(service?.updateStatus) && pendingCanary(service.updateStatus) === undefined;
}

export class Simulation {
  /** The last state of each move that changed, keyed by ID. The passes remove old records. */
  readonly moves: Map<string, NormalizedVolumeMove> = new Map();
  readonly #options: DryRunOptions;
  readonly #tables = new Tables();
  readonly view: ReadTx = { ...this.#tables.reads, version: 0 };
  readonly #transactions = new Transactions(this.#tables);
  readonly #passes: readonly Pass[];
  readonly #runner: PassRunner;
  /** The services whose agents are simulated. */
  readonly #serviceIds: ReadonlySet<string>;
  readonly #faults: Faults | undefined;
  #now: UnixMs;

  constructor(options: DryRunOptions, serviceIds: ReadonlySet<string>, faults?: Faults) {
    const { clock, random, logger } = options;
    this.#options = options;
    this.#serviceIds = serviceIds;
    this.#faults = faults;
    this.#now = options.startAtMs ?? clock.now();
    // A plan does not copy the volumes' leases, so the failover pass would find every volume unprotected, and is
    // skipped.
    const skipped = faults?.skippedPasses ?? ["failover"];
    // Passes such as that for backups always have a next run, so with them the simulation would never come to rest.
    this.#passes = options
      .leaderPasses(() => newId(random))
      .filter(
        ({ name }) =>
          !["backups", "restore tests", "expiry", "expired data", "trash period", ...skipped].includes(name),
      );
    this.#runner = new PassRunner({ passes: this.#passes, logger: logger.child("simulation"), strict: true });
  }

  #desiredTasks(): readonly NormalizedTask[] {
    return this.#simulatedTasks()
      .filter(({ desiredState }) => wantsToRun(desiredState))
      .sort((a, b) => a.generation - b.generation);
  }

  /** Copies everything that affects placement. Finished tasks of other services are omitted. */
  async fill(signal: AbortSignal): Promise<void> {
    const { clock, view } = this.#options;
    const { rows } = this.#tables;
    for (const cluster of view.clusters.all()) rows.cluster.put(cluster.id, cluster);
    for (const network of view.networks.all()) rows.network.put(network.id, network);
    for (const other of view.services.all()) rows.service.put(other.id, other);
    await inBatches(view.volumes.all(), { clock, signal }, (copy) => rows.volume.put(copy.id, copy));
    const tasks = view.tasks.all();
    const nodes = view.nodes.all();
    await inBatches(tasks, { clock, signal }, (task) => {
      if (!isTerminal(task.status.state) || this.#serviceIds.has(task.serviceId)) rows.task.put(task.id, task);
    });
    await inBatches(nodes, { clock, signal }, (node) => {
      rows.node.put(node.id, node);
      // Only the scheduler observes all nodes, because their existing tasks must not be reconciled here.
      const event: StoreEvent = { kind: "node", action: "create", object: node, old: undefined };
      for (const pass of this.#passes) if (pass.name === "schedule") pass.observe(event);
    });
    // Other services' agents are not simulated, so the tasks of services that are being removed count as gone.
    for (const { id } of view.services.byState("removing"))
      for (const task of this.#tasksOf(id)) rows.task.put(task.id, undefined);
    this.#runner.observe(
      this.#simulatedTasks().map((object): StoreEvent => ({ kind: "task", action: "create", object, old: undefined })),
    );
  }

  /** Copies everything, and lets the passes start as they do on a new leader. */
  async fillAll(signal: AbortSignal): Promise<void> {
    await copyState(this.#options, this.#tables, signal);
    this.#runner.showAll(this.view);
  }

  addMoves(moves: readonly NormalizedVolumeMove[]): void {
    const { rows } = this.#tables;
    for (const move of moves) rows.volumeMove.put(move.id, move);
    if (moves.some(isMoveActive))
      for (const job of this.#options.view.volumeJobs.all()) rows.volumeJob.put(job.id, job);
  }

  /** Lets the passes work off the copied objects, so that they handle the next change in the leader's order. */
  async catchUp(signal: AbortSignal): Promise<void> {
    for (let round = 0; round < ROUNDS_MAX; round += 1) {
      const { changed, next } = this.#transact((tx) => this.#runner.run(tx, this.#now));
      if (!changed && (next === null || next > this.#now)) return;
      await this.#options.clock.sleep(0, signal);
    }
  }

  putNode(node: NormalizedNode): void {
    const { rows } = this.#tables;
    const old = rows.node.get(node.id);
    rows.node.put(node.id, node);
    this.#runner.observe([{ kind: "node", action: "update", object: node, old }]);
  }

  putService(service: NormalizedService): void {
    const { rows } = this.#tables;
    const before = rows.service.get(service.id);
    const prepared = withInstantUpdates(service);
    rows.service.put(service.id, prepared);
    this.#runner.observe([
      before === undefined
        ? { kind: "service", action: "create", object: prepared, old: undefined }
        : { kind: "service", action: "update", object: prepared, old: before },
    ]);
  }

  /** Runs the simulation and returns the desired tasks of the simulated services. */
  async play(signal: AbortSignal): Promise<readonly NormalizedTask[]> {
    for (let round = 0; round < ROUNDS_MAX; round += 1) {
      const { changed, next } = this.#transact((tx) => this.#runner.run(tx, this.#now));
      const stepped = this.#transact((tx) => this.#step(tx) || finishVolumeJobs(tx, this.#faults?.isSilent));
      if (!changed && !stepped && (next === null || next > this.#now)) {
        if (next === null || next - this.#now > HORIZON_MS || !this.#isInProgress()) break;
        this.#now = next;
      }
      await this.#options.clock.sleep(0, signal);
    }
    return this.#desiredTasks();
  }

  /** Whether an update, move, failover or task is waiting for a timer. */
  #isInProgress(): boolean {
    if (this.moves.values().some(isMoveActive)) return true;
    const [tasks, faults] = [this.#desiredTasks(), this.#faults];
    if (tasks.some(({ notBeforeMs }) => notBeforeMs > this.#now)) return true;
    if (faults === undefined) return this.#serviceIds.values().some((id) => isUpdating(this.view.services.get(id)));
    if (this.view.volumes.all().some(({ protection }) => (protection?.failoverAtMs ?? 0) > this.#now)) return true;
    return tasks.some((task) => faults.awaitsTimer(this.view, task, this.#now));
  }

  /** Moves each task to its desired state, as its agent would. Returns true if any task moved. */
  #step(tx: WriteTx): boolean {
    let moved = false;
    for (const task of this.#simulatedTasks()) {
      const state = reached(task);
      if (state === undefined || this.#faults?.isSilent(task.nodeId) === true || !tx.fits(BATCH_SIZE, [task])) continue;
      if (state !== TaskState.SHUTDOWN && this.#faults?.canStart(task) === false) continue;
      const status = { ...task.status, state, atMs: this.#now, message: "", error: "", why: undefined };
      tx.tasks.update(withStatus(task, status, this.#now));
      moved = true;
    }
    return moved;
  }

  #simulatedTasks(): NormalizedTask[] {
    return [...this.#serviceIds].flatMap((id) => this.#tasksOf(id));
  }

  #tasksOf(serviceId: string): NormalizedTask[] {
    return [...this.#tables.reads.tasks.byService(serviceId)];
  }

  #transact<T>(action: (tx: WriteTx) => T): T {
    const answer = action(this.#transactions.begin({ version: 0, atMs: this.#now }));
    const events = this.#transactions.close();
    this.#runner.observe(events);
    for (const event of events) if (event.kind === "volumeMove") this.moves.set(event.object.id, event.object);
    return answer;
  }
}

async function inBatches<T>(
  items: readonly T[],
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
  each: (item: T) => void,
): Promise<void> {
  for (const [index, item] of items.entries()) {
    if (index > 0 && index % BATCH_SIZE === 0) await clock.sleep(0, signal);
    each(item);
  }
}

function reached(task: NormalizedTask): TaskState | undefined {
  const { state } = task.status;
  if (isTerminal(state) || state < TaskState.ASSIGNED) return undefined;
  if (!wantsToRun(task.desiredState)) return TaskState.SHUTDOWN;
  const wanted = task.desiredState === TaskState.READY ? TaskState.READY : TaskState.RUNNING;
  return state < wanted ? wanted : undefined;
}

/** Removes all delays from the service's updates, because only the final placement matters. */
function withInstantUpdates(service: NormalizedService): NormalizedService {
  const { update, rollback } = service.spec;
  return { ...service, spec: { ...service.spec, update: withoutDelays(update), rollback: withoutDelays(rollback) } };
}

function withoutDelays(config: UpdateConfig): UpdateConfig {
  return {
    ...config,
    parallelism: 0,
    delayMs: 0,
    monitorMs: 0,
    progressDeadlineMs: 0,
    failureAction: UpdateConfig_FailureAction.CONTINUE,
  };
}

export interface DrainOutcome {
  /** The desired tasks of the services that had tasks on the nodes. */
  readonly tasks: readonly NormalizedTask[];
  readonly moves: readonly NormalizedVolumeMove[];
}
