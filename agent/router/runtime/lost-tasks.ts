// Closes the connections to tasks that were removed or no longer respond, so that their clients reconnect. A node that
// is down may only have lost its daemon, so the task itself is probed.

import { isSwarmError } from "../../../proto/base/errors.ts";
import { stripPrefixLength } from "../../../proto/base/ip.ts";
import type { TrafficSample } from "../../../proto/gen/routes.ts";
import { targetsOf, taskOf } from "../config/servers.ts";
import { UnsafeEntry } from "../config/tokens.ts";
import type { Workers } from "../traffic/meter.ts";
import type { RouterOptions, RoutingTable } from "../types.ts";
import { parseServers } from "./state.ts";

const PROBES = 3;
const PROBE_INTERVAL_MS = 3_000;
/** The task's kernel refuses this port, which shows that it is there without disturbing its program. */
const DISCARD_PORT = 9;

export class LostTasks {
  readonly #options: RouterOptions;
  readonly #table: () => RoutingTable;
  /** Whether the task has sent a response since its probes began. A busy task may drop new connections. */
  readonly #probing = new Map<string, boolean>();
  readonly #lost = new Set<string>();

  constructor(options: RouterOptions, table: () => RoutingTable) {
    this.#options = options;
    this.#table = table;
  }

  /** Starts to probe the tasks that have open requests but sent no response, and acts on the earlier probes. */
  async check(traffic: readonly TrafficSample[], workers: Workers, signal: AbortSignal): Promise<void> {
    const lost = new Set<string>();
    for (const { latencyCounts, open, taskId } of traffic) {
      const responded = latencyCounts.some((count) => count > 0);
      if (responded && this.#probing.has(taskId)) this.#probing.set(taskId, true);
      if (taskId === "" || open === 0 || responded) continue;
      if (this.#lost.has(taskId)) lost.add(taskId);
      else if (!this.#probing.has(taskId)) void this.#probe(taskId, signal);
    }
    this.#lost.clear();
    if (lost.size > 0) await this.#disconnect(lost, workers);
  }

  async #disconnect(lost: ReadonlySet<string>, { current, old, unlessExited }: Workers): Promise<void> {
    const { disconnect, logger } = this.#options;
    const lines: string[][] = [];
    for (const worker of [current, ...old])
      lines.push((await unlessExited(() => worker.query(["show servers state"]))) ?? []);
    const servers = parseServers(lines.flat()).map(({ addr, name }) => ({ addr, ...taskOf(name) }));
    const addrs = new Set(servers.flatMap(({ addr, taskId }) => (lost.has(taskId) ? addr : [])));
    // A task that has taken over the address resets its predecessor's connections itself.
    for (const { addr, taskId } of servers)
      if (!lost.has(taskId) && this.#table().endpoints.has(taskId)) addrs.delete(addr);
    await disconnect(addrs).catch((error: unknown) => {
      if (!isSwarmError(error)) throw error;
      logger.warn(`cannot close the connections to lost tasks: ${error.message}`);
    });
  }

  async #probe(taskId: string, signal: AbortSignal): Promise<void> {
    const { clock, reaches } = this.#options;
    this.#probing.set(taskId, false);
    try {
      for (let probe = 0; probe < PROBES; probe++) {
        // A task with its own firewall may respond only on its routed ports.
        const addrs = addressesOf(this.#table(), taskId).slice(0, probe === 0 ? 1 : undefined);
        const replies = addrs.map((addr) => reaches(addr, signal));
        if ((await Promise.all([...replies, clock.sleep(PROBE_INTERVAL_MS, signal)])).includes(true)) return;
      }
      if (this.#probing.get(taskId) === false) this.#lost.add(taskId);
    } catch (error) {
      // Only a bug gets past this, and ends the daemon.
      if (!signal.aborted) throw error;
    } finally {
      this.#probing.delete(taskId);
    }
  }
}

/** Empty for a task that was removed. */
function addressesOf({ endpoints, ingressNetworkId }: RoutingTable, taskId: string): string[] {
  const endpoint = endpoints.get(taskId);
  if (endpoint === undefined || targetsOf(endpoint) instanceof UnsafeEntry) return [];
  const { addresses, http } = endpoint;
  const own = addresses.find(({ address, networkId }) => networkId === ingressNetworkId && !address.includes(":"));
  const ports = new Set([DISCARD_PORT, ...(http?.targets ?? []).map(({ port }) => port)]);
  return own === undefined ? [] : [...ports].map((port) => `${stripPrefixLength(own.address)}:${port}`);
}
