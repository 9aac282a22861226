// A task's container among the others. The task's controller makes, starts and removes it; here it is seen, entered and stopped, and then
// the task ends as with any end of its container.

import type { ImageConfig } from "../container/spec-process.ts";
import type { ContainerUnit } from "../container/unit.ts";
import { namedMounts } from "../container/volumes.ts";
import { withImage } from "./config.ts";
import { conflict } from "./errors.ts";
import { handleOf } from "./live/handle.ts";
import { holdFiles } from "./live/hold.ts";
import { LOST_EXIT_CODE, Live, SIGKILL } from "./live/live.ts";
import type { EngineParts } from "./parts.ts";
import type { ContainerState, ContainerView, EngineContainer, HealthView, StopOptions, WholeConfig } from "./types.ts";
import { viewOf } from "./view.ts";

export interface Guest {
  readonly unit: ContainerUnit;
  readonly name: string;
  readonly createdAtMs: number;
  /** Of one that runs already. */
  readonly startedAtMs: number;
  /** Of a task whose end was reported before this daemon started; else 0. */
  readonly endedAtMs: number;
  /** Without its image's. Asked only once it was made. */
  readonly config: () => WholeConfig;
  readonly health: () => HealthView | undefined;
  /** Leads traffic elsewhere. */
  readonly quiesce: (signal: AbortSignal) => Promise<void>;
}

export class GuestContainer {
  readonly live: Live;
  readonly #parts: EngineParts;
  readonly #guest: Guest;
  #isShown = false;
  #imageId = "";
  #imageConfig: ImageConfig = {};
  #config: WholeConfig | undefined;
  #startedAtMs: number;
  /** When its end was noticed, which stands in for the time of an end that nobody saw. */
  #endedAtMs: number;

  constructor(parts: EngineParts, guest: Guest) {
    this.#parts = parts;
    this.#guest = guest;
    this.#startedAtMs = guest.startedAtMs;
    this.#endedAtMs = guest.endedAtMs || parts.clock.now();
    this.live = new Live(parts, () => this.#view());
    const { existing, record } = guest.unit;
    if (record?.made !== true) return;
    if (existing.kind === "running") this.live.adopted(existing.container);
    this.#show();
  }

  /** Its unit has taken a step. */
  changed(): void {
    const { existing } = this.#guest.unit;
    if (existing.kind === "created" && !this.#isShown) {
      this.#show();
      this.live.publish("create");
    } else if (existing.kind === "running") {
      this.#startedAtMs = this.#parts.clock.now();
      this.live.started(existing.container);
    } else if (this.#isShown) {
      if (this.live.running !== undefined) this.#endedAtMs = this.#parts.clock.now();
      this.live.ended();
      if (existing.kind === "none") this.#destroy();
    }
  }

  /** Its owner lets go of it. */
  close(): void {
    if (this.#isShown) this.live.removed();
    this.#isShown = false;
  }

  #destroy(): void {
    if (this.#isShown) this.live.publish("destroy");
    this.close();
  }

  #show(): void {
    const { directory, image } = this.#parts;
    const { createdAtMs, name, unit } = this.#guest;
    this.#isShown = true;
    this.#imageId = unit.record?.imageId ?? "";
    if (directory.isFree(name)) directory.claimName({ id: unit.id, name });
    directory.add(this.#handle(), createdAtMs);
    image(this.#imageId).then(
      ({ config }) => {
        this.#imageConfig = config.config ?? {};
        this.#config = undefined;
      },
      // That of a task that has ended may be gone.
      () => undefined,
    );
  }

  #handle(): EngineContainer {
    const { live } = this;
    const { name, unit } = this.#guest;
    const refusal = (why: string): Promise<never> =>
      Promise.reject(conflict(`container ${name} is a task of a service: ${why}`));
    const unchangeable = (): Promise<never> => refusal('change the service with "service update"');
    const once = (): Promise<never> => refusal("it runs once, and the service starts another in its place");
    return handleOf(live, {
      id: unit.id,
      view: () => this.#view(),
      start: () => (live.running === undefined ? once() : Promise.resolve(false)),
      stop: (options) => this.#stop(options),
      restart: async (options) => {
        if (!(await this.#stop(options))) await once();
      },
      kill: (number) => live.kill(number),
      rename: unchangeable,
      update: unchangeable,
      connect: unchangeable,
      disconnect: unchangeable,
      remove: async ({ force }) => {
        if (force && live.running !== undefined) await live.kill(SIGKILL);
        if ("container" in unit.existing) await refusal("stop the container before removing or force remove");
        // Its log is the task's, and goes with that.
        this.#destroy();
      },
      hold: async (signal) => {
        if (live.running === undefined) await refusal("it has files only while it runs");
        return { ...(await holdFiles(this.#parts, this.#view(), signal)), running: live.running };
      },
    });
  }

  async #stop(options: StopOptions): Promise<boolean> {
    if (this.live.running === undefined) return false;
    await this.#guest.quiesce(this.#parts.signal);
    await this.live.stop(options);
    return true;
  }

  #view(): ContainerView {
    const { createdAtMs, name, unit } = this.#guest;
    this.#config ??= this.#merged();
    const image = { imageId: this.#imageId, imageConfig: this.#imageConfig };
    const facts = { id: unit.id, dir: unit.dir, name, createdAtMs, config: this.#config, state: this.#state() };
    return viewOf(this.#parts, { ...facts, ...image, owner: "task" }, {});
  }

  #merged(): WholeConfig {
    const { id } = this.#guest.unit;
    const config = this.#guest.config();
    const spec = withImage(config.container, this.#imageConfig);
    const mounts = namedMounts(id, spec.mounts, this.#imageConfig);
    return { ...config, container: { ...spec, mounts, hostname: spec.hostname || id.slice(0, 12) } };
  }

  #state(): ContainerState {
    const { existing } = this.#guest.unit;
    const exit = existing.kind === "ended" ? existing.exit : undefined;
    return {
      status: this.live.status ?? (exit !== undefined || existing.kind === "lost" ? "exited" : "created"),
      pid: this.live.running?.pid ?? 0,
      exitCode: exit?.code ?? (existing.kind === "lost" ? LOST_EXIT_CODE : 0),
      oomKilled: exit?.oomKilled ?? false,
      error: exit?.failure ?? "",
      startedAtMs: exit?.startedAtMs ?? this.#startedAtMs,
      finishedAtMs: exit?.exitedAtMs ?? (existing.kind === "lost" ? this.#endedAtMs : 0),
      restarts: 0,
      health: this.#guest.health(),
    };
  }
}
