// Streams network table updates to agents within their dispatcher sessions, and withdraws tasks from the tables before
// they stop.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import { withDeadline } from "../../../../proto/base/abort.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import type { Logger } from "../../../../proto/base/log.ts";
import { Notifier } from "../../../../proto/base/notifier.ts";
import { shortList } from "../../../../proto/base/text.ts";
import type { NetworkTableMessage } from "../../../../proto/gen/networks.ts";
import type { NodeTunnel } from "../../../../proto/gen/tunnel-control.ts";
import { drainLimitMs } from "../../../../proto/model/routes/drain.ts";
import { TaskState, isServing } from "../../../../proto/model/task/state.ts";
import type { Entry } from "../../../../proto/model/network/entry-id.ts";
import type { Store, StoreCommit } from "../../../persistence/store/store.ts";
import { BatchWindow } from "../batch-window.ts";
import { KeptEntries } from "../restore/kept-entries.ts";
import { type TableInvalidation, type EntryKey, NetworkCatalog } from "./catalog.ts";
import { endpointLocation } from "./entries.ts";
import { NodeWaiters } from "./node-waiters.ts";
import { RouterWatch } from "./router-watch.ts";
import { RoutingCatalog } from "./routing-catalog.ts";
import { SendQueue, queueMsMax } from "./send-queue.ts";
import { NetworkSubscription } from "./subscription.ts";

/** Interval between messages to one node under load. */
const WINDOW_MS = 20;
const BURST = 10;
/** A node that is this many messages behind gets further changes in one message, once it acknowledges. */
const UNACKNOWLEDGED_MAX = 2;
/**
 * Limits that wait, because a node acknowledges nothing after a kernel error, and the next change may fix the error.
 */
const ACKNOWLEDGE_MS_MAX = 1_000;
/** How long unresponsive nodes can delay a task's start or stop, besides the time in the send queue. */
const CONFIRM_MS_MAX = 3_000;
/**
 * The longer limit for a stop while other tasks of the service run. An overloaded node would otherwise drop requests
 * that those tasks could serve.
 */
const HANDOVER_MS_MAX = 20_000;
/** How long stops still wait for a node whose stream ended. Its kernel keeps routing while it reconnects. */
const RECONNECT_MS = 3_000;

/** Limit on ids in one log line. */
const NAMED_MAX = 5;

export interface NetworkFeedOptions {
  readonly store: Store;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Aborts when this manager stops leading. */
  readonly signal: AbortSignal;
}

interface Subscriber {
  readonly subscription: NetworkSubscription;
  /** Notified when there is something to send. */
  readonly changed: Notifier;
  isConnected: boolean;
  /** Set when a wait for this node timed out. It is not waited for again until it acknowledges something. */
  isLate: boolean;
  /** Set when the node missed a full handover. Stops wait only briefly for it until it acknowledges something. */
  isStuck: boolean;
  /** As last reported by the node. */
  programPorts: readonly string[];
  tunnelError: string;
}

export class NetworkFeed {
  readonly routers: RouterWatch;
  readonly #options: NetworkFeedOptions;
  readonly #catalog: NetworkCatalog;
  readonly #kept: KeptEntries;
  readonly #routing: RoutingCatalog;
  /** By node id. */
  readonly #subscribers = new Map<string, Subscriber>();
  /** Callers waiting for acknowledgements. */
  readonly #waiters: NodeWaiters;
  /** The table of a node without tasks, which the subscriptions share. */
  readonly #common = new Map<EntryKey, Entry>();
  readonly #queue: SendQueue;

  constructor(options: NetworkFeedOptions) {
    this.#options = options;
    this.#catalog = new NetworkCatalog(() => options.store.view());
    this.#kept = new KeptEntries(this.#catalog, () => options.store.view());
    this.#routing = new RoutingCatalog(
      this.#kept,
      () => options.store.view(),
      () => this.#invalidate(this.#routing.observe([])),
    );
    this.#waiters = new NodeWaiters(options.clock);
    this.#queue = new SendQueue(options.clock);
    this.#updateCommon(this.#kept.keysFor(""));
    this.routers = new RouterWatch({
      view: () => options.store.view(),
      clock: options.clock,
      catalog: this.#routing,
      subscriptionOf: (nodeId) => {
        const subscriber = this.#subscribers.get(nodeId);
        return subscriber?.isConnected === true ? subscriber.subscription : undefined;
      },
    });
  }

  observe({ events }: StoreCommit): void {
    this.#invalidate([...this.#catalog.observe(events), ...this.#kept.observe(events)]);
    const routing = this.#routing.observe(events);
    this.#invalidate(routing);
    if (routing.length > 0) this.routers.observe();
    else if (events.some(({ kind }) => kind === "node" || kind === "cluster")) this.routers.wake();
  }

  noteHost(nodeId: string, isGone: boolean): void {
    this.#invalidate(this.#catalog.noteHost(nodeId, isGone));
  }

  /** Streams one node's table until the signal aborts. A new stream for the same node replaces the old one. */
  async *table(
    nodeId: string,
    signal: AbortSignal,
    heldDigests: readonly number[] = [],
  ): AsyncGenerator<NetworkTableMessage, void, undefined> {
    const previous = this.#subscribers.get(nodeId)?.subscription;
    const subscription = new NetworkSubscription(nodeId, this.#routing, {
      common: this.#common,
      previous,
      heldDigests,
    });
    const subscriber: Subscriber = {
      subscription,
      changed: new Notifier(),
      isConnected: true,
      isLate: false,
      isStuck: false,
      programPorts: [],
      tunnelError: "",
    };
    const window = new BatchWindow({ clock: this.#options.clock, windowMs: WINDOW_MS, burst: BURST });
    this.#subscribers.set(nodeId, subscriber);
    try {
      for (;;) {
        signal.throwIfAborted();
        if (!subscriber.subscription.hasChanges) {
          await subscriber.changed.wait(signal);
          continue;
        }
        await window.turn(signal);
        if (subscription.unacknowledged >= UNACKNOWLEDGED_MAX)
          await this.#waiters.wait(nodeId, signal, ACKNOWLEDGE_MS_MAX);
        await this.#queue.turn(signal);
        const message = subscriber.subscription.next();
        // For marked entries that did not change, the node has nothing to acknowledge.
        this.#wake(nodeId);
        if (message !== undefined) yield message;
      }
    } finally {
      this.#disconnect(nodeId, subscriber);
    }
  }

  #disconnect(nodeId: string, subscriber: Subscriber): void {
    subscriber.isConnected = false;
    subscriber.programPorts = [];
    this.#wake(nodeId);
    const forget = (): void => {
      if (this.#subscribers.get(nodeId) === subscriber) this.#subscribers.delete(nodeId);
      this.#wake(nodeId);
    };
    void this.#options.clock.sleep(RECONNECT_MS, this.#options.signal).then(forget, forget);
  }

  /** Returns the published ports that other processes occupy, by node id. */
  programPorts(): ReadonlyMap<string, readonly string[]> {
    return new Map([...this.#subscribers].map(([nodeId, { programPorts }]) => [nodeId, programPorts]));
  }

  /** Returns the node's end of the tunnel, and whether the node has applied everyone's. */
  tunnelOf(nodeId: string): Pick<NodeTunnel, "entry" | "applied" | "error"> {
    const subscriber = this.#subscribers.get(nodeId);
    const applied = subscriber?.isConnected === true && subscriber.subscription.hasConfirmedTopology();
    return { entry: this.#catalog.tunnelOf(nodeId), applied, error: applied ? subscriber.tunnelError : "" };
  }

  acknowledge(
    nodeId: string,
    sequence: number,
    { programPorts = [], tunnelError = "" }: Partial<Pick<Subscriber, "programPorts" | "tunnelError">> = {},
  ): void {
    const subscriber = this.#subscribers.get(nodeId);
    if (subscriber !== undefined) {
      subscriber.subscription.acknowledge(sequence);
      if (!this.#routing.isRouter(nodeId)) subscriber.subscription.forgetThrough(sequence);
      subscriber.isLate = false;
      subscriber.isStuck = false;
      subscriber.programPorts = programPorts;
      subscriber.tunnelError = tunnelError;
    }
    this.#wake(nodeId);
  }

  /**
   * Routes names, virtual IPs and ports to tasks that started running. Resolves when all responsive nodes have
   * acknowledged, or after 3 s.
   */
  async announce(taskIds: readonly string[], signal: AbortSignal): Promise<void> {
    const { tasks } = this.#options.store.view();
    const begun = taskIds.flatMap((id) => tasks.get(id) ?? []).filter(({ status }) => status.state < TaskState.RUNNING);
    const concerns = begun.flatMap(({ id }) => this.#catalog.announce(id));
    if (concerns.length === 0) return;
    this.#invalidate(concerns);
    const keys = begun.flatMap(({ id, serviceId }): EntryKey[] => [`endpoint/${id}`, `service/${serviceId}`]);
    const routed = begun.flatMap(({ id, routeTargets }): EntryKey[] => (routeTargets ? [`endpoint/${id}`] : []));
    const late = await allOf([
      this.untilKnown(keys, signal),
      ...(routed.length === 0 ? [] : [this.routers.untilServed(routed, signal)]),
    ]);
    if (late.length === 0) return;
    this.#options.logger.warn("timed out waiting for nodes to start routing to a task", {
      tasks: shortList(taskIds, NAMED_MAX),
      nodes: shortList(late, NAMED_MAX),
    });
  }

  /**
   * Waits like `announce` for the current version of these entries. Returns the ids of nodes that have not
   * acknowledged.
   */
  async untilKnown(keys: readonly EntryKey[], signal: AbortSignal): Promise<readonly string[]> {
    const late = await this.#confirmed(
      ({ subscription, isConnected, isLate }) =>
        !isConnected || isLate || keys.every((key) => subscription.hasConfirmed(key)),
      { ms: CONFIRM_MS_MAX + queueMsMax(this.#subscribers.size), signal, nodeIds: this.#catalog.nodesFor(keys) },
    );
    for (const nodeId of late) {
      const subscriber = this.#subscribers.get(nodeId);
      if (subscriber !== undefined) subscriber.isLate = true;
      this.#waiters.wake(nodeId);
    }
    return late;
  }

  /**
   * Withdraws the task from every table and waits until all connected and reconnecting nodes acknowledge or the timeout
   * expires. For a routed task, also waits until the routers have finished its requests. Returns the ids of nodes that
   * may still use it.
   */
  async withdraw(taskId: string, signal: AbortSignal, waitedMs = 0): Promise<readonly string[]> {
    this.#invalidate(this.#catalog.withdraw(taskId));
    return allOf([this.#untilWithdrawn(taskId, signal), this.#untilDrained(taskId, signal, waitedMs)]);
  }

  async #untilDrained(taskId: string, signal: AbortSignal, waitedMs: number): Promise<readonly string[]> {
    const { services, tasks } = this.#options.store.view();
    const task = tasks.get(taskId);
    if (task?.routeTargets === undefined || endpointLocation(task) === undefined) return [];
    const ms = drainLimitMs(services.get(task.serviceId)) - Math.max(0, waitedMs);
    const late = await this.routers.untilDrained(taskId, { ms, signal });
    if (late.length > 0)
      this.#options.logger.warn("timed out waiting for routers to finish a task's requests", {
        task: taskId,
        nodes: shortList(late, NAMED_MAX),
      });
    return late;
  }

  async #untilWithdrawn(taskId: string, signal: AbortSignal): Promise<readonly string[]> {
    const hasConfirmed = ({ subscription }: Subscriber): boolean => !subscription.mayLeadTo(taskId);
    let late = await this.#confirmed(hasConfirmed, { ms: CONFIRM_MS_MAX + queueMsMax(this.#subscribers.size), signal });
    if (late.length > 0 && this.#hasRunningPeer(taskId)) {
      const bound = { ms: HANDOVER_MS_MAX - CONFIRM_MS_MAX, signal };
      await this.#confirmed((subscriber) => subscriber.isStuck || hasConfirmed(subscriber), bound);
      late = this.#unconfirmed(hasConfirmed);
      for (const subscriber of this.#subscribers.values()) subscriber.isStuck ||= !hasConfirmed(subscriber);
      for (const nodeId of late) this.#waiters.wake(nodeId);
    }
    if (late.length > 0)
      this.#options.logger.warn("timed out waiting for nodes to stop routing to a task", {
        task: taskId,
        nodes: shortList(late, NAMED_MAX),
      });
    return late;
  }

  #hasRunningPeer(taskId: string): boolean {
    const { tasks } = this.#options.store.view();
    const serviceId = tasks.get(taskId)?.serviceId;
    return serviceId !== undefined && tasks.byService(serviceId).some((task) => task.id !== taskId && isServing(task));
  }

  #unconfirmed(
    hasConfirmed: (subscriber: Subscriber) => boolean,
    nodeIds: Iterable<string> = "all",
  ): readonly string[] {
    return [...(nodeIds === "all" ? this.#subscribers.keys() : nodeIds)].filter((nodeId) => {
      const subscriber = this.#subscribers.get(nodeId);
      return subscriber !== undefined && !hasConfirmed(subscriber);
    });
  }

  /** Waits up to `ms` for these nodes, or all, to acknowledge. Returns the ids of those that have not. */
  async #confirmed(
    hasConfirmed: (subscriber: Subscriber) => boolean,
    {
      ms,
      nodeIds,
      signal,
    }: { readonly ms: number; readonly signal: AbortSignal; readonly nodeIds?: TableInvalidation["nodeIds"] },
  ): Promise<readonly string[]> {
    const pending = (): readonly string[] => this.#unconfirmed(hasConfirmed, nodeIds);
    try {
      await withDeadline({ clock: this.#options.clock, ms, what: "confirmation", parent: signal }, async (soon) => {
        for (let ids = pending(); ids.length > 0; ids = pending())
          for (const id of ids)
            while (this.#unconfirmed(hasConfirmed, [id]).length > 0) await this.#waiters.wait(id, soon);
      });
      return [];
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
      return pending();
    }
  }

  #invalidate(concerns: readonly TableInvalidation[]): void {
    const common = [...new Set(concerns.flatMap(({ keys, nodeIds }) => (nodeIds === "all" ? keys : [])))];
    if (common.length > 0)
      for (const { changed, subscription } of this.#subscribers.values()) {
        subscription.markCommon(common);
        changed.raise();
      }
    this.#updateCommon(common);
    for (const { keys, nodeIds } of concerns)
      for (const nodeId of nodeIds === "all" ? [] : nodeIds) {
        const subscriber = this.#subscribers.get(nodeId);
        subscriber?.subscription.mark(keys);
        subscriber?.changed.raise();
      }
  }

  /** Invariant: every subscription has marked these keys. */
  #updateCommon(keys: readonly EntryKey[]): void {
    for (const key of keys) {
      const entry = this.#kept.entryFor("", key);
      if (entry === undefined) this.#common.delete(key);
      else this.#common.set(key, entry);
    }
  }

  #wake(nodeId: string): void {
    this.#waiters.wake(nodeId);
    this.routers.wake(nodeId);
  }
}

/** Returns the node ids of all the waits, each once. */
async function allOf(waits: readonly Promise<readonly string[]>[]): Promise<readonly string[]> {
  return [...new Set((await Promise.all(waits)).flat())];
}
