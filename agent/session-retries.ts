// Decides how long an agent waits between connection attempts, and for a registration. All nodes reconnect together
// after a change of leader, so both grow with the cluster. With fixed times, the managers of a large cluster spend all
// their time on TLS handshakes for nodes that have already given up.

import { Backoff } from "../proto/base/backoff.ts";
import type { Random } from "../proto/base/random.ts";
import { DEFAULTS } from "../proto/model/defaults.ts";
import { extraRegistrationMs } from "../proto/model/registration.ts";
import { REPLY_TIMEOUT_MS } from "./session-networks.ts";

/** The same as SwarmKit's. */
const BACKOFF_FIRST_MS = 100;
const BACKOFF_MAX_MS = 8_000;
/** A session that lasted this long resets the backoff. */
const GOOD_SESSION_MS = 10_000;
/** Caps the delay, in heartbeat periods, because the managers' timeout for a node scales with that period. */
const MAX_DELAY_HEARTBEATS = 1.5;
/** Assumed after a timeout by a new node, which may be one of many that join together. */
const ASSUMED_CLUSTER = 500;
/** As a share of the extra time for a registration. */
const JITTER = 1 / 6;

export interface SessionRetriesOptions {
  readonly random: Random;
  /** Returns 0 until the node has had a network table. */
  readonly nodeCount: () => number;
  readonly managerCount: () => number;
}

export interface FailedAttempt {
  /** How long the session lasted, or undefined if the node did not register. */
  readonly sessionMs: number | undefined;
  readonly cause: "timeout" | "redirect loop" | "error";
}

export class SessionRetries {
  /** The period that a manager last requested. */
  heartbeatMs: number = DEFAULTS.heartbeatPeriodMs;
  readonly #options: SessionRetriesOptions;
  readonly #backoff: Backoff;
  #failures = 0;
  #hasTimedOut = false;

  constructor(options: SessionRetriesOptions) {
    this.#options = options;
    this.#backoff = new Backoff({ firstMs: BACKOFF_FIRST_MS, maxMs: BACKOFF_MAX_MS, random: options.random });
  }

  /** The first timeout is short, because that manager's host may be dead. */
  registerTimeoutMs({ isRedirected }: { readonly isRedirected: boolean }): number {
    return REPLY_TIMEOUT_MS + (isRedirected || this.#hasTimedOut ? this.#extraMs() : 0);
  }

  /** Records a failure, and returns the delay before the next attempt. */
  failed({ cause, sessionMs }: FailedAttempt): number {
    const { managerCount, random } = this.#options;
    this.#hasTimedOut = sessionMs === undefined && (this.#hasTimedOut || cause === "timeout");
    this.#failures = (sessionMs ?? 0) >= GOOD_SESSION_MS ? 0 : this.#failures + 1;
    if (this.#failures === 0) this.#backoff.reset();
    // Try every manager before increasing the delay.
    const isRoundOver = cause === "redirect loop" || this.#failures % Math.max(1, managerCount()) === 0;
    const delayMs = isRoundOver ? this.#backoff.nextMs() : BACKOFF_FIRST_MS;
    const maxMs = this.heartbeatMs * MAX_DELAY_HEARTBEATS;
    // The first retry is prompt, because the same leader may still expect a heartbeat.
    const jitterMs = this.#failures === 0 ? 0 : Math.min(maxMs, this.#extraMs() * JITTER);
    return Math.min(maxMs, delayMs + (jitterMs > 0 ? Math.round(random.float() * jitterMs) : 0));
  }

  #extraMs(): number {
    const known = this.#options.nodeCount();
    return extraRegistrationMs(known === 0 && this.#hasTimedOut ? ASSUMED_CLUSTER : known);
  }
}
