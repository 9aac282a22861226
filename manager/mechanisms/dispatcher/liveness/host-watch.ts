// Detects dead hosts faster than missed heartbeats do. Each host is probed periodically, and an unresponsive one is
// probed continuously until it responds or is declared dead. The probe itself is injected.

import type { Clock } from "../../../../proto/base/clock.ts";
import { Group } from "../../../../proto/base/task-group.ts";
import { Notifier } from "../../../../proto/base/notifier.ts";

export type HostAnswer = "answered" | "silent";

/**
 * Probes the host at an IP address. Returns "silent" if it does not respond within `timeoutMs` or is unreachable.
 * Rejects only when the signal aborts. If `behindNat` is set, the probe takes the tunnel to that node where there is
 * one.
 */
export type HostProbe = (
  addr: string,
  options: { readonly timeoutMs: number; readonly signal: AbortSignal; readonly behindNat?: NatHost | undefined },
) => Promise<HostAnswer>;

/** A node whose address may be a router's, which responds whether or not the node does. */
export interface NatHost {
  readonly nodeId: string;
}

export interface HostWatchOptions {
  readonly clock: Clock;
  readonly probe: HostProbe;
  /** Called when a host that used to respond has been unresponsive for HOST_DEAD_MS while other hosts still respond. */
  readonly onDead: (nodeId: string) => void;
}

/** The timeout of one probe, and the interval between probes of an unresponsive host. */
export const PROBE_MS = 500;
/**
 * A host that is unresponsive this long is dead. This outlasts a three-second stall or link outage plus its recovery.
 */
export const HOST_DEAD_MS = 4_500;
/** If another host responded within this time, this host's own network is working. */
const WITNESS_MS = 2_000;
/** Probe interval per host, as long as PACE_MS allows it. */
const PERIOD_MS = 1_000;
/** Minimum interval between batches of round-robin probes. Each probe costs about half a millisecond. */
const PACE_MS = 10;
/** Batches grow to keep the interval per host below this, so that finding a dead host takes less than twice as long. */
const PERIOD_MS_MAX = 3_500;
/** Reached at 1,400 hosts. Beyond that, overdue heartbeats find most dead hosts first. */
const BATCH_MAX = 4;
/** This many hosts that arrive together, as after an election, are probed at once. Then it is one per PACE_MS. */
const ARRIVALS_MAX = 50;
/** Limit on concurrent probes. If more hosts than this are unresponsive at once, heartbeats decide. */
const CONCURRENT_PROBES_MAX = 256;
/** A probe that overruns its timeout by this much means that this process was stalled. */
const LATE_MS = 500;
/** A heartbeat is overdue after this many periods. */
const OVERDUE_PERIODS = 1.2;

interface Host {
  readonly nodeId: string;
  readonly addr: string;
  readonly over: AbortController;
  /** Whether it has ever responded. If not, a failed probe means nothing. */
  answers: boolean;
  isProbing: boolean;
  /** Both are monotonic times. */
  lastSeenMs: number;
  dueMs: number;
}

export class HostWatch {
  readonly #options: HostWatchOptions;
  /** By node id, in probe order. */
  readonly #hosts = new Map<string, Host>();
  readonly #added = new Notifier();
  readonly #probing = new Set<string>();
  #group: Group | undefined;
  /** Start time of the latest successful probe. */
  #answeredMs = -Infinity;
  #nextSweepMs = 0;
  #nextArrivalMs = -Infinity;

  constructor(options: HostWatchOptions) {
    this.#options = options;
  }

  /**
   * Starts watching a node at this IP address. It is probed immediately unless many nodes arrive together. `answers`
   * says that the host is known to respond to this manager's probes.
   */
  follow(nodeId: string, addr: string, { answers = false }: { readonly answers?: boolean } = {}): void {
    if (this.#hosts.get(nodeId)?.addr === addr) return;
    this.forget(nodeId);
    const nowMs = this.#options.clock.monotonicMs();
    const over = new AbortController();
    const host = { nodeId, addr, over, answers, isProbing: false, lastSeenMs: -Infinity, dueMs: Infinity };
    this.#hosts.set(nodeId, host);
    this.#added.raise();
    if (nowMs < this.#nextArrivalMs) return;
    this.#nextArrivalMs = Math.max(this.#nextArrivalMs, nowMs - (ARRIVALS_MAX - 1) * PACE_MS) + PACE_MS;
    this.#probe(host);
  }

  /** Records a heartbeat. The next one is due after `periodMs`. */
  markSeen(nodeId: string, periodMs: number): void {
    const host = this.#hosts.get(nodeId);
    if (host === undefined) return;
    host.lastSeenMs = this.#options.clock.monotonicMs();
    host.dueMs = host.lastSeenMs + periodMs * OVERDUE_PERIODS;
  }

  /** Probes the host immediately, because one of the node's connections closed. */
  suspect(nodeId: string): void {
    const host = this.#hosts.get(nodeId);
    if (host !== undefined) this.#probe(host);
  }

  forget(nodeId: string): void {
    const host = this.#hosts.get(nodeId);
    this.#hosts.delete(nodeId);
    host?.over.abort();
  }

  /** Probes until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    const group = new Group(signal);
    this.#group = group;
    const forgetAll = (): void => {
      for (const nodeId of [...this.#hosts.keys()]) this.forget(nodeId);
    };
    group.signal.addEventListener("abort", forgetAll, { once: true });
    try {
      group.spawn(async (stop) => {
        for (;;) {
          while (this.#hosts.size === 0) await this.#added.wait(stop);
          await clock.sleep(Math.max(PERIOD_MS / this.#hosts.size, PACE_MS), stop);
          const batch = Math.min(BATCH_MAX, Math.ceil((this.#hosts.size * PACE_MS) / PERIOD_MS_MAX));
          for (let count = 0; count < batch; count += 1) this.#probeNext();
          this.#probeOverdue();
        }
      });
      await group.join();
    } finally {
      this.#group = undefined;
      forgetAll();
    }
  }

  #probeNext(): void {
    const [host] = this.#hosts.values();
    if (host === undefined) return;
    this.#hosts.delete(host.nodeId);
    this.#hosts.set(host.nodeId, host);
    this.#probe(host);
  }

  #probeOverdue(): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs < this.#nextSweepMs) return;
    this.#nextSweepMs = nowMs + PERIOD_MS;
    for (const host of this.#hosts.values()) if (host.dueMs < nowMs) this.#probe(host);
  }

  #probe(host: Host): void {
    if (host.isProbing || this.#probing.size >= CONCURRENT_PROBES_MAX || this.#group === undefined) return;
    host.isProbing = true;
    this.#probing.add(host.nodeId);
    const { signal } = host.over;
    this.#group.spawn(async () => {
      try {
        await this.#untilSeen(host, signal);
      } catch (error) {
        if (!signal.aborted) throw error;
      } finally {
        host.isProbing = false;
        this.#probing.delete(host.nodeId);
      }
    });
  }

  /** Probes the host until it responds, sends a heartbeat or is declared dead. */
  async #untilSeen(host: Host, signal: AbortSignal): Promise<void> {
    const { clock, probe, onDead } = this.#options;
    let silentSinceMs = clock.monotonicMs();
    for (;;) {
      const probedMs = clock.monotonicMs();
      const answer = await probe(host.addr, { timeoutMs: PROBE_MS, signal });
      if (answer === "answered") {
        host.answers = true;
        this.#answeredMs = Math.max(this.#answeredMs, probedMs);
        return;
      }
      if (!host.answers) return;
      const restMs = probedMs + PROBE_MS - clock.monotonicMs();
      if (restMs > 0) await clock.sleep(restMs, signal);
      const nowMs = clock.monotonicMs();
      if (host.lastSeenMs >= silentSinceMs) return;
      // Do not count time during which this process was stalled, or during which no host responded, since this host may
      // be the one that is cut off.
      if (nowMs - probedMs > PROBE_MS + LATE_MS) silentSinceMs += nowMs - probedMs;
      else if (this.#answeredMs < nowMs - WITNESS_MS) silentSinceMs = nowMs;
      if (nowMs - silentSinceMs < HOST_DEAD_MS) continue;
      onDead(host.nodeId);
      return;
    }
  }
}
