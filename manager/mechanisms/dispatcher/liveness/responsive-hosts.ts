// Remembers which hosts respond to this manager's probes. Silence alone may be a firewall's, so a new leader can declare
// a host dead only if it has heard from it as a follower. The knowledge is not stored, because firewalls may treat each
// manager differently, and because hosts that boot after a power failure need the longer wait.

import type { Clock } from "../../../../proto/base/clock.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { isBehindNat } from "../../../../proto/model/network/nat.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import type { Store } from "../../../persistence/store/store.ts";
import { type HostProbe, PROBE_MS } from "./host-watch.ts";

const ROUND_MS = 1_000;
const PROBES_PER_ROUND = 50;
/** The interval between two probes of a host. */
const REFRESH_MS = 30_000;
/** The probe that fails because the host has just died must not erase what the earlier ones showed. */
const FAILURES_MAX = 1;

interface ResponsiveHostsOptions {
  readonly store: Pick<Store, "view">;
  readonly clock: Clock;
  readonly probe: HostProbe;
  readonly ownNodeId: string;
}

interface Probed {
  readonly addr: string;
  /** Since its last response. Infinite if there was none. */
  readonly failures: number;
  /** A monotonic time. */
  readonly dueMs: number;
}

export class ResponsiveHosts {
  readonly #options: ResponsiveHostsOptions;
  /** By node ID. */
  readonly #probed = new Map<string, Probed>();

  constructor(options: ResponsiveHostsOptions) {
    this.#options = options;
  }

  has(node: NormalizedNode): boolean {
    // The address of a node behind NAT is its router's.
    return !isBehindNat(node) && (this.#last(node)?.failures ?? Infinity) <= FAILURES_MAX;
  }

  /** Probes the hosts of ready nodes until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, ownNodeId, store } = this.#options;
    for (;;) {
      const { nodes } = store.view();
      for (const nodeId of this.#probed.keys()) if (nodes.get(nodeId) === undefined) this.#probed.delete(nodeId);
      const nowMs = clock.monotonicMs();
      const dueMs = (node: NormalizedNode): number => this.#last(node)?.dueMs ?? Number.MIN_SAFE_INTEGER;
      const turn = nodes
        .all()
        .filter(({ id, status }) => id !== ownNodeId && status.state === NodeStatus_State.READY && status.addr !== "")
        .filter((node) => dueMs(node) <= nowMs)
        .sort((a, b) => dueMs(a) - dueMs(b))
        .slice(0, PROBES_PER_ROUND);
      await Promise.all([clock.sleep(ROUND_MS, signal), ...turn.map((node) => this.#probe(node, signal))]);
    }
  }

  #last({ id, status }: NormalizedNode): Probed | undefined {
    const probed = this.#probed.get(id);
    return probed?.addr === status.addr ? probed : undefined;
  }

  async #probe(node: NormalizedNode, signal: AbortSignal): Promise<void> {
    const { clock, probe } = this.#options;
    const { addr } = node.status;
    const answer = await probe(addr, { timeoutMs: PROBE_MS, signal });
    const failures = answer === "answered" ? 0 : (this.#last(node)?.failures ?? Infinity) + 1;
    this.#probed.set(node.id, { addr, failures, dueMs: clock.monotonicMs() + REFRESH_MS });
  }
}
