// A new leader has heard from no node, though nearly all are well. Until they register it asks their hosts, so that only the tasks of
// a host that is gone, often the last leader's, lose their connections.

import type { Clock } from "../../proto/base/clock.ts";
import { type HostProbe, PROBE_MS } from "./host-watch.ts";

/** 100 questions a second. */
const ASKED_AT_ONCE = 50;
/** Longer than agents pause between two tries. */
const REGISTER_MS = 10_000;

export interface AbsentHost {
  readonly nodeId: string;
  /** Bare. */
  readonly addr: string;
  readonly isManager: boolean;
}

export interface AbsentHostsOptions {
  readonly clock: Clock;
  readonly probe: HostProbe;
  /** Neither registered nor down. */
  readonly isAbsent: (nodeId: string) => boolean;
  /** After each question. */
  readonly onVerdict: (nodeId: string, isGone: boolean) => void;
}

/** Asks by turns, managers first, until no node is absent. */
export async function askAbsentHosts(
  hosts: readonly AbsentHost[],
  { clock, probe, isAbsent, onVerdict }: AbsentHostsOptions,
  signal: AbortSignal,
): Promise<void> {
  const dueMs = clock.monotonicMs() + REGISTER_MS;
  // Nothing listens at a worker's cluster port, so firewalls often drop the question.
  let workersAnswer = false;
  const ask = async ({ nodeId, addr, isManager }: AbsentHost): Promise<void> => {
    const isSilent = (await probe(addr, { timeoutMs: PROBE_MS, signal })) === "silent";
    if (!isSilent && !isManager) workersAnswer = true;
    onVerdict(nodeId, isSilent && (isManager || workersAnswer || clock.monotonicMs() >= dueMs));
  };
  let queue = hosts.toSorted((a, b) => Number(b.isManager) - Number(a.isManager));
  while (queue.length > 0) {
    const turn = queue.splice(0, ASKED_AT_ONCE);
    await Promise.all([clock.sleep(PROBE_MS, signal), ...turn.map(ask)]);
    queue = [...queue, ...turn].filter(({ nodeId }) => isAbsent(nodeId));
  }
}
