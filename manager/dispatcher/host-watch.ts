// Whether the hosts of nodes are still there, found out sooner than by missed heartbeats: each is asked now and then, and one that fell
// silent is asked again and again until it is heard or given up. It knows ids, addresses and times, and neither sockets nor the store.

import type { Clock } from "../../proto/base/clock.ts";
import { Group } from "../../proto/base/group.ts";
import { Notice } from "../../proto/base/notice.ts";

export type HostAnswer = "answered" | "silent";

/**
 * Asks the host at a bare address for any sign of life. "silent": none came within `timeoutMs`, or the way there is broken. Rejects only
 * when the signal aborts.
 */
export type HostProbe = (
  addr: string,
  options: { readonly timeoutMs: number; readonly signal: AbortSignal },
) => Promise<HostAnswer>;

export interface HostWatchOptions {
  readonly clock: Clock;
  readonly probe: HostProbe;
  /** The host said nothing for SILENCE_MS, though it had answered before and others still do. */
  readonly onDead: (nodeId: string) => void;
}

/** Longest wait for one answer, and the pace at which a silent host is asked. */
export const PROBE_MS = 500;
/** A host that says nothing for so long is dead: longer than a stall or a loose cable of three seconds, and what the wire needs after it. */
export const SILENCE_MS = 4_500;
/** Another host has answered within this time: the way out of this one is open. */
const WITNESS_MS = 2_000;
/** Each host is asked so often, where there are few enough of them. */
const PERIOD_MS = 1_000;
/** Between two questions that are asked by turns, whatever the number of hosts: each takes about half a millisecond. */
const PACE_MS = 10;
/** Hosts that are asked at the same time. When more than these are silent at once, heartbeats decide. */
const ASKED_AT_ONCE_MAX = 256;
/** An answer awaited for so much longer than it may take shows that this process was held up itself. */
const LATE_MS = 500;
/** A heartbeat is overdue after so many of its periods. */
const OVERDUE_PERIODS = 1.2;

interface Host {
  readonly nodeId: string;
  readonly addr: string;
  readonly over: AbortController;
  /** It has answered before: its silence means something. */
  answers: boolean;
  isAsked: boolean;
  /** Monotonic, both. */
  heardMs: number;
  dueMs: number;
}

export class HostWatch {
  readonly #options: HostWatchOptions;
  /** By node, in the order in which they are asked. */
  readonly #hosts = new Map<string, Host>();
  readonly #news = new Notice();
  readonly #questions = new Set<string>();
  #group: Group | undefined;
  /** When the newest question was asked that was answered. */
  #answeredMs = -Infinity;
  #nextSweepMs = 0;
  #nextArrivalMs = 0;

  constructor(options: HostWatchOptions) {
    this.#options = options;
  }

  /** The node is here, at this bare address. It is asked at once, unless many come together: they are asked by turns. */
  follow(nodeId: string, addr: string): void {
    if (this.#hosts.get(nodeId)?.addr === addr) return;
    this.forget(nodeId);
    const nowMs = this.#options.clock.monotonicMs();
    const over = new AbortController();
    const host = { nodeId, addr, over, answers: false, isAsked: false, heardMs: nowMs, dueMs: Infinity };
    this.#hosts.set(nodeId, host);
    this.#news.raise();
    if (nowMs < this.#nextArrivalMs) return;
    this.#nextArrivalMs = nowMs + PACE_MS;
    this.#ask(host);
  }

  /** The node beat, and is to beat again after `periodMs`. */
  heard(nodeId: string, periodMs: number): void {
    const host = this.#hosts.get(nodeId);
    if (host === undefined) return;
    host.heardMs = this.#options.clock.monotonicMs();
    host.dueMs = host.heardMs + periodMs * OVERDUE_PERIODS;
  }

  /** A connection of the node ended: its host is asked at once. */
  suspect(nodeId: string): void {
    const host = this.#hosts.get(nodeId);
    if (host !== undefined) this.#ask(host);
  }

  forget(nodeId: string): void {
    const host = this.#hosts.get(nodeId);
    this.#hosts.delete(nodeId);
    host?.over.abort();
  }

  /** Asks until the signal aborts. */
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
          while (this.#hosts.size === 0) await this.#news.wait(stop);
          await clock.sleep(Math.max(PERIOD_MS / this.#hosts.size, PACE_MS), stop);
          this.#askNext();
          this.#askOverdue();
        }
      });
      await group.join();
    } finally {
      this.#group = undefined;
      forgetAll();
    }
  }

  #askNext(): void {
    const [host] = this.#hosts.values();
    if (host === undefined) return;
    this.#hosts.delete(host.nodeId);
    this.#hosts.set(host.nodeId, host);
    this.#ask(host);
  }

  #askOverdue(): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs < this.#nextSweepMs) return;
    this.#nextSweepMs = nowMs + PERIOD_MS;
    for (const host of this.#hosts.values()) if (host.dueMs < nowMs) this.#ask(host);
  }

  #ask(host: Host): void {
    if (host.isAsked || this.#questions.size >= ASKED_AT_ONCE_MAX || this.#group === undefined) return;
    host.isAsked = true;
    this.#questions.add(host.nodeId);
    const { signal } = host.over;
    this.#group.spawn(async () => {
      try {
        await this.#untilHeard(host, signal);
      } catch (error) {
        if (!signal.aborted) throw error;
      } finally {
        host.isAsked = false;
        this.#questions.delete(host.nodeId);
      }
    });
  }

  /** Asks the host until it is heard of, or so long that it is dead. */
  async #untilHeard(host: Host, signal: AbortSignal): Promise<void> {
    const { clock, probe, onDead } = this.#options;
    let silentSinceMs = clock.monotonicMs();
    for (;;) {
      const askedMs = clock.monotonicMs();
      const answer = await probe(host.addr, { timeoutMs: PROBE_MS, signal });
      if (answer === "answered") {
        host.answers = true;
        this.#answeredMs = Math.max(this.#answeredMs, askedMs);
        return;
      }
      if (!host.answers) return;
      const restMs = askedMs + PROBE_MS - clock.monotonicMs();
      if (restMs > 0) await clock.sleep(restMs, signal);
      const nowMs = clock.monotonicMs();
      if (host.heardMs >= silentSinceMs) return;
      // While nobody else answers either, it is this host that is cut off, and while this process is held up, nobody is heard: neither
      // counts.
      if (nowMs - askedMs > PROBE_MS + LATE_MS) silentSinceMs += nowMs - askedMs;
      else if (this.#answeredMs < nowMs - WITNESS_MS) silentSinceMs = nowMs;
      if (nowMs - silentSinceMs < SILENCE_MS) continue;
      onDead(host.nodeId);
      return;
    }
  }
}
