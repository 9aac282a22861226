// Keeps a copy of the cluster's state for one user, through a single watch that reconnects. The last state remains
// while the watch is down, unless it belongs to another cluster or to permissions that the user no longer has.

import { Backoff } from "../../../../proto/base/backoff.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import { isSwarmError, unavailable } from "../../../../proto/base/errors.ts";
import { systemRandom } from "../../../../proto/base/random.ts";
import type { DaemonClient } from "../../../client/client.ts";
import { isFromDaemon } from "../../../client/errors.ts";
import type { ClusterStatus } from "../../api/status.ts";
import type { Access } from "../access.ts";
import { Changes } from "./changes.ts";
import { SharedConnection, childOfAll } from "./connection.ts";
import type { Identity } from "./identity.ts";
import { readPast } from "./past.ts";
import { NO_RESPONSE, type Problem, problemOf } from "./problem.ts";
import type { Snapshot } from "../../../client/queries/snapshot.ts";
import { watchCluster } from "./watch.ts";

/** An interruption is reported after this long, so that an election or a daemon restart does not show. */
const GRACE_MS = 5_000;
const RETRY = { firstMs: 100, maxMs: 3_000, random: systemRandom } as const;

export interface ClusterState {
  readonly snapshot: Snapshot;
  /** Set if the snapshot was read from history, at this time. */
  readonly historyAtMs?: number;
}

export class Feed {
  /** Raised when the state or the status changes. */
  readonly changes: Changes = new Changes();
  readonly #access: Access;
  readonly #clock: Clock;
  #status: ClusterStatus;
  #state: ClusterState | undefined;
  #connection: SharedConnection | undefined;
  #epoch = new AbortController();
  #identityKey: string | undefined;
  #revision = 0;
  #confirmedAtMs = 0;
  /** When the watch was lost, by the monotonic clock. Undefined while it runs. */
  #lostMs: number | undefined;
  #problem = NO_RESPONSE;
  #cancelGrace: (() => void) | undefined;

  constructor(access: Access, clock: Clock) {
    this.#access = access;
    this.#clock = clock;
    this.#status = { state: "connecting", reason: "", user: "", role: "", cluster: access.cluster };
  }

  get status(): ClusterStatus {
    return this.#status;
  }

  get state(): ClusterState | undefined {
    return this.#state;
  }

  /** Increases whenever the snapshot changes. */
  get revision(): number {
    return this.#revision;
  }

  /** Unlike the status, this is false from the start of an interruption. */
  get isCurrent(): boolean {
    return this.#state !== undefined && this.#lostMs === undefined;
  }

  /** Whether the status reports a problem. */
  get isDown(): boolean {
    return this.#status.state !== "live" && this.#status.state !== "connecting";
  }

  /** Aborts when everything that was read so far must be discarded. */
  get epoch(): AbortSignal {
    return this.#epoch.signal;
  }

  /** Returns the newest client, which stays open until the signal aborts. */
  client(signal: AbortSignal): DaemonClient {
    if (this.#connection === undefined) throw unavailable("the dashboard is not connected");
    return this.#connection.hold(signal);
  }

  /** Throws the signal's reason, or Unauthenticated if the daemon rejects the user. */
  async run(signal: AbortSignal): Promise<never> {
    const backoff = new Backoff(RETRY);
    let attempt: AbortController | undefined;
    this.#startGrace(GRACE_MS);
    try {
      for (let delayMs = 0; ; delayMs = backoff.nextMs()) {
        // The connection is replaced before the delay, so that other calls do not use the one that failed.
        const previous = attempt;
        attempt = childOfAll([signal]);
        const client = (this.#connection = new SharedConnection(this.#access, signal)).hold(attempt.signal);
        previous?.abort();
        if (delayMs > 0) await this.#clock.sleep(delayMs, signal);
        const error = await this.#watch(client, signal).catch((thrown: unknown) => thrown);
        signal.throwIfAborted();
        if (isSwarmError(error, "Unauthenticated")) throw error;
        if (this.isCurrent) backoff.reset();
        await this.#fail(error, client, signal);
      }
    } finally {
      attempt?.abort();
      this.#cancelGrace?.();
      this.#connection = this.#state = undefined;
    }
  }

  #watch(client: DaemonClient, signal: AbortSignal): Promise<never> {
    const onIdentity = ({ key, role, user }: Identity): void => {
      // The cluster has a quorum, so a large snapshot may take its time.
      this.#cancelGrace?.();
      if (this.isCurrent) this.#confirmedAtMs = this.#clock.now();
      if (key === this.#identityKey) return;
      const isOther = this.#identityKey !== undefined;
      this.#identityKey = key;
      this.#status = { state: "connecting", reason: "", user, role, cluster: this.#access.cluster };
      if (isOther) this.#discard();
      this.changes.raise();
    };
    const onSnapshot = (snapshot: Snapshot): void => {
      this.#confirmedAtMs = this.#clock.now();
      this.#lostMs = undefined;
      this.#revision += 1;
      if (this.#state?.snapshot !== snapshot) this.#state = { snapshot };
      const { cluster, role, state, user } = this.#status;
      if (state !== "live") this.#status = { state: "live", reason: "", user, role, cluster };
      this.changes.raise();
    };
    return watchCluster({ client, clock: this.#clock, onIdentity, onSnapshot }, signal);
  }

  async #fail(error: unknown, client: DaemonClient, signal: AbortSignal): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    // A timeout has already taken as long as the grace period.
    this.#lostMs ??= isSwarmError(error, "DeadlineExceeded") ? nowMs - GRACE_MS : nowMs;
    this.#problem = problemOf(error);
    if (this.#state === undefined && this.#problem.state === "no-quorum" && isFromDaemon(error)) {
      const atMs = this.#clock.now();
      // The status explains the failure, and the next attempt reads again.
      const past = await readPast({ client, clock: this.#clock, atMs }, signal).catch(() => undefined);
      if (past !== undefined) this.#state = { snapshot: past.snapshot, historyAtMs: atMs };
    }
    const leftMs = this.#lostMs + GRACE_MS - nowMs;
    // The first connection has nothing to show meanwhile.
    if (leftMs <= 0 || this.isDown || this.#identityKey === undefined) this.#report(this.#problem);
    else this.#startGrace(leftMs);
  }

  #startGrace(ms: number): void {
    this.#cancelGrace?.();
    this.#cancelGrace = this.#clock.after(ms, () => this.#report(this.#problem));
  }

  #report(problem: Problem): void {
    this.#cancelGrace?.();
    if (problem.state === "not-manager" && this.#state !== undefined) this.#discard();
    const isHistory = this.#state?.historyAtMs !== undefined;
    const asOfMs = this.#state === undefined || isHistory ? undefined : this.#confirmedAtMs;
    this.#status = { ...this.#status, ...problem, asOfMs, isHistory };
    this.changes.raise();
  }

  #discard(): void {
    const old = this.#epoch;
    this.#state = undefined;
    this.#epoch = new AbortController();
    old.abort(unavailable("the cluster or the user's permissions have changed"));
  }
}
