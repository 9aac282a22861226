// The containers of this machine. People's are kept here from their making to their removal (kept/); those of tasks are run by their
// owner and only shown here (guest.ts). What can be done with either while it runs is in live/.

import { Slots } from "../../proto/base/slots.ts";
import type { ContainerImage } from "../container/parts.ts";
import { MAKING_MAX } from "../container/unit.ts";
import { Directory } from "./directory.ts";
import type { EventBus } from "./events.ts";
import { type Guest, GuestContainer } from "./guest.ts";
import { createContainer } from "./kept/create.ts";
import { restoreContainers } from "./kept/restore.ts";
import { Execs } from "./live/execs.ts";
import type { EngineOptions, EngineParts } from "./parts.ts";
import type { CreateRequest, Engine, EngineContainer, EngineExec } from "./types.ts";

export class ContainerEngine implements Engine {
  readonly events: EventBus;
  readonly #parts: EngineParts;
  readonly #lent = new Map<string, ContainerImage>();
  readonly #ready = Promise.withResolvers<undefined>();

  constructor(options: EngineOptions) {
    this.events = options.events;
    this.#parts = {
      ...options,
      image: async (ref) => this.#lent.get(ref) ?? options.image(ref),
      directory: new Directory(),
      execs: new Execs(),
      ready: this.#ready.promise,
      making: new Slots(MAKING_MAX),
      clearing: new Slots(2),
    };
  }

  /** Takes up what an earlier daemon left. Before any other call, once; images and volumes are open. */
  open(): Promise<void> {
    return restoreContainers(this.#parts);
  }

  /** Once the daemon's sockets are there: a container that binds one would get an empty folder before. */
  beginRestarts(): void {
    this.#ready.resolve(undefined);
  }

  create(request: CreateRequest, signal: AbortSignal): Promise<EngineContainer> {
    return createContainer(this.#parts, request, signal);
  }

  /** For builds: containers can be made of an image that no store has, by its id. Its variables stay out of their records. */
  lend(image: ContainerImage): Disposable {
    this.#lent.set(image.id, image);
    return { [Symbol.dispose]: () => void this.#lent.delete(image.id) };
  }

  find(ref: string): EngineContainer {
    return this.#parts.directory.find(ref);
  }

  list(): readonly EngineContainer[] {
    return this.#parts.directory.list();
  }

  findExec(id: string): EngineExec {
    return this.#parts.execs.find(id);
  }

  /** Shows a container that somebody else runs, for as long as there is something of it. */
  show(guest: Guest): GuestContainer {
    return new GuestContainer(this.#parts, guest);
  }

  /** Image ids, and how many of the containers that are kept here use each, running or not. */
  imagesInUse(): ReadonlyMap<string, number> {
    return this.#parts.directory.images;
  }
}
