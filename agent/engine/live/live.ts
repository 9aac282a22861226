// Operations common to task and standalone containers: signals, pause, attach, exec, wait and events. The owner reports
// when the container starts, exits and is removed.

import { type Container, type LogLineRecord, checkUnfenced, readLogs } from "../../../native/index.ts";
import { withDeadline } from "../../../proto/base/abort.ts";
import { invalid, isSwarmError, preconditionError } from "../../../proto/base/errors.ts";
import { signalNumber } from "../../../proto/base/signals.ts";
import { Mount_Type } from "../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { CLEANUP_TIMEOUT_MS } from "../../container/unit.ts";
import { noSuchContainer } from "../errors.ts";
import { containerEvent } from "../container-event.ts";
import { type EngineDeps, longId } from "../deps.ts";
import type {
  Attachment,
  ContainerView,
  EngineExec,
  ExecConfig,
  LentFreezer,
  LogsOptions,
  StopOptions,
  TerminalSize,
  WaitCondition,
  WaitResult,
} from "../types.ts";
import { Attached } from "./attachment.ts";
import { Exec } from "./exec.ts";
import { Freezer } from "./freezer.ts";
import { Waiters } from "./waiters.ts";

export const SIGKILL = 9;
export const SIGTERM = 15;
/** As in Docker, the exit code of a container whose exit was not observed. */
export const LOST_EXIT_CODE = 255;
/**
 * How long a container waits for a stalled reader. A client that attached before the start gets longer, because it is
 * the main consumer of the output.
 */
const READER_TIMEOUT_MS = { early: 3_600_000, late: 30_000 } as const;
/** The longest timer delay. A longer grace period is treated as infinite. */
const TIMER_MS_MAX = 2 ** 31 - 1;

export class LiveContainer {
  readonly #deps: EngineDeps;
  readonly #view: () => ContainerView;
  readonly #ends = new Waiters();
  readonly #removal = new Waiters();
  /** Attachments that are waiting for the next run. */
  readonly #early = new Set<Attached>();
  #running: Container | undefined;
  /** Invariant: set while the container is running. */
  #freezer: Freezer | undefined;
  #isRemoved = false;

  constructor(deps: EngineDeps, view: () => ContainerView) {
    this.#deps = deps;
    this.#view = view;
  }

  get running(): Container | undefined {
    return this.#running;
  }

  /** Undefined if the container is not running. */
  get status(): "running" | "paused" | undefined {
    if (this.#running === undefined) return undefined;
    return this.#isPaused || this.#running.isFenced() ? "paused" : "running";
  }

  get isRemoved(): boolean {
    return this.#isRemoved;
  }

  get stopSignal(): number {
    return signalNumber(this.#view().config.container.stopSignal) ?? SIGTERM;
  }

  /** Connects waiting attachments to a container that is running or about to start. */
  async connect(container: Container): Promise<void> {
    const stallTimeoutMs = this.#running === undefined ? READER_TIMEOUT_MS.early : READER_TIMEOUT_MS.late;
    for (const attached of this.#early) {
      this.#early.delete(attached);
      await container.attach({ stdin: true, stallTimeoutMs }, this.#deps.signal).then(
        (session) => attached.connect(session),
        () => attached.close(),
      );
    }
  }

  /** Closes waiting attachments, because the container will not start. */
  dismiss(): void {
    for (const attached of this.#early) attached.close();
  }

  /** Like `started`, for a container that an earlier daemon started. */
  adopted(container: Container): void {
    this.#running = container;
    this.#freezer = new Freezer(container, this.#deps, this.#view().dir);
    this.#freezer.adopt();
  }

  started(container: Container): void {
    this.#running = container;
    this.#freezer = new Freezer(container, this.#deps, this.#view().dir);
    // Connect the clients that attached during the start.
    void this.connect(container);
    this.#publishUses({ network: "connect", volume: "mount" });
    this.publish("start");
  }

  /** The view must already have the exit code. Also called when a restart is canceled. */
  ended(): void {
    const hasRun = this.#running !== undefined;
    this.#running = undefined;
    this.#freezer = undefined;
    const { state } = this.#view();
    this.#ends.notify(state);
    if (!hasRun) return;
    if (state.oomKilled) this.publish("oom");
    this.#publishUses({ network: "disconnect", volume: "unmount" });
    const seconds = Math.max(0, Math.floor((state.finishedAtMs - state.startedAtMs) / 1_000));
    this.publish("die", { exitCode: String(state.exitCode), execDuration: String(seconds) });
  }

  removed(): void {
    const view = this.#view();
    this.#isRemoved = true;
    this.#deps.directory.delete(view);
    this.#deps.execs.forget(view.id);
    this.#deps.shutdownStops.delete(view.id);
    this.dismiss();
    this.#ends.notify(view.state);
    this.#removal.notify(view.state);
  }

  /** Tells the callers that are waiting for removal that it failed. */
  notRemoved(): void {
    this.#removal.notify(this.#view().state);
  }

  healthChanged(): void {
    this.publish(`health_status: ${this.#view().state.health?.status ?? "none"}`);
  }

  publish(action: string, more: Readonly<Record<string, string>> = {}): void {
    this.#deps.events.publish(containerEvent(this.#view(), action, more));
  }

  publishNetwork(action: string, { name, networkId }: { readonly name: string; readonly networkId: string }): void {
    const attributes = { container: this.#view().id, name, type: this.#deps.network.driverOf(networkId) ?? "" };
    this.#deps.events.publish({ type: "network", action, id: networkId, attributes });
  }

  wait(condition: WaitCondition, signal: AbortSignal): Promise<WaitResult> {
    const { error, exitCode, status } = this.#view().state;
    const isStill = this.#running === undefined && status !== "restarting";
    if (this.#isRemoved || (condition === "not-running" && isStill)) return Promise.resolve({ exitCode, error });
    return (condition === "removed" ? this.#removal : this.#ends).wait(signal);
  }

  /** Resolves when the current run has exited. */
  async stop(options: StopOptions): Promise<void> {
    const container = this.#running;
    if (container === undefined) return;
    const graceMs = options.graceMs ?? this.#view().config.container.stopGraceMs ?? DEFAULTS.stopGraceMs;
    await this.thaw();
    await this.#send(container, options.signalNumber ?? this.stopSignal);
    try {
      await this.#untilEnded(container, graceMs);
    } catch (error) {
      if (!isSwarmError(error, "DeadlineExceeded")) throw error;
      if (this.#running === container) await this.kill(SIGKILL);
    }
    this.publish("stop");
  }

  async kill(number: number): Promise<void> {
    const container = this.need();
    if (number === SIGKILL || number === this.stopSignal) await this.#freezer?.thaw({ forKill: number === SIGKILL });
    await this.#send(container, number);
    if (number === SIGKILL) await this.#untilEnded(container, CLEANUP_TIMEOUT_MS);
  }

  async pause(): Promise<void> {
    this.need();
    await this.#freezer?.pause("user");
    this.publish("pause");
  }

  async pauseBriefly(): Promise<() => Promise<void>> {
    this.need();
    const freezer = this.#freezer;
    await freezer?.pause("daemon");
    this.publish("pause");
    return async () => {
      if ((await freezer?.endOwnPause()) === true && this.#freezer === freezer) this.publish("unpause");
    };
  }

  async lendFreezer(): Promise<LentFreezer | undefined> {
    return this.#running === undefined ? undefined : this.#freezer?.lend();
  }

  async unpause(): Promise<void> {
    if (this.#running !== undefined) checkUnfenced(this.#running);
    if (!this.#isPaused) throw preconditionError(`Container ${this.#view().id} is not paused`);
    await this.thaw();
    this.publish("unpause");
  }

  /** A paused container does not handle signals. */
  async thaw(): Promise<void> {
    await this.#freezer?.thaw({ forKill: false });
  }

  async attach(wanted: { readonly stdin: boolean }): Promise<Attachment> {
    const { config, id, owner } = this.#view();
    if (this.#isRemoved) throw noSuchContainer(id);
    // A task container never runs again.
    if (owner === "task") this.need();
    if (this.#freezer?.isPausedByUser === true)
      throw preconditionError(`container ${id} is paused, unpause the container before attach`);
    const stdin = wanted.stdin && config.options.openStdin;
    const endsInput = stdin && config.options.stdinOnce && !config.container.tty;
    const attached: Attached = new Attached({ stdin, endsInput, onClose: () => void this.#early.delete(attached) });
    this.#early.add(attached);
    this.publish("attach");
    if (this.#running !== undefined) await this.connect(this.#running);
    return attached;
  }

  resize(size: TerminalSize): void {
    this.need().resize(size);
    this.publish("resize", { height: String(size.rows), width: String(size.columns) });
  }

  logs(options: LogsOptions, signal: AbortSignal): AsyncIterable<LogLineRecord> {
    const path = this.#view().logPath;
    if (path === "") throw preconditionError("configured logging driver does not support reading");
    const run = this.#running;
    const follow = options.follow && run !== undefined;
    return readLogs({ ...options, path, follow, clock: this.#deps.clock, ended: () => this.#running !== run }, signal);
  }

  createExec(config: ExecConfig): EngineExec {
    const container = (): Container => {
      if (this.#freezer?.isPausedByUser === true)
        throw preconditionError(`Container ${this.#view().id} is paused, unpause the container before exec`);
      return this.need();
    };
    const containerId = container().id;
    if (config.args.length === 0) throw invalid("No exec command specified");
    const id = longId(this.#deps.random);
    const requireRunning = (): void => void this.need();
    const exec = new Exec({ id, containerId, config, container, requireRunning, publish: this.publish.bind(this) });
    this.#deps.execs.add(exec);
    this.publish(`exec_create: ${config.args.join(" ")}`, { execID: id });
    return exec;
  }

  /** Returns the running container, or throws FailedPrecondition. */
  need(): Container {
    if (this.#running !== undefined) return this.#running;
    const { id, state } = this.#view();
    if (state.status === "restarting")
      throw preconditionError(`Container ${id} is restarting, wait until the container is running`);
    throw preconditionError(`container ${id} is not running`);
  }

  get #isPaused(): boolean {
    return this.#freezer?.isPaused === true;
  }

  #send(container: Container, number: number): Promise<void> {
    this.publish("kill", { signal: String(number) });
    return container.kill(number, this.#deps.signal);
  }

  async #untilEnded(container: Container, ms: number): Promise<void> {
    const { clock, signal: parent } = this.#deps;
    if (this.#running !== container) return;
    const what = `waiting for container ${container.id} to exit`;
    if (ms < 0 || ms > TIMER_MS_MAX) await this.#ends.wait(parent);
    else await withDeadline({ clock, ms, what, parent }, (soon) => this.#ends.wait(soon));
  }

  #publishUses(actions: { readonly network: string; readonly volume: string }): void {
    const { config, id, networks } = this.#view();
    for (const network of networks) this.publishNetwork(actions.network, network);
    for (const { readOnly, source, target, type } of config.container.mounts) {
      if (type !== Mount_Type.VOLUME) continue;
      const driver = this.#deps.volumes.driverOf(source) ?? "local";
      const attributes = { container: id, driver, destination: target, "read/write": String(!readOnly) };
      this.#deps.events.publish({ type: "volume", action: actions.volume, id: source, attributes });
    }
  }
}
