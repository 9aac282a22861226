// Probes the hosts of nodes that have not yet registered with a new leader. Most of them are healthy, so only tasks on
// a host that is really gone, often the previous leader's, lose their connections.

import type { Clock } from "../../../../proto/base/clock.ts";
import { extraRegistrationMs } from "../../../../proto/model/registration.ts";
import { type HostProbe, type NatHost, PROBE_MS } from "./host-watch.ts";

/** Results in 100 probes per second. */
const PROBES_PER_ROUND = 50;
/** Longer than an agent's pause between connection attempts. */
const REGISTER_MS = 10_000;

export interface AbsentHost {
  readonly nodeId: string;
  /** IP address without a port. */
  readonly addr: string;
  readonly isManager: boolean;
  readonly behindNat?: NatHost | undefined;
}

export interface AbsentHostsOptions {
  readonly clock: Clock;
  readonly probe: HostProbe;
  /** Whether the node is neither registered nor down. */
  readonly isAbsent: (nodeId: string) => boolean;
  /** Whether many nodes are still registering, so that a healthy one may be waiting for its turn. */
  readonly isBusy?: () => boolean;
  /** Called after each probe. */
  readonly onVerdict: (nodeId: string, isGone: boolean) => void;
}

/** Probes hosts round-robin, managers first, until no node is absent. */
export async function probeAbsentHosts(
  hosts: readonly AbsentHost[],
  { clock, probe, isAbsent, isBusy, onVerdict }: AbsentHostsOptions,
  signal: AbortSignal,
): Promise<void> {
  const dueMs = clock.monotonicMs() + REGISTER_MS + extraRegistrationMs(hosts.length);
  // Nothing listens on a worker's cluster port, so firewalls often drop the probe. A worker that does not respond
  // therefore counts as gone only if another worker has responded, or once it is overdue.
  let workersAnswer = false;
  const ask = async ({ nodeId, addr, isManager, behindNat }: AbsentHost): Promise<void> => {
    const isSilent = (await probe(addr, { timeoutMs: PROBE_MS, signal, behindNat })) === "silent";
    // A host behind NAT has another firewall than the other workers, so neither says anything about the other.
    const isComparable = behindNat === undefined;
    if (!isSilent && !isManager && isComparable) workersAnswer = true;
    const isOverdue = clock.monotonicMs() >= dueMs && isBusy?.() !== true;
    onVerdict(nodeId, isSilent && (isManager || (workersAnswer && isComparable) || isOverdue));
  };
  let queue = hosts.toSorted((a, b) => Number(b.isManager) - Number(a.isManager));
  while (queue.length > 0) {
    const turn = queue.splice(0, PROBES_PER_ROUND);
    await Promise.all([clock.sleep(PROBE_MS, signal), ...turn.map(ask)]);
    queue = [...queue, ...turn].filter(({ nodeId }) => isAbsent(nodeId));
  }
}
