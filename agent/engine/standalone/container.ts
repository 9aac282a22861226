// The in-memory and stored state of one standalone container, and the lock that serializes changes to it. Decisions are
// made in lifecycle.ts.

import { join } from "node:path";
import { Notifier } from "../../../proto/base/notifier.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import type { StoredState } from "../../../proto/gen/containers.ts";
import type { HealthMonitor } from "../../container/health/monitor.ts";
import type { ImageConfig } from "../../container/spec/process.ts";
import { logFailure, noSuchContainer } from "../errors.ts";
import { holdFiles } from "../live/hold.ts";
import { LiveContainer } from "../live/live.ts";
import type { EngineDeps } from "../deps.ts";
import type { ContainerState, ContainerView, HeldContainer } from "../types.ts";
import { healthView, viewOf } from "../view.ts";
import { type Records, type Stored, writeState, writeStored } from "./records.ts";

/** The container's phase between runs. */
type Phase = "restarting" | "removing" | "dead" | undefined;

export class StandaloneContainer {
  readonly id: string;
  readonly dir: string;
  readonly deps: EngineDeps;
  readonly imageConfig: ImageConfig;
  readonly live: LiveContainer;
  /** The monitor of the latest run under this daemon. */
  health: HealthMonitor | undefined;
  readonly #turn = new Semaphore(1);
  readonly #saving = new Semaphore(1);
  readonly #holders = new Set<object>();
  readonly #released = new Notifier();
  #stored: Stored;
  #state: StoredState;
  #phase: Phase;
  /** The cached view, used while the container is stopped and unchanged. */
  #still: ContainerView | undefined;

  constructor(deps: EngineDeps, { state, stored }: Records, imageConfig: ImageConfig) {
    this.id = stored.id;
    this.dir = join(deps.dir, stored.id);
    this.deps = deps;
    this.imageConfig = imageConfig;
    this.live = new LiveContainer(deps, () => this.view());
    this.#stored = stored;
    this.#state = state;
  }

  get stored(): Stored {
    return this.#stored;
  }

  get state(): StoredState {
    return this.#state;
  }

  get phase(): Phase {
    return this.#phase;
  }

  set phase(phase: Phase) {
    this.#phase = phase;
    this.#still = undefined;
  }

  /** Runs `change` under the container's lock. Rejects with NotFound if the container was removed in the meantime. */
  inTurn<T>(change: () => Promise<T>): Promise<T> {
    return this.#turn.run(
      () => (this.live.isRemoved ? Promise.reject(noSuchContainer(this.id)) : change()),
      this.deps.signal,
    );
  }

  /** Takes effect only after it is written to disk. */
  async store(stored: Stored): Promise<void> {
    await writeStored(this.dir, stored);
    this.#stored = stored;
    this.#still = undefined;
  }

  /** Takes effect immediately in memory. `save` writes it. */
  note(change: Partial<StoredState>): void {
    this.#state = { ...this.#state, ...change };
    this.#still = undefined;
  }

  /**
   * Returns false if the write failed. It never rejects, because stopping and removing containers must work on a full
   * disk.
   */
  async save(change: Partial<StoredState> = {}): Promise<boolean> {
    this.note(change);
    try {
      await this.saveAhead({});
      return true;
    } catch (error) {
      this.logged("save a container's state")(error);
      return false;
    }
  }

  /** Writes a change to disk without applying it in memory. */
  saveAhead(change: Partial<StoredState>): Promise<void> {
    const write = (): Promise<void> =>
      writeState(this.dir, { stored: this.#stored, state: { ...this.#state, ...change } });
    return this.#saving.run(write, this.deps.signal);
  }

  logged(what: string): (error: unknown) => undefined {
    return (error) => (this.live.isRemoved ? undefined : logFailure(this.deps, { id: this.id, what })(error));
  }

  hold(signal: AbortSignal): Promise<HeldContainer> {
    return this.inTurn(async () => {
      const held = await holdFiles(this.deps, this.view(), signal);
      this.#holders.add(held);
      const release = (): Promise<void> =>
        held.release().finally(() => {
          this.#holders.delete(held);
          this.#released.raise();
        });
      return { ...held, running: this.live.running, release };
    });
  }

  /** Requires the container's lock, so that no new hold starts while waiting. */
  async untilReleased(): Promise<void> {
    while (this.#holders.size > 0) await this.#released.wait(this.deps.signal);
  }

  view(): ContainerView {
    if (this.live.running !== undefined) return this.#viewNow();
    this.#still ??= this.#viewNow();
    return this.#still;
  }

  #viewNow(): ContainerView {
    const { isOfBuild, networkNames, ...facts } = this.#stored;
    const { dir, imageConfig } = this;
    const owner = isOfBuild ? "build" : "person";
    return viewOf(this.deps, { ...facts, dir, imageConfig, owner, state: this.#stateNow() }, networkNames);
  }

  #stateNow(): ContainerState {
    const { error, exitCode, finishedAtMs, health, oomKilled, restarts, startedAtMs } = this.#state;
    return {
      error,
      exitCode,
      finishedAtMs,
      oomKilled,
      restarts,
      startedAtMs,
      status: this.live.status ?? this.#phase ?? (startedAtMs === 0 ? "created" : "exited"),
      pid: this.live.running?.pid ?? 0,
      health: healthView({ health, failures: this.health?.failures ?? 0 }, this.health?.results ?? []),
    };
  }
}
