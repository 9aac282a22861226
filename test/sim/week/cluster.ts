// A cluster that simulates days in seconds. The store, passes, control API, history and CLI are real. The wall clock,
// log and agents are simulated, and each task state change takes one second.

import assert from "node:assert/strict";
import { networkMetadataJson } from "../../../deploy/docker/json/network.ts";
import { createControl } from "../../../manager/control/create-control.ts";
import { authoredStore, withAuthors } from "../../../manager/mechanisms/calls/authors.ts";
import type { HistoryStore, HistoryStoreOptions } from "../../../manager/features/history/history-store.ts";
import { leaderPasses } from "../../../manager/features/catalog.ts";
import { PassRunner } from "../../../manager/mechanisms/passes/pass-runner.ts";
import { createHistoryQueries } from "../../../manager/control/history/handlers.ts";
import { Store } from "../../../manager/persistence/store/store.ts";
import { type Clock, systemClock } from "../../../proto/base/clock.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import { type Random, seededRandom } from "../../../proto/base/random.ts";
import { InfoResponse } from "../../../proto/gen/local.ts";
import { ContainerStatus, NodeStatus_State } from "../../../proto/gen/objects.ts";
import { newId } from "../../../proto/model/ids.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { withStatus } from "../../../proto/model/task/times.ts";
import { addCluster } from "../../support/manager/cluster-state.ts";
import { openTestHistory } from "../../support/manager/history.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import type { ApiCall } from "../../support/cli/scripted-api.ts";
import { type CommandOutcome, type CommandSetup, runCommand } from "../../support/cli/run-command.ts";
import { leaderDefaults } from "../../support/clusters/leader-defaults.ts";

const STEP_MS = 1_000;
/** The same interval as a manager's history writer. */
const FLUSH_MS = 5_000;
const REPORTS_AT_ONCE = 100;

export type Files = Partial<Pick<HistoryStoreOptions, "disk" | "dir" | "keepBytes">>;
type Parts = Pick<FastCluster, "clock" | "historyStore" | "store"> & { readonly time: { nowMs: number } };

export class FastCluster {
  readonly random: Random = seededRandom(19);
  readonly clock: Clock;
  readonly store: Store;
  readonly historyStore: HistoryStore;
  readonly #time: Parts["time"];
  readonly #stage: CommandSetup;
  readonly #runner = new PassRunner({
    passes: leaderPasses(() => newId(this.random)),
    logger: silentLogger,
    strict: true,
  });
  /** Ids of tasks that their agents need to process. */
  readonly #changed = new Set<string>();
  #flushedAtMs = 0;

  private constructor({ clock, historyStore, store, time }: Parts) {
    this.clock = clock;
    this.store = store;
    this.historyStore = historyStore;
    this.#time = time;
    const control = createControl({
      ...leaderDefaults(),
      store: authoredStore(store, "m1"),
      clock,
      random: this.random,
      members: () => [],
      rotateTokens: (rootCa) => rootCa,
      streams: { connect: () => assert.fail("no stream is wanted here") },
    });
    const queries = createHistoryQueries({
      nodeId: "",
      clock,
      history: historyStore.history,
      log: { readBarrier: () => Promise.resolve() },
    });
    const info = (): Promise<InfoResponse> => Promise.resolve(InfoResponse.create({ isManager: true }));
    // A manager without networks of its own.
    const engine = ({ route }: ApiCall): object => {
      if (route === "HEAD /_ping") return { headers: { swarm: "active/manager" } };
      if (route !== "GET /networks") return { status: 404, message: "not found" };
      return store
        .view()
        .networks.all()
        .map((network) => networkMetadataJson(network));
    };
    this.#stage = { control: askedLocally(withAuthors(control)), local: { ...askedLocally(queries), info }, engine };
    store.subscribe(({ events }) => {
      this.#runner.observe(events);
      for (const { kind, object } of events) {
        if (kind === "task") this.#changed.add(object.id);
        if (kind === "node") for (const { id } of store.view().tasks.byNode(object.id)) this.#changed.add(id);
      }
    });
  }

  static async open(files: Files = {}): Promise<FastCluster> {
    const time = { nowMs: Date.UTC(2026, 0, 5) };
    const clock = { ...systemClock, now: () => time.nowMs, monotonicMs: () => time.nowMs + systemClock.monotonicMs() };
    const store = new Store(clock);
    store.attach({
      propose: (_changes, onCommit) => {
        onCommit(store.version + 1);
        return Promise.resolve({ kind: "committed", index: store.version });
      },
    });
    const cluster = new FastCluster({
      clock,
      store,
      time,
      historyStore: await openTestHistory({ store, clock, ...files }),
    });
    await addCluster(store);
    return cluster;
  }

  /** Runs a `tsswarm` command line whose arguments are separated by single spaces. */
  command(line: string, stage: CommandSetup = {}): Promise<CommandOutcome> {
    return runCommand(line.split(" "), { ...this.#stage, now: this.clock.now(), ...stage });
  }

  /** Advances time. Nothing is written at the final instant. */
  async live(ms: number): Promise<void> {
    const time = this.#time;
    for (const endMs = time.nowMs + ms; time.nowMs < endMs;) {
      await this.#stepTasks();
      const nextMs = await this.#runPasses();
      time.nowMs = Math.min(endMs, nextMs, this.#changed.size > 0 ? time.nowMs + STEP_MS : Infinity);
      if (time.nowMs - this.#flushedAtMs < FLUSH_MS) continue;
      this.#flushedAtMs = time.nowMs;
      await this.historyStore.flush();
    }
  }

  fail(task: NormalizedTask): Promise<void> {
    const failed = { ...task.status, state: TaskState.FAILED, error: "task: non-zero exit (1)" };
    return this.store.update((tx) => tx.tasks.update(withStatus(task, { ...failed, atMs: tx.atMs }, tx.atMs)));
  }

  setNodeState(id: string, state: NodeStatus_State): Promise<void> {
    return this.store.update((tx) => {
      const node = tx.nodes.get(id) ?? assert.fail(`node ${id} is there`);
      const downAtMs = state === NodeStatus_State.DOWN ? tx.atMs : undefined;
      tx.nodes.update({ ...node, status: { ...node.status, state, downAtMs } });
    });
  }

  /** Returns when the passes want to run next. */
  async #runPasses(): Promise<number> {
    for (;;) {
      const { changed, next } = await this.store.update((tx) => this.#runner.run(tx, tx.atMs));
      if (!changed && (next ?? Infinity) > this.clock.now()) return next ?? Infinity;
    }
  }

  async #stepTasks(): Promise<void> {
    const tasks = [...this.#changed].flatMap((id) => this.store.view().tasks.get(id) ?? []);
    this.#changed.clear();
    while (tasks.length > 0)
      await this.store.update((tx) => {
        for (const task of tasks.splice(0, REPORTS_AT_ONCE)) {
          const state = nextState(task);
          if (state === undefined || tx.nodes.get(task.nodeId)?.status.state !== NodeStatus_State.READY) continue;
          const container = task.status.container ?? this.#newContainer();
          tx.tasks.update(withStatus(task, { ...task.status, state, container, atMs: tx.atMs }, tx.atMs));
        }
      });
  }

  #newContainer(): ContainerStatus {
    const containerId = Buffer.from(this.random.bytes(32)).toString("hex");
    return ContainerStatus.create({ containerId, pid: this.random.int(300, 4_000_000) });
  }
}

function nextState({ desiredState, status: { state } }: NormalizedTask): TaskState | undefined {
  if (isTerminal(state) || state < TaskState.ASSIGNED) return undefined;
  if (!wantsToRun(desiredState)) return TaskState.SHUTDOWN;
  return [TaskState.READY, TaskState.STARTING, TaskState.RUNNING].find((next) => next > state && next <= desiredState);
}

function askedLocally(handlers: Readonly<Record<string, (request: never, context: typeof LOCAL) => unknown>>): object {
  return Object.fromEntries(
    Object.entries(handlers).map(([name, handler]) => [name, (request: never) => handler(request, LOCAL)]),
  );
}
