// The engine's dependencies, and the state that its containers share.

import type { Random } from "../../proto/base/random.ts";
import type { Semaphore } from "../../proto/base/semaphore.ts";
import type { ContainerImage, ContainerDeps } from "../container/deps.ts";
import type { LocalNetworks } from "../network/local/local-networks.ts";
import type { LocalVolumes } from "../volume/local.ts";
import type { KernelSupport } from "./config.ts";
import type { ContainerIndex } from "./container-index.ts";
import type { EventBus } from "./events.ts";
import type { Execs } from "./live/execs.ts";

export interface EngineOptions extends ContainerDeps, KernelSupport {
  /** `<state>/engine`. It is separate from the tasks' directory, where anything without a task is removed. */
  readonly dir: string;
  readonly network: ContainerDeps["network"] &
    Pick<LocalNetworks, "change" | "check" | "connectionsOf" | "driverOf" | "nameOf" | "resolve">;
  readonly volumes: LocalVolumes;
  /** Looks up a local image. Rejects with NotFound. */
  readonly image: (ref: string) => Promise<ContainerImage>;
  readonly events: EventBus;
  readonly random: Random;
  /** Aborts when the daemon stops. Containers keep running. */
  readonly signal: AbortSignal;
}

export interface EngineDeps extends EngineOptions {
  readonly directory: ContainerIndex;
  readonly execs: Execs;
  /** Restarts wait for this. */
  readonly ready: Promise<void>;
  /** Aborts when the host shuts down. No standalone container starts after that. */
  readonly shutdown: AbortSignal;
  /** For each standalone container, by ID, stops it without marking it as stopped by a user. */
  readonly shutdownStops: Map<string, () => Promise<void>>;
  /** Limits concurrent creations. */
  readonly making: Semaphore;
  /** Limits concurrent directory deletions, which would otherwise starve other file operations. */
  readonly clearing: Semaphore;
}

/** A random ID for a container, exec or volume. */
export function longId(random: Random): string {
  return Buffer.from(random.bytes(32)).toString("hex");
}
