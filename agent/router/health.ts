// Fails the health URL of a router that is worse off than the others. A lost quorum or a crashed service affects all
// routers alike, so neither counts. It reads everything from HAProxy, because a locked manager has no routing table.

import { HEALTH_KEYS, mapFile } from "./config/maps.ts";
import { parseServers } from "./runtime/state.ts";
import type { Connectivity, RouterOptions } from "./types.ts";

/** Consecutive checks with a problem. They outlast an election, and the removal of a dead node's tasks. */
const FAILURES_MAX = 4;
/** How long after the last check HAProxy assumes that the daemon is gone. */
const VALID_MS = 15_000;
/** For each check. The routes share them equally. */
const PROBES_MAX = 256;
const MAP = mapFile("state");

export class RouterHealth {
  readonly #options: RouterOptions;
  #failures = 0;
  /** Checks since the last session at which the cluster went on without this node. */
  #missed = 0;

  constructor(options: RouterOptions) {
    this.#options = options;
  }

  get isCutOff(): boolean {
    return this.#failures >= FAILURES_MAX;
  }

  async check(connectivity: Connectivity, signal: AbortSignal): Promise<void> {
    const { clock, logger, process } = this.#options;
    await this.#set(HEALTH_KEYS.validUntil, Math.ceil((clock.now() + VALID_MS) / 1_000), signal);
    const problem = await this.#problem(connectivity, signal);
    this.#failures = problem === undefined ? 0 : this.#failures + 1;
    if (this.#failures === FAILURES_MAX) logger.warn(`the router's health URL fails, because ${problem}`);
    // In between, an earlier daemon's result stays.
    if (problem === undefined) await process.worker(`del map ${MAP} ${HEALTH_KEYS.failing}`, signal);
    else if (this.isCutOff) await this.#fail(signal);
  }

  async #problem(
    { hasLeader, hasSession, isIsolated }: Connectivity,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    if (hasSession) {
      this.#missed = 0;
      return isIsolated && (await this.#probeRoutes(signal)).includes(false)
        ? "it cannot reach tasks on other nodes"
        : undefined;
    }
    if (await hasLeader()) {
      this.#missed += 1;
      return "the cluster has a leader, but this node has no session";
    }
    const routes = await this.#probeRoutes(signal);
    if (this.#missed >= FAILURES_MAX && routes.includes(false)) return "its routes are outdated";
    // A partition looks like a lost quorum from here, so the router stays in use while it can serve anything.
    return routes.length > 0 && !routes.includes(true) ? "it reaches neither a leader nor any task" : undefined;
  }

  /** For each route that has tasks, whether one of them is reachable. */
  async #probeRoutes(signal: AbortSignal): Promise<readonly boolean[]> {
    const { process, reaches } = this.#options;
    const servers = parseServers((await process.worker("show servers state", signal)).split("\n"));
    const routes = Map.groupBy(
      servers.filter(({ enabled }) => enabled),
      ({ backend }) => backend,
    );
    const share = Math.max(1, Math.floor(PROBES_MAX / routes.size));
    return Promise.all(
      routes
        .values()
        .take(PROBES_MAX)
        .map(async (tasks) => {
          const probes = tasks.slice(0, share).map(({ addr }) => reaches(addr, signal));
          return (await Promise.all(probes)).includes(true);
        }),
    );
  }

  async #fail(signal: AbortSignal): Promise<void> {
    await this.#set(HEALTH_KEYS.failing, 1, signal);
  }

  async #set(key: string, value: number, signal: AbortSignal): Promise<void> {
    const { process } = this.#options;
    const error = await process.worker(`set map ${MAP} ${key} ${value}`, signal);
    if (error.trim() !== "") await process.worker(`add map ${MAP} ${key} ${value}`, signal);
  }
}
