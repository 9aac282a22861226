// Exposes a task's container through the engine. The task's controller creates, starts and removes it. Users can
// inspect it, exec into it and stop it, which ends the task like any other exit.

import { preconditionError } from "../../proto/base/errors.ts";
import type { ComposeIdentity } from "../../proto/model/task/compose-identity.ts";
import type { ImageConfig } from "../container/spec/process.ts";
import type { ContainerUnit } from "../container/unit.ts";
import { namedMounts } from "../container/volumes.ts";
import { withImage } from "./config.ts";
import { handleOf } from "./live/handle.ts";
import { holdFiles } from "./live/hold.ts";
import { LOST_EXIT_CODE, LiveContainer, SIGKILL } from "./live/live.ts";
import type { EngineDeps } from "./deps.ts";
import type {
  ContainerState,
  ContainerView,
  EngineContainer,
  HealthView,
  StopOptions,
  NormalizedConfig,
} from "./types.ts";
import { viewOf } from "./view.ts";

export interface TaskContainerSource {
  readonly unit: ContainerUnit;
  /** Swarm's name, which is unique and always finds the container. */
  readonly name: string;
  readonly compose: ComposeIdentity | undefined;
  readonly serviceName: string;
  readonly createdAtMs: number;
  /** Used if the container is already running. */
  readonly startedAtMs: number;
  /** Set if the task's exit was reported before this daemon started, otherwise 0. */
  readonly endedAtMs: number;
  /** Without the image's settings. Called only after the container is created. */
  readonly config: () => NormalizedConfig;
  readonly health: () => HealthView | undefined;
  /** Drains traffic from the container. */
  readonly quiesce: (signal: AbortSignal) => Promise<void>;
}

export class TaskContainer {
  readonly live: LiveContainer;
  readonly #deps: EngineDeps;
  readonly #source: TaskContainerSource;
  #isRegistered = false;
  /** Set while it is registered under Compose's name. */
  #claim: Disposable | undefined;
  #imageId = "";
  #imageConfig: ImageConfig = {};
  #config: NormalizedConfig | undefined;
  #startedAtMs: number;
  /** When the exit was noticed. Used if the real exit time is unknown. */
  #endedAtMs: number;

  constructor(deps: EngineDeps, source: TaskContainerSource) {
    this.#deps = deps;
    this.#source = source;
    this.#startedAtMs = source.startedAtMs;
    this.#endedAtMs = source.endedAtMs || deps.clock.now();
    this.live = new LiveContainer(deps, () => this.#view());
    const { existing, record } = source.unit;
    if (record?.made !== true) return;
    if (existing.kind === "running") this.live.adopted(existing.container);
    this.#register();
  }

  /** Call this after each state change of the unit. */
  changed(): void {
    const { existing } = this.#source.unit;
    if (existing.kind === "created" && !this.#isRegistered) {
      this.#register();
      this.live.publish("create");
    } else if (existing.kind === "running") {
      this.#startedAtMs = this.#deps.clock.now();
      this.live.started(existing.container);
    } else if (this.#isRegistered) {
      if (this.live.running !== undefined) this.#endedAtMs = this.#deps.clock.now();
      this.live.ended();
      if (existing.kind === "none") this.#destroy();
    }
  }

  /** Called when the controller closes. */
  close(): void {
    if (this.#isRegistered) this.live.removed();
    this.#deps.directory.releaseName({ id: this.#source.unit.id, name: this.#source.name });
    this.#claim?.[Symbol.dispose]();
    this.#claim = undefined;
    this.#isRegistered = false;
  }

  #destroy(): void {
    if (this.#isRegistered) this.live.publish("destroy");
    this.close();
  }

  /** Call it when the source's configuration has changed. */
  reconfigured(): void {
    this.#config = undefined;
  }

  #register(): void {
    const { directory, image } = this.#deps;
    const { compose, createdAtMs, name, serviceName, unit } = this.#source;
    this.#isRegistered = true;
    this.#imageId = unit.record?.imageId ?? "";
    if (directory.isFree(name)) directory.claimName({ id: unit.id, name });
    const isRunning = (): boolean => this.live.running !== undefined;
    if (compose !== undefined && directory.isFree(compose.name))
      this.#claim = directory.sharedNames.claim(compose.name, { id: unit.id, serviceName, createdAtMs, isRunning });
    directory.add(this.#handle(), createdAtMs);
    image(this.#imageId).then(
      ({ config }) => {
        this.#imageConfig = config.config ?? {};
        this.#config = undefined;
      },
      // The image of an exited task may be gone.
      () => undefined,
    );
  }

  #handle(): EngineContainer {
    const { live } = this;
    const { name, unit } = this.#source;
    const reject = (why: string): Promise<never> =>
      Promise.reject(preconditionError(`container ${name} belongs to a service task: ${why}`));
    const unchangeable = (): Promise<never> => reject('change the service with "service update"');
    const once = (): Promise<never> => reject("it cannot be started again; the service replaces it with a new task");
    return handleOf(live, {
      id: unit.id,
      view: () => this.#listedView(),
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
        if ("container" in unit.existing) await reject("stop the container before removing or force remove");
        // The log belongs to the task, and is removed with it.
        this.#destroy();
      },
      hold: async (signal) => {
        if (live.running === undefined) await reject("its files are only available while it is running");
        return { ...(await holdFiles(this.#deps, this.#view(), signal)), running: live.running };
      },
    });
  }

  async #stop(options: StopOptions): Promise<boolean> {
    if (this.live.running === undefined) return false;
    await this.#source.quiesce(this.#deps.signal);
    await this.live.stop(options);
    return true;
  }

  /** Compose removes a container that it replaces, so an exited task leaves its name and labels to its successor. */
  #listedView(): ContainerView {
    const whole = this.#view();
    const { compose, name } = this.#source;
    if (compose === undefined) return whole;
    const view = {
      ...whole,
      networks: whole.networks.filter(({ networkId }) => !compose.hiddenNetworks.includes(networkId)),
    };
    if (view.state.status !== "exited") return view;
    if (this.#deps.directory.sharedNames.holderIn(compose.name, this.#source) === view.id) return view;
    const { container } = view.config;
    const labels = Object.fromEntries(Object.entries(container.labels).filter(([key]) => !(key in compose.labels)));
    return { ...view, name, config: { ...view.config, container: { ...container, labels } } };
  }

  #view(): ContainerView {
    const { compose, createdAtMs, unit } = this.#source;
    const { name } = (this.#claim && compose) ?? this.#source;
    this.#config ??= this.#merged();
    const image = { imageId: this.#imageId, imageConfig: this.#imageConfig };
    const info = { id: unit.id, dir: unit.dir, name, createdAtMs, config: this.#config, state: this.#state() };
    return viewOf(this.#deps, { ...info, ...image, idMap: unit.record?.idMap, owner: "task" }, {});
  }

  #merged(): NormalizedConfig {
    const { id } = this.#source.unit;
    const config = this.#source.config();
    const spec = withImage(config.container, this.#imageConfig);
    const mounts = namedMounts(id, spec.mounts, this.#imageConfig);
    return { ...config, container: { ...spec, mounts, hostname: spec.hostname || id.slice(0, 12) } };
  }

  #state(): ContainerState {
    const { existing } = this.#source.unit;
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
      health: this.#source.health(),
    };
  }
}
