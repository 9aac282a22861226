// Tracks what each router serves, from its reports, and waits for routers to catch up. Nothing here is stored.

import type { Clock } from "../../../../proto/base/clock.ts";
import type { RouteStatus_Failure, RouterReport, RouterStatus } from "../../../../proto/gen/routes.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { restoreHoldOf } from "../../../../proto/model/restore.ts";
import { isDraining } from "../../routing/stored-routes.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import type { EntryKey } from "./catalog.ts";
import { NodeWaiters } from "./node-waiters.ts";
import { ROUTER_KEY, type RoutingCatalog } from "./routing-catalog.ts";
import { queueMsMax } from "./send-queue.ts";
import type { NetworkSubscription } from "./subscription.ts";

/** How long a router can delay a task's start, and a stop if the router reports an error. */
const BRIEF_MS = 3_000;
/** How long a router that makes no progress can delay stops. It is enough for a restart of its daemon. */
const STALLED_MS_MAX = 30_000;
const CERTIFICATE_MS_MAX = 15_000;

export interface RouterWatchOptions {
  readonly view: () => ReadTx;
  readonly clock: Clock;
  readonly catalog: Pick<RoutingCatalog, "routerIds" | "isRouter">;
  /** Returns the node's table stream, if it is open. */
  readonly subscriptionOf: (nodeId: string) => NetworkSubscription | undefined;
}

interface Reported {
  /** The stream that `sequence` counts in. */
  readonly subscription: NetworkSubscription;
  readonly sequence: number;
  readonly draining: ReadonlySet<string>;
  readonly error: string;
  /** By route id. */
  readonly routeErrors: ReadonlyMap<string, string>;
  readonly atMs: number;
}

/** Returns the monotonic time until which the router is worth waiting for, or undefined if it is done. */
type Outstanding = (node: NormalizedNode) => number | undefined;

export class RouterWatch {
  readonly #options: RouterWatchOptions;
  /** By node id. */
  readonly #reported = new Map<string, Reported>();
  /** When a wait first found the router behind, by node id. Any progress clears it. */
  readonly #behindSinceMs = new Map<string, number>();
  readonly #waiters: NodeWaiters;

  constructor(options: RouterWatchOptions) {
    this.#options = options;
    this.#waiters = new NodeWaiters(options.clock);
  }

  /** Returns false if the node is not a router, as when it has just stopped being one. */
  take(nodeId: string, report: RouterReport): boolean {
    const { appliedSequence, drainingTaskIds, error } = report;
    const { catalog, clock, subscriptionOf } = this.#options;
    if (!catalog.isRouter(nodeId)) return false;
    const subscription = subscriptionOf(nodeId);
    // A greater sequence belongs to an earlier stream.
    if (subscription === undefined || appliedSequence > subscription.sequence) return true;
    const before = this.#current(nodeId);
    const isCurrent = appliedSequence === subscription.sequence;
    if (isCurrent || appliedSequence > (before?.sequence ?? 0)) this.#behindSinceMs.delete(nodeId);
    const draining = new Set(drainingTaskIds);
    const routeErrors = new Map(report.routeErrors.map(({ message, routeId }) => [routeId, message]));
    const atMs = clock.monotonicMs();
    this.#reported.set(nodeId, { subscription, sequence: appliedSequence, draining, error, routeErrors, atMs });
    subscription.forgetThrough(appliedSequence);
    this.wake(nodeId);
    return true;
  }

  /** Call this when the set of routers may have changed. */
  observe(): void {
    for (const known of [this.#reported, this.#behindSinceMs])
      for (const nodeId of known.keys()) if (!this.#options.catalog.isRouter(nodeId)) known.delete(nodeId);
    this.wake();
  }

  /** Call this when the state of one router, or of any, may have changed. */
  wake(nodeId?: string): void {
    if (nodeId === undefined) this.#waiters.wakeAll();
    else this.#waiters.wake(nodeId);
  }

  /** The routers whose nodes are not down. */
  live(): readonly NormalizedNode[] {
    return this.#nodes().filter((node) => !isDown(node));
  }

  pending(keys: readonly EntryKey[]): readonly string[] {
    return this.live().flatMap(({ id }) => (this.#serves(id, keys) ? [] : id));
  }

  failures(routeId: string): readonly RouteStatus_Failure[] {
    return this.live().flatMap(({ id }) => {
      const message = this.#current(id)?.routeErrors.get(routeId);
      return message === undefined ? [] : { nodeId: id, message };
    });
  }

  statuses(): readonly RouterStatus[] {
    return this.#nodes().map((node) => ({
      nodeId: node.id,
      hostname: node.description.hostname,
      error: isDown(node) ? "the node is down" : (this.#current(node.id)?.error ?? ""),
      down: isDown(node),
      // This is set only once the health URL fails, because `node drain` counts its delay from then.
      draining: isDraining(node) && (isDown(node) || this.#serves(node.id, [])),
    }));
  }

  /** Waits briefly until the routers serve these entries. Returns the ids of those that do not. */
  untilServed(keys: readonly EntryKey[], signal: AbortSignal): Promise<readonly string[]> {
    const outstanding: Outstanding = ({ id }) =>
      this.#serves(id, keys) ? undefined : this.#behind(id) + this.#briefMs();
    return this.#until(outstanding, { ms: this.#briefMs(), signal });
  }

  /** Waits for every router, because the CA may send its challenge request to any of them. */
  untilCertificateServed(certificateId: string, signal: AbortSignal): Promise<readonly string[]> {
    const keys: readonly EntryKey[] = [`certificate/${certificateId}`];
    return this.#until(({ id }) => (this.#serves(id, keys) ? undefined : Infinity), { ms: CERTIFICATE_MS_MAX, signal });
  }

  /**
   * Waits until no router sends requests to a withdrawn task, and for up to `ms` until none has a request open. Returns
   * the ids of those that may.
   */
  untilDrained(
    taskId: string,
    { ms, signal }: { readonly ms: number; readonly signal: AbortSignal },
  ): Promise<readonly string[]> {
    const endMs = this.#options.clock.monotonicMs() + ms;
    const outstanding: Outstanding = ({ id }) => {
      const reported = this.#current(id);
      if (reported === undefined || !this.#serves(id, [`endpoint/${taskId}`]))
        return this.#behind(id) + ((reported?.error ?? "") === "" ? STALLED_MS_MAX : this.#briefMs());
      return reported.draining.has(taskId) ? Math.min(endMs, reported.atMs + STALLED_MS_MAX) : undefined;
    };
    return this.#until(outstanding, { ms: Math.max(ms, this.#briefMs()), signal });
  }

  async #until(
    outstanding: Outstanding,
    { ms, signal }: { readonly ms: number; readonly signal: AbortSignal },
  ): Promise<readonly string[]> {
    const { catalog, clock, view } = this.#options;
    const endMs = clock.monotonicMs() + ms;
    const leftMs = (node: NormalizedNode | undefined): number =>
      node === undefined || isDown(node) || !catalog.isRouter(node.id)
        ? 0
        : Math.min(endMs, outstanding(node) ?? -Infinity) - clock.monotonicMs();
    for (;;) {
      const late = this.live().filter((node) => outstanding(node) !== undefined);
      if (late.every((node) => leftMs(node) <= 0)) return late.map(({ id }) => id);
      for (const { id } of late)
        for (let waitMs; (waitMs = leftMs(view().nodes.get(id))) > 0;)
          await this.#waiters.wait(id, signal, Math.ceil(waitMs));
    }
  }

  #briefMs(): number {
    return BRIEF_MS + queueMsMax(this.#options.view().nodes.count());
  }

  #serves(nodeId: string, keys: readonly EntryKey[]): boolean {
    const reported = this.#current(nodeId);
    if (reported === undefined) return false;
    return [ROUTER_KEY, ...keys].every((key) => reported.subscription.sequenceOf(key) <= reported.sequence);
  }

  /** Returns the last report, unless the node has since lost its table stream. */
  #current(nodeId: string): Reported | undefined {
    const reported = this.#reported.get(nodeId);
    return reported?.subscription === this.#options.subscriptionOf(nodeId) ? reported : undefined;
  }

  #behind(nodeId: string): number {
    const sinceMs = this.#behindSinceMs.get(nodeId) ?? this.#options.clock.monotonicMs();
    this.#behindSinceMs.set(nodeId, sinceMs);
    return sinceMs;
  }

  #nodes(): readonly NormalizedNode[] {
    const view = this.#options.view();
    // A node that a restored manager replaced will never report, but is marked down only later.
    const replaced = restoreHoldOf(view)?.replacedNodeIds ?? [];
    const ids = this.#options.catalog.routerIds().filter((id) => !replaced.includes(id));
    return ids.flatMap((id) => view.nodes.get(id) ?? []);
  }
}
