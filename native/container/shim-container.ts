// A handle to a created container's shim and cgroup.

import { rmSync } from "node:fs";

import { abortable, withDeadline } from "../../proto/base/abort.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { SwarmError, isSwarmError, notFound, preconditionError, unavailable } from "../../proto/base/errors.ts";
import { execCgroupDir } from "../cgroup/exec.ts";
import { isFenced } from "../cgroup/fence.ts";
import type { Cgroup } from "../cgroup/types.ts";
import type { ThawControl } from "../cgroup/types.ts";
import type { CgroupUsage, ControlReader } from "../cgroup/usage.ts";
import { readExitFile } from "./exit-file.ts";
import { FRAME } from "./frames.ts";
import { compileExecPlan } from "./plan.ts";
import type { SpecResources } from "./runtime-spec.ts";
import { openSession } from "./session.ts";
import { ShimClient } from "./shim-client.ts";
import type { AttachOptions, Container, ExecOptions, ExecSession, ExitRecord, Session } from "../types.ts";

export interface ShimContainerOptions {
  readonly id: string;
  readonly pid: number;
  readonly clock: Clock;
  /** Undefined if the cgroup had already been removed when the container was adopted. */
  readonly cgroup: Cgroup | undefined;
  readonly client: ShimClient;
  readonly exitPath: string;
  readonly socketPath: string;
}

/** The limit on reconnects when the connection drops before the container has exited. */
const RECONNECTS_MAX = 5;
const REPLY_TIMEOUT_MS = 10_000;
const SHUTDOWN_MS = 15_000;
/** Snapshots pause some containers every minute, so an exec waits this long for a pause to end. */
const BRIEF_PAUSE_MS = 2_000;
const PAUSE_POLL_MS = 20;

export function checkUnfenced(container: Pick<Container, "id" | "isFenced">): void {
  if (!container.isFenced()) return;
  throw preconditionError(
    `container ${container.id} is frozen, because the lease of its volume has expired: reconnect this node to the managers, or see "tsswarm volume unfence --help"`,
  );
}

export class ShimContainer implements Container {
  readonly id: string;
  readonly pid: number;
  readonly #options: ShimContainerOptions;
  readonly #ended: Promise<ExitRecord>;
  /** Called when the container exits, so that sessions drain their output and the shim can exit. */
  readonly #atEnd = new Set<() => void>();
  #client: ShimClient;
  #released = false;
  #pauseCount = 0;

  constructor(options: ShimContainerOptions) {
    this.id = options.id;
    this.pid = options.pid;
    this.#options = options;
    this.#client = options.client;
    this.#ended = this.#watch().finally(() => {
      for (const call of this.#atEnd) call();
    });
    // Callers of wait() get the rejection. It must not be reported as unhandled if there are none.
    this.#ended.catch(() => undefined);
  }

  async start(signal: AbortSignal): Promise<void> {
    await this.#client.start(signal);
  }

  async kill(signalNumber: number, signal: AbortSignal): Promise<void> {
    try {
      await this.#client.kill(signalNumber, signal);
    } catch (error) {
      // Unavailable means that the shim exited with the container.
      if (!isSwarmError(error, "Unavailable")) throw error;
    }
  }

  async pause(signal: AbortSignal): Promise<void> {
    this.#pauseCount += 1;
    await this.#cgroup().freeze(signal);
  }

  unpause(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    this.#cgroup().thaw();
    return Promise.resolve();
  }

  isPaused(): boolean {
    return this.#options.cgroup?.isFrozen() ?? false;
  }

  isFenced(): boolean {
    return this.#options.cgroup !== undefined && isFenced(this.#options.cgroup);
  }

  pauseCount(): number {
    return this.#pauseCount;
  }

  thawControl(): ThawControl {
    return this.#cgroup().thawControl();
  }

  wait(signal: AbortSignal): Promise<ExitRecord> {
    return abortable(this.#ended, signal);
  }

  async exec(options: ExecOptions, signal: AbortSignal): Promise<ExecSession> {
    const { clock, socketPath } = this.#options;
    checkUnfenced(this);
    const untilMs = clock.monotonicMs() + BRIEF_PAUSE_MS;
    while (this.isPaused()) {
      if (clock.monotonicMs() >= untilMs)
        throw preconditionError(`container ${this.id} is paused; unpause it before running commands in it`);
      await clock.sleep(PAUSE_POLL_MS, signal);
    }
    const open = { type: FRAME.EXEC, payload: compileExecPlan(options, execCgroupDir(this.#options.cgroup, this.pid)) };
    return withDeadline(
      { clock, ms: REPLY_TIMEOUT_MS, what: "starting a command in the container", parent: signal },
      (bounded) =>
        openSession({ path: socketPath, open, stdin: options.stdin || options.tty, atEnd: this.#atEnd }, bounded),
    );
  }

  attach({ stallTimeoutMs = 0, stdin }: AttachOptions, signal: AbortSignal): Promise<Session> {
    const open = { type: FRAME.ATTACH, payload: Buffer.alloc(4) };
    open.payload.writeUInt32LE(stallTimeoutMs);
    return openSession({ path: this.#options.socketPath, open, stdin, atEnd: this.#atEnd }, signal);
  }

  resize(size: { readonly columns: number; readonly rows: number }): void {
    this.#client.resize(size);
  }

  update(resources: SpecResources): void {
    this.#cgroup().update(resources);
  }

  usage(read?: ControlReader): CgroupUsage {
    return this.#cgroup().usage(read);
  }

  processes(): readonly number[] {
    return this.#cgroup().procs();
  }

  async remove(signal: AbortSignal): Promise<void> {
    const { cgroup, clock, socketPath } = this.#options;
    this.#released = true;
    cgroup?.kill();
    await withDeadline(
      { clock, ms: SHUTDOWN_MS, what: `stopping the shim of container ${this.id}`, parent: signal },
      (bounded) => this.#endShim(bounded),
    );
    await cgroup?.remove(signal);
    rmSync(socketPath, { force: true });
  }

  close(): void {
    this.#released = true;
    this.#client.close();
  }

  async #endShim(signal: AbortSignal): Promise<void> {
    let client = this.#client;
    if (client.closed) {
      try {
        client = await ShimClient.connect(this.#options.socketPath, signal);
      } catch (error) {
        if (isSwarmError(error, "Unavailable")) return;
        throw error;
      }
    }
    await client.shutdown(signal);
  }

  /** Waits for the container to exit, reconnecting to the shim if needed. */
  async #watch(): Promise<ExitRecord> {
    for (let tries = 0; tries <= RECONNECTS_MAX; tries++) {
      await this.#client.over;
      const exit = readExitFile(this.#options.exitPath);
      if (exit !== undefined) return exit;
      if (this.#released) throw new SwarmError("Cancelled", `the handle to container ${this.id} was closed`);
      try {
        this.#client = await ShimClient.connect(this.#options.socketPath, new AbortController().signal);
      } catch (error) {
        const late = readExitFile(this.#options.exitPath);
        if (late !== undefined) return late;
        if (isSwarmError(error, "Unavailable")) break;
        throw error;
      }
    }
    throw unavailable(`container ${this.id} was lost: its shim exited without writing an exit record`);
  }

  #cgroup(): Cgroup {
    const { cgroup } = this.#options;
    if (cgroup === undefined) throw notFound(`container ${this.id} no longer has a cgroup`);
    return cgroup;
  }
}
