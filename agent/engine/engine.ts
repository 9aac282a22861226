// The container engine of this node. It manages standalone containers from creation to removal, and exposes task
// containers, which their controllers manage (task-container.ts). Operations on a running container of either kind are in live/.

import type { IdMap } from "../../native/index.ts";
import { Semaphore } from "../../proto/base/semaphore.ts";
import type { ContainerImage } from "../container/deps.ts";
import { CONCURRENT_CREATES_MAX } from "../container/unit.ts";
import { idMapFor } from "../container/userns/node.ts";
import { ContainerIndex } from "./container-index.ts";
import type { EventBus } from "./events.ts";
import { type TaskContainerSource, TaskContainer } from "./task-container.ts";
import { createStandalone } from "./standalone/create.ts";
import { reloadContainers } from "./standalone/reload.ts";
import { Execs } from "./live/execs.ts";
import type { EngineOptions, EngineDeps } from "./deps.ts";
import type { CreateRequest, Engine, EngineContainer, EngineExec } from "./types.ts";

export class ContainerEngine implements Engine {
  readonly events: EventBus;
  readonly #deps: EngineDeps;
  readonly #lent = new Map<string, ContainerImage>();
  readonly #ready = Promise.withResolvers<undefined>();
  readonly #shutdown = new AbortController();

  constructor(options: EngineOptions) {
    this.events = options.events;
    this.#deps = {
      ...options,
      image: async (ref) => this.#lent.get(ref) ?? options.image(ref),
      directory: new ContainerIndex(),
      execs: new Execs(),
      ready: this.#ready.promise,
      shutdown: this.#shutdown.signal,
      shutdownStops: new Map(),
      making: new Semaphore(CONCURRENT_CREATES_MAX),
      clearing: new Semaphore(2),
    };
  }

  /**
   * Restores the containers of an earlier daemon. Call it once, before any other method and after opening images and
   * volumes.
   */
  open(): Promise<void> {
    return reloadContainers(this.#deps);
  }

  /**
   * Call this once the daemon's sockets exist. Before that, a container that bind-mounts one would get an empty
   * directory.
   */
  beginRestarts(): void {
    this.#ready.resolve(undefined);
  }

  /**
   * Stops all standalone containers for the shutdown of the host. Their restart policies apply at the next daemon start.
   * Failures are logged.
   */
  async shutDown(): Promise<void> {
    this.#shutdown.abort();
    await Promise.all(this.#deps.shutdownStops.values().map((stop) => stop()));
  }

  create(request: CreateRequest, signal: AbortSignal): Promise<EngineContainer> {
    return createStandalone(this.#deps, request, signal);
  }

  /**
   * Lets a build create containers from an image that is not in the store, by its ID. The image's environment is not
   * written to their records.
   */
  lend(image: ContainerImage): Disposable {
    this.#lent.set(image.id, image);
    return { [Symbol.dispose]: () => void this.#lent.delete(image.id) };
  }

  /** The range of a container with this --userns. Undefined for the host's namespace. Throws as `create` does. */
  idMapFor(usernsMode: string): IdMap | undefined {
    return idMapFor(usernsMode, this.#deps.userns);
  }

  find(ref: string): EngineContainer {
    return this.#deps.directory.find(ref);
  }

  list(): readonly EngineContainer[] {
    return this.#deps.directory.list();
  }

  findExec(id: string): EngineExec {
    return this.#deps.execs.find(id);
  }

  /** Exposes a container that a task controller manages, for as long as it exists. */
  show(source: TaskContainerSource): TaskContainer {
    return new TaskContainer(this.#deps, source);
  }

  /** The number of standalone containers, running or not, that use each image ID. */
  imagesInUse(): ReadonlyMap<string, number> {
    return this.#deps.directory.images;
  }
}
