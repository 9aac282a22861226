// What the engine works with: what every container is made of, and what its containers share.

import type { Random } from "../../proto/base/random.ts";
import type { Slots } from "../../proto/base/slots.ts";
import type { ContainerImage, ContainerParts } from "../container/parts.ts";
import type { EngineNetworks } from "../network/machine/types.ts";
import type { LocalVolumes } from "../volume/local.ts";
import type { Directory } from "./directory.ts";
import type { EventBus } from "./events.ts";
import type { Execs } from "./live/execs.ts";

export interface EngineOptions extends ContainerParts {
  /** `<state>/engine`: apart from the tasks' folder, in which a sweep removes whatever has no task. */
  readonly dir: string;
  readonly network: EngineNetworks;
  readonly volumes: LocalVolumes;
  /** Of those that are here. Rejects with NotFound. */
  readonly image: (ref: string) => Promise<ContainerImage>;
  readonly events: EventBus;
  readonly random: Random;
  /** The daemon stops: nothing more is done, and containers run on. */
  readonly signal: AbortSignal;
}

export interface EngineParts extends EngineOptions {
  readonly directory: Directory;
  readonly execs: Execs;
  /** Restarts wait for it. */
  readonly ready: Promise<void>;
  /** Bound on containers made at once. */
  readonly making: Slots;
  /** Bound on folders deleted at once, which would keep every other file call waiting. */
  readonly clearing: Slots;
}

/** Of a container, an exec or a volume. */
export function longId(random: Random): string {
  return Buffer.from(random.bytes(32)).toString("hex");
}
