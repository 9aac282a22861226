// The loop of a node that serves routes: applies the latest table, watches HAProxy, measures and reports.

import { abortable } from "../../proto/base/abort.ts";
import { AssertionError } from "../../proto/base/assert.ts";
import { errorText, unlessCode } from "../../proto/base/errors.ts";
import { Notifier } from "../../proto/base/notifier.ts";
import { WAKE_SOCKET } from "./config/hold.ts";
import { listenInJail } from "./jail-socket.ts";
import { errorsOf } from "./problems.ts";
import { type Measurement, NOT_MEASURED, Reporter, type Status } from "./reporter.ts";
import { LostTasks } from "./runtime/lost-tasks.ts";
import { type Applied, Reconciler } from "./runtime/reconciler.ts";
import { Worker, oldWorker } from "./runtime/worker.ts";
import { Meter, type Workers, drainingTasks, heldRequests } from "./traffic/meter.ts";
import type { RouterOptions, RoutingTable } from "./types.ts";

const TICK_MS = 1_000;
/** While tasks drain, updates wait for the next check. Checks slow down as the requests turn out to be long. */
const DRAIN_POLL_MS = { min: 20, max: 250 };
const ERROR_LENGTH_MAX = 1_000;

export class Serving {
  readonly #options: RouterOptions;
  readonly #reconciler: Reconciler;
  readonly #reporter: Reporter;
  readonly #meter: Meter;
  readonly #lostTasks: LostTasks;
  readonly #isCutOff: () => boolean;
  readonly #wake = new Notifier();
  readonly #abort = new AbortController();
  readonly #running: Promise<unknown>;
  #table: RoutingTable;
  #applied: (Applied & { readonly table: RoutingTable }) | undefined;
  #status: Status = { appliedSequence: 0, drainingTaskIds: [], error: "", routeErrors: [], waitingServiceIds: [] };
  /** Set by `drain`, and resolved after the next attempt to fail the health URL. */
  #drain: PromiseWithResolvers<void> | undefined;
  #isDrainApplied = false;
  #tickAtMs = 0;
  #measuredAtMs: number | undefined;
  #pollMs = DRAIN_POLL_MS.min;
  #closeWakeSocket: (() => Promise<void>) | undefined;

  constructor(options: RouterOptions, table: RoutingTable, isCutOff: () => boolean) {
    this.#options = options;
    this.#table = table;
    this.#isCutOff = isCutOff;
    this.#meter = new Meter(options.clock);
    this.#lostTasks = new LostTasks(options, () => this.#table);
    this.#reconciler = new Reconciler({
      ...options,
      beforeReload: (worker) => this.#meter.measureEarly(worker, this.#applied?.plan ?? { backends: new Map() }),
    });
    this.#reporter = new Reporter(options);
    const { signal } = this.#abort;
    // Only a bug rejects this promise, which then ends the daemon.
    this.#running = Promise.all(
      [this.#run(signal), this.#reporter.run(signal)].map((loop) =>
        loop.catch((error: unknown) => {
          if (!signal.aborted || error instanceof AssertionError) throw error;
        }),
      ),
    );
  }

  update(table: RoutingTable): void {
    if (table === this.#table) return;
    this.#table = table;
    this.#wake.raise();
  }

  async drain(signal: AbortSignal): Promise<void> {
    this.#drain ??= Promise.withResolvers();
    this.#wake.raise();
    await abortable(this.#drain.promise, signal);
    const delayMs = this.#table.router?.config?.drainDelayMs ?? 0;
    if (delayMs > 0 && this.#applied !== undefined) await this.#options.clock.sleep(delayMs, signal);
  }

  /** Leaves HAProxy running. */
  async close(): Promise<void> {
    this.#abort.abort();
    await this.#running;
    this.#options.onTraffic?.([], new Map());
    this.#drain?.resolve();
    await this.#closeWakeSocket?.();
    this.#closeWakeSocket = undefined;
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    for (;;) {
      const isTick = clock.monotonicMs() >= this.#tickAtMs;
      if (isTick) this.#tickAtMs = clock.monotonicMs() + TICK_MS;
      const drain = this.#drain;
      let waitMs = TICK_MS;
      try {
        await this.#step(isTick, signal);
        if (this.#status.drainingTaskIds.length > 0) waitMs = this.#pollMs;
        this.#pollMs = Math.min(this.#pollMs * 1.1, DRAIN_POLL_MS.max);
      } catch (error) {
        if (signal.aborted || error instanceof AssertionError) throw error;
        this.#applied = undefined;
        this.#report({ ...this.#status, error: errorText(error) }, isTick ? NOT_MEASURED : undefined);
      }
      drain?.resolve();
      await this.#wake.waitAtMost(clock, Math.min(waitMs, this.#tickAtMs - clock.monotonicMs()), signal);
    }
  }

  async #step(isTick: boolean, signal: AbortSignal): Promise<void> {
    const { clock, process } = this.#options;
    const table = this.#table;
    const isShuttingDown = this.#drain !== undefined;
    let pids = await process.workers(signal);
    // A new HAProxy counts from zero. An adopted one's first measurement is only the baseline.
    if (pids.current === undefined) this.#measuredAtMs ??= clock.monotonicMs();
    let applied = this.#applied;
    const isCurrent =
      applied?.table === table && applied.pid === pids.current && this.#isDrainApplied === isShuttingDown;
    if (applied === undefined || !isCurrent || (isTick && applied.obstacle !== undefined)) {
      const draining = isShuttingDown || table.router?.draining === true;
      applied = { ...(await this.#reconciler.apply({ table, draining }, pids.current, signal)), table };
      this.#applied = applied;
      this.#isDrainApplied = isShuttingDown;
      this.#pollMs = DRAIN_POLL_MS.min;
      if (applied.pid !== pids.current) pids = await process.workers(signal);
      this.#closeWakeSocket ??= await listenInJail(process, WAKE_SOCKET, (socket) => {
        socket.destroy();
        this.#wake.raise();
      });
    }

    const { plan } = applied;
    const workers = this.#workers(applied.pid, pids.old, signal);
    const held = await heldRequests(workers.current, plan);
    const status = {
      appliedSequence: applied.isComplete ? table.sequence : this.#status.appliedSequence,
      drainingTaskIds: await drainingTasks(workers, plan, this.#reconciler.withdrawnBackends()),
      ...errorsOf(applied, table.routes),
      waitingServiceIds: [...held.keys()].sort(),
    };
    if (!isTick) {
      this.#report(status, undefined);
      return;
    }
    const measurement = await this.#measure(workers, applied, held);
    this.#report(status, measurement);
    await this.#lostTasks.check(measurement.traffic, workers, signal);
    const meter = this.#meter.of(workers.current);
    for (const name of await this.#reconciler.deleteRetired((server) => meter.isIdle(server), signal))
      meter.forget(name);
  }

  async #measure(workers: Workers, { plan }: Applied, held: ReadonlyMap<string, number>): Promise<Measurement> {
    const atMs = this.#options.clock.monotonicMs();
    const traffic = await this.#meter.measure(workers, plan, held);
    const sinceMs = this.#measuredAtMs;
    this.#measuredAtMs = atMs;
    if (sinceMs === undefined) return NOT_MEASURED;
    const routes = [...this.#table.routes.values()].filter(({ serviceId }) => serviceId !== "");
    this.#options.onTraffic?.(traffic, new Map(routes.map(({ serviceId, serviceName }) => [serviceId, serviceName])));
    return { intervalMs: Math.max(1, Math.round(atMs - sinceMs)), traffic };
  }

  #workers(current: number, old: readonly number[], signal: AbortSignal): Workers {
    const { process } = this.#options;
    return {
      current: new Worker(process, current, signal),
      old: old.map((pid) => oldWorker(process, pid, signal)),
      // An old worker stops responding when its last connection closes.
      unlessExited: (read) => read().catch(unlessCode("Unavailable")),
    };
  }

  #report(status: Status, measurement: Measurement | undefined): void {
    const error = status.error.slice(0, ERROR_LENGTH_MAX);
    if (error !== "" && error !== this.#status.error) this.#options.logger.warn(error);
    const known = new Set(this.#status.routeErrors.map(({ message }) => message));
    for (const message of new Set(status.routeErrors.map((each) => each.message)))
      if (!known.has(message)) this.#options.logger.warn(message);
    this.#status = { ...status, error, failing: this.#applied === undefined || this.#isCutOff() };
    this.#reporter.offer(this.#status, measurement);
  }
}
