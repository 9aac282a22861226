// The lifecycle of a standalone container: start, stop and removal on request, and restart or auto-removal after an
// exit. A stop waits for the exit without holding the container's lock, so that a kill can overtake it.

import { preconditionError } from "../../../proto/base/errors.ts";
import type { ContainerUnit } from "../../container/unit.ts";
import { SIGKILL, SIGTERM } from "../live/live.ts";
import type { StopOptions, TerminalSize } from "../types.ts";
import { destroy } from "./destroy.ts";
import type { StandaloneContainer } from "./container.ts";
import { hasRestartPolicy } from "./records.ts";
import { shouldRestart, nextDelayMs } from "./restart-policy.ts";
import { adoptRun, beginRun, closeRun, followRun } from "./run.ts";

const SIGINT = 2;

export class Lifecycle {
  readonly kept: StandaloneContainer;
  /** The delay before the latest restart. */
  #delayMs = 0;
  /** Invariant: set while a restart is scheduled and has not begun. */
  #cancelRestart: (() => void) | undefined;
  /** Manual restarts in progress. The exits that they cause must not trigger auto-removal. */
  #restarts = 0;
  #isRemoving = false;

  constructor(container: StandaloneContainer) {
    this.kept = container;
  }

  /** Adopts a run started by an earlier daemon. */
  async adopt(): Promise<void> {
    const unit = await adoptRun(this.kept);
    if (unit !== undefined) this.#follow(unit);
  }

  /** Applies auto-removal and the restart policy at daemon start, once all containers are restored. */
  async resume(): Promise<void> {
    const { live, phase, state, stored } = this.kept;
    if (stored.isOfBuild) return this.remove({ force: true, volumes: true });
    if (live.running !== undefined || phase !== undefined) return;
    if (stored.config.autoRemove && state.startedAtMs > 0) return this.remove({ force: false, volumes: true });
    if (shouldRestart(stored.config.restart, state, "daemon-start")) this.#planRestart(0);
  }

  start(size: TerminalSize | undefined): Promise<boolean> {
    const { kept } = this;
    return kept.inTurn(async () => {
      if (kept.live.status === "paused")
        throw preconditionError("cannot start a paused container, try unpause instead");
      if (this.#isRemoving || kept.phase === "dead")
        throw preconditionError("container is marked for removal and cannot be started");
      if (this.#isActive()) return false;
      if (kept.deps.shutdown.aborted)
        throw preconditionError("this node is shutting down; restart tsswarmd to run containers again");
      this.#delayMs = 0;
      kept.note({ restarts: 0 });
      try {
        await this.#run(size);
      } catch (error) {
        if (kept.stored.config.autoRemove && !kept.deps.signal.aborted) await destroy(kept, { volumes: true });
        throw error;
      }
      return true;
    });
  }

  async stop(options: StopOptions): Promise<boolean> {
    const wasActive = await this.#markStopped();
    await this.kept.live.stop(options);
    return wasActive;
  }

  /** Unlike `stop`, this leaves the restart policy in effect for the next daemon start. */
  async stopForShutdown(): Promise<void> {
    const { kept } = this;
    // The lock also waits for a start that is in progress.
    await kept.inTurn(() => Promise.try(() => this.callOffRestart()));
    await kept.live.stop({});
    // The exit is being stored under the lock.
    await kept.inTurn(() => Promise.resolve());
  }

  async restart(options: StopOptions): Promise<void> {
    this.#restarts++;
    try {
      await this.stop(options);
      await this.start(undefined);
    } finally {
      this.#restarts--;
    }
    this.kept.live.publish("restart");
  }

  /**
   * KILL and the container's stop signal count as a stop, or TERM and INT if it has none. After any other signal, such
   * as HUP, the restart policy still applies.
   */
  async kill(number: number): Promise<void> {
    const { live, stored } = this.kept;
    const stopSignals = stored.config.container.stopSignal === "" ? [SIGTERM, SIGINT] : [live.stopSignal];
    const wasStopped = [SIGKILL, ...stopSignals].includes(number) && (await this.#markStopped());
    if (!wasStopped || live.running !== undefined) await live.kill(number);
  }

  async remove({ force, volumes }: { readonly force: boolean; readonly volumes: boolean }): Promise<void> {
    const { kept } = this;
    await kept.inTurn(async () => {
      // Its shim did not respond at daemon start.
      if (kept.phase === "dead" && kept.state.isRunning && !this.#isActive()) await this.adopt();
      this.#beginRemoval(force);
    });
    try {
      if (this.#isActive()) await this.#markStopped();
      if (kept.live.running !== undefined) await kept.live.kill(SIGKILL);
      await kept.inTurn(() => destroy(kept, { volumes: volumes || kept.stored.config.autoRemove }));
    } finally {
      this.#isRemoving = false;
    }
  }

  /** Requires the container's lock. */
  callOffRestart(): void {
    if (this.kept.phase !== "restarting") return;
    this.#cancelRestart?.();
    this.#cancelRestart = undefined;
    this.kept.phase = undefined;
    this.kept.live.dismiss();
    this.kept.live.ended();
  }

  #isActive(): boolean {
    return this.kept.live.running !== undefined || this.kept.phase === "restarting";
  }

  #beginRemoval(force: boolean): void {
    const { name, state } = this.kept.view();
    if (this.#isRemoving) throw preconditionError(`removal of container ${name} is already in progress`);
    if (this.#isActive() && !force) {
      const fix =
        state.status === "paused"
          ? " and must be unpaused first"
          : ": stop the container before removing or force remove";
      throw preconditionError(`cannot remove container "${name}": container is ${state.status}${fix}`);
    }
    this.#isRemoving = true;
  }

  /** Marks the container as stopped, so that its exit triggers no restart. Returns false if it is already stopped. */
  #markStopped(): Promise<boolean> {
    const { kept } = this;
    return kept.inTurn(async () => {
      if (!this.#isActive()) return false;
      kept.note({ wasStopped: true });
      if (hasRestartPolicy(kept.stored)) await kept.save();
      this.callOffRestart();
      return true;
    });
  }

  async #run(size: TerminalSize | undefined): Promise<void> {
    await this.kept.untilReleased();
    this.kept.note({ wasStopped: false });
    const unit = await beginRun(this.kept, size);
    this.kept.phase = undefined;
    this.#follow(unit);
  }

  #follow(unit: ContainerUnit): void {
    const { kept } = this;
    followRun(kept, unit)
      .then((end) => kept.inTurn(() => this.#ended(end)))
      .catch(kept.logged("handle a container's exit"));
  }

  async #ended(end: Partial<StandaloneContainer["state"]>): Promise<void> {
    const { kept } = this;
    kept.note(end);
    const { state, stored } = kept;
    if (shouldRestart(stored.config.restart, state, "end")) this.#planRestart(state.finishedAtMs - state.startedAtMs);
    kept.live.ended();
    if (stored.config.autoRemove && this.#restarts === 0 && !this.#isRemoving) await destroy(kept, { volumes: true });
    else await closeRun(kept);
  }

  #planRestart(ranMs: number): void {
    const { kept } = this;
    if (kept.deps.shutdown.aborted) return;
    this.#delayMs = nextDelayMs({ lastMs: this.#delayMs, ranMs });
    kept.phase = "restarting";
    const unlessCalledOff = async (): Promise<void> => {
      if (this.#cancelRestart === cancel) await this.#runAgain();
    };
    const cancel = kept.deps.clock.after(this.#delayMs, () => {
      kept.deps.ready.then(() => kept.inTurn(unlessCalledOff)).catch(kept.logged("restart a container"));
    });
    this.#cancelRestart = cancel;
  }

  /** A failed restart is retried, because after a reboot a required network or container may not be available yet. */
  async #runAgain(): Promise<void> {
    const { kept } = this;
    this.#cancelRestart = undefined;
    kept.note({ restarts: kept.state.restarts + 1 });
    try {
      await this.#run(undefined);
    } catch (error) {
      if (shouldRestart(kept.stored.config.restart, kept.state, "end")) this.#planRestart(0);
      else this.callOffRestart();
      throw error;
    }
  }
}
