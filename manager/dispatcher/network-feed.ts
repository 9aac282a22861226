// Keeps the agents' network tables up to date, and takes tasks out of them before they stop. It serves within the dispatcher's
// sessions, which it is handed.

import { isSwarmError } from "../../proto/base/errors.ts";
import { withDeadline } from "../../proto/base/abort.ts";
import type { Clock } from "../../proto/base/clock.ts";
import type { Logger } from "../../proto/base/log.ts";
import { Notice } from "../../proto/base/notice.ts";
import type { NetworkTableMessage } from "../../proto/gen/networks.ts";
import { TaskState, isServing } from "../../proto/model/task-state.ts";
import type { Store, StoreCommit } from "../store/store.ts";
import { BatchWindow } from "./batch-window.ts";
import { KeptEntries } from "./kept-entries.ts";
import { type Concern, type EntryKey, NetworkCatalog } from "./network-catalog.ts";
import { NetworkSubscription } from "./network-subscription.ts";

/** Between two messages to one node under load. */
const WINDOW_MS = 20;
const BURST = 10;
/** Longest a task is kept from running, and from stopping, by nodes that do not confirm. */
const CONFIRM_MS_MAX = 3_000;
/** The same for a stop while other tasks of the service run: an overloaded node would lose requests that they could answer. */
const HANDOVER_MS_MAX = 20_000;

/** Tasks that are named in a line of the log. */
const NAMED_MAX = 5;

export interface NetworkFeedOptions {
  readonly store: Store;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Follower {
  readonly subscription: NetworkSubscription;
  /** Raised when there is something to send. */
  readonly news: Notice;
  /** It was waited for in vain; nobody waits again until it confirms something. */
  isLate: boolean;
  /** It missed a whole handover, so stops wait only briefly for it until it confirms something. */
  isStuck: boolean;
  /** As the node said last. */
  programPorts: readonly string[];
}

export class NetworkFeed {
  readonly #options: NetworkFeedOptions;
  readonly #catalog: NetworkCatalog;
  readonly #kept: KeptEntries;
  /** By node. */
  readonly #followers = new Map<string, Follower>();
  /** Those who wait for confirmations. */
  readonly #waiting = new Set<Notice>();

  /** Follows the store until `close`. */
  constructor(options: NetworkFeedOptions) {
    this.#options = options;
    this.#catalog = new NetworkCatalog(() => options.store.view());
    this.#kept = new KeptEntries(this.#catalog, () => options.store.view());
  }

  observe({ events }: StoreCommit): void {
    for (const event of events) this.#tell(this.#catalog.observe(event));
    this.#tell(this.#kept.observe(events));
  }

  noteHost(nodeId: string, isGone: boolean): void {
    this.#tell(this.#catalog.noteHost(nodeId, isGone));
  }

  /** The table of one node, until the signal aborts. A second one of the same node takes the place of the first. */
  async *table(nodeId: string, signal: AbortSignal): AsyncGenerator<NetworkTableMessage, void, undefined> {
    const subscription = new NetworkSubscription(nodeId, this.#kept);
    const follower: Follower = { subscription, news: new Notice(), isLate: false, isStuck: false, programPorts: [] };
    const window = new BatchWindow({ clock: this.#options.clock, windowMs: WINDOW_MS, burst: BURST });
    this.#followers.set(nodeId, follower);
    try {
      for (;;) {
        signal.throwIfAborted();
        if (!follower.subscription.hasNews) {
          await follower.news.wait(signal);
          continue;
        }
        await window.turn(signal);
        const message = follower.subscription.next();
        if (message !== undefined) yield message;
        // What was marked has come to nothing that it need confirm.
        else this.#wake();
      }
    } finally {
      if (this.#followers.get(nodeId) === follower) this.#followers.delete(nodeId);
      this.#wake();
    }
  }

  /** Published ports that programs have, by the id of their node. */
  programPorts(): ReadonlyMap<string, readonly string[]> {
    return new Map([...this.#followers].map(([nodeId, { programPorts }]) => [nodeId, programPorts]));
  }

  acknowledge(nodeId: string, sequence: number, programPorts: readonly string[] = []): void {
    const follower = this.#followers.get(nodeId);
    if (follower !== undefined) {
      follower.subscription.acknowledge(sequence);
      follower.isLate = false;
      follower.isStuck = false;
      follower.programPorts = programPorts;
    }
    this.#wake();
  }

  /** Has names, virtual addresses and ports lead to tasks that run. Settles when all nodes that answer have confirmed, or after 3 s. */
  async announce(taskIds: readonly string[], signal: AbortSignal): Promise<void> {
    const { tasks } = this.#options.store.view();
    const begun = taskIds.flatMap((id) => tasks.get(id) ?? []).filter(({ status }) => status.state < TaskState.RUNNING);
    const concerns = begun.flatMap(({ id }) => this.#catalog.announce(id));
    if (concerns.length === 0) return;
    this.#tell(concerns);
    const keys = begun.flatMap(({ id, serviceId }): EntryKey[] => [`endpoint/${id}`, `service/${serviceId}`]);
    const late = await this.untilKnown(keys, signal);
    if (late.length === 0) return;
    this.#options.logger.warn("nodes did not confirm in time that they know of a task that runs", {
      tasks: taskIds.slice(0, NAMED_MAX).join(","),
      nodes: late.join(","),
    });
  }

  /** Waits as `announce` does, for these entries as they are now. The answer: ids of the nodes that have not confirmed. */
  async untilKnown(keys: readonly EntryKey[], signal: AbortSignal): Promise<readonly string[]> {
    const late = await this.#confirmed(
      ({ subscription, isLate }) => isLate || keys.every((key) => subscription.hasConfirmed(key)),
      { ms: CONFIRM_MS_MAX, signal },
    );
    for (const nodeId of late) {
      const follower = this.#followers.get(nodeId);
      if (follower !== undefined) follower.isLate = true;
    }
    return late;
  }

  /**
   * Takes the task out of every table. Settles when all connected nodes have confirmed, or at the bound. Returns the IDs of those
   * that have not.
   */
  async withdraw(taskId: string, signal: AbortSignal): Promise<readonly string[]> {
    this.#tell(this.#catalog.withdraw(taskId));
    const hasConfirmed = ({ subscription }: Follower): boolean => !subscription.mayLeadTo(taskId);
    let late = await this.#confirmed(hasConfirmed, { ms: CONFIRM_MS_MAX, signal });
    if (late.length > 0 && this.#hasRunningPeer(taskId)) {
      const bound = { ms: HANDOVER_MS_MAX - CONFIRM_MS_MAX, signal };
      await this.#confirmed((follower) => follower.isStuck || hasConfirmed(follower), bound);
      late = this.#unconfirmed(hasConfirmed);
      for (const follower of this.#followers.values()) follower.isStuck ||= !hasConfirmed(follower);
    }
    if (late.length > 0)
      this.#options.logger.warn("nodes did not confirm in time that nothing new is led to a task", {
        task: taskId,
        nodes: late.join(","),
      });
    return late;
  }

  #hasRunningPeer(taskId: string): boolean {
    const { tasks } = this.#options.store.view();
    const serviceId = tasks.get(taskId)?.serviceId;
    return serviceId !== undefined && tasks.byService(serviceId).some((task) => task.id !== taskId && isServing(task));
  }

  #unconfirmed(hasConfirmed: (follower: Follower) => boolean): readonly string[] {
    return [...this.#followers].flatMap(([nodeId, follower]) => (hasConfirmed(follower) ? [] : nodeId));
  }

  /** Waits until all who follow have confirmed, within the bound. The answer: ids of the nodes that have not. */
  async #confirmed(
    hasConfirmed: (follower: Follower) => boolean,
    { ms, signal }: { readonly ms: number; readonly signal: AbortSignal },
  ): Promise<readonly string[]> {
    const notice = new Notice();
    this.#waiting.add(notice);
    try {
      await withDeadline({ clock: this.#options.clock, ms, what: "confirmation", parent: signal }, async (soon) => {
        while (this.#unconfirmed(hasConfirmed).length > 0) await notice.wait(soon);
      });
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
    } finally {
      this.#waiting.delete(notice);
    }
    return this.#unconfirmed(hasConfirmed);
  }

  #tell(concerns: readonly Concern[]): void {
    for (const { keys, nodeIds } of concerns) {
      const ids = nodeIds === "all" ? this.#followers.keys() : nodeIds;
      for (const nodeId of ids) {
        const follower = this.#followers.get(nodeId);
        follower?.subscription.mark(keys);
        follower?.news.raise();
      }
    }
  }

  #wake(): void {
    for (const notice of this.#waiting) notice.raise();
  }
}
