// The dispatcher and the control API over one in-memory store, with agents that register and follow the network table.

import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { NetworkTableCopy } from "../../../agent/network/table/table.ts";
import type { ClusterControl } from "../../../manager/mechanisms/calls/cluster-control.ts";
import { createControl } from "../../../manager/control/create-control.ts";
import { Dispatcher } from "../../../manager/mechanisms/dispatcher/dispatcher.ts";
import type { HostsOptions } from "../../../manager/mechanisms/dispatcher/liveness/node-liveness.ts";
import { StreamBroker } from "../../../manager/mechanisms/dispatcher/stream-broker.ts";
import type { Store } from "../../../manager/persistence/store/store.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import { seededRandom } from "../../../proto/base/random.ts";
import { UpdateClusterRequest } from "../../../proto/gen/control.ts";
import type { EncryptionInUse } from "../../../proto/gen/dispatcher.ts";
import { NodeDescription } from "../../../proto/gen/objects.ts";
import { ClusterSpec } from "../../../proto/gen/specs.ts";
import { missingNetworks } from "../../../manager/mechanisms/allocator/predefined-networks.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { addCluster, addNode, memoryStore } from "../manager/cluster-state.ts";
import { ManualClock, settled } from "../time/manual-clock.ts";
import { LOCAL } from "./network-control.ts";
import { leaderDefaults } from "./leader-defaults.ts";

export interface Agent {
  readonly table: NetworkTableCopy;
  readonly sessionId: string;
  readonly context: CallContext;
  acknowledge(tunnelError?: string): Promise<unknown>;
}

export class TunnelCluster {
  readonly clock: ManualClock = new ManualClock();
  readonly store: Store = memoryStore(this.clock);
  dispatcher: Dispatcher;
  readonly control: ClusterControl;
  readonly #newDispatcher: () => Dispatcher;
  #stop = new AbortController();
  readonly #work: Promise<unknown>[] = [];
  readonly #sessionIds = new Map<string, string>();

  private constructor(hosts: HostsOptions | undefined) {
    const { clock, store } = this;
    const random = seededRandom(7);
    const streams = new StreamBroker({ clock, random });
    this.#newDispatcher = () => new Dispatcher({ store, clock, random, logger: silentLogger, streams, hosts });
    this.dispatcher = this.#newDispatcher();
    this.control = createControl({
      ...leaderDefaults(),
      store,
      clock,
      random,
      streams,
      members: () => [],
      rotateTokens: (rootCa) => rootCa,
      tunnelOf: (nodeId) => this.dispatcher.tunnelOf(nodeId),
    });
  }

  static async open(t: TestContext, hosts?: HostsOptions): Promise<TunnelCluster> {
    const cluster = new TunnelCluster(hosts);
    await addCluster(cluster.store);
    let ids = 0;
    await cluster.store.update((tx) => {
      for (const network of missingNetworks(tx, () => `builtin${(ids += 1)}`)) tx.networks.create(network);
    });
    cluster.#work.push(cluster.dispatcher.run(cluster.#stop.signal));
    t.after(async () => {
      cluster.#stop.abort();
      await Promise.allSettled(cluster.#work);
    });
    await settled();
    return cluster;
  }

  /** Ends all sessions and calls, and starts another dispatcher over the same store. */
  async changeLeader(): Promise<void> {
    this.#stop.abort();
    await Promise.allSettled(this.#work);
    this.#stop = new AbortController();
    this.#sessionIds.clear();
    this.dispatcher = this.#newDispatcher();
    this.#work.push(this.dispatcher.run(this.#stop.signal));
    await this.settle();
  }

  /** Registers the node, whose ID is its hostname. A node that is registered describes itself again. */
  async register(description: NodeDescription, encryption?: EncryptionInUse): Promise<Agent> {
    const nodeId = description.hostname;
    const { nodes } = this.store.view();
    const ingressAddresses = [`10.57.0.${nodes.count() + 2}/16`];
    if (nodes.get(nodeId) === undefined)
      await addNode(this.store, nodeId, { description: NodeDescription.create(), ingressAddresses });
    const caller = { kind: "node", nodeId, role: "worker", clusterId: "c1", addr: "10.0.0.5:4000" } as const;
    const context: CallContext = { caller, signal: this.#stop.signal };
    const { handlers, networkHandlers } = this.dispatcher;
    const request = { description, sessionId: this.#sessionIds.get(nodeId) ?? "", reportsTasks: true, encryption };
    const session = handlers.session(request, context)[Symbol.asyncIterator]();
    const [first] = await Promise.all([session.next(), this.settle()]);
    assert.ok(first.done !== true);
    const { sessionId } = first.value;
    this.#sessionIds.set(nodeId, sessionId);
    this.#follow({ [Symbol.asyncIterator]: () => session }, () => undefined);
    const table = new NetworkTableCopy();
    this.#follow(networkHandlers.table({ sessionId }, context), (message) => {
      table.take(message);
      // The leader holds messages back from a node that is behind. The last one is left for the test to acknowledge.
      void networkHandlers.acknowledge({ sessionId, sequence: message.appliesTo, programPorts: [] }, context);
    });
    await this.settle();
    const acknowledge = (tunnelError?: string): Promise<unknown> =>
      networkHandlers.acknowledge({ sessionId, sequence: table.sequence, programPorts: [], tunnelError }, context);
    return { table, sessionId, context, acknowledge };
  }

  /** Sends the spec as a client would that knows only these fields. */
  async update(spec: Partial<ClusterSpec> | undefined, rotateTunnelKeys?: true): Promise<void> {
    const version = this.store.view().clusters.all()[0]?.meta.version ?? 0;
    const request = { version, spec: spec && { ...ClusterSpec.create(), ...spec }, rotateTunnelKeys };
    await this.control.updateCluster({ ...UpdateClusterRequest.create(), ...request }, LOCAL);
    await this.settle();
  }

  /** Lets batched writes and table messages through. */
  async settle(): Promise<void> {
    for (let round = 0; round < 3; round += 1) {
      await settled(4);
      await this.clock.advance(100);
    }
    await settled(4);
  }

  #follow<T>(stream: AsyncIterable<T>, take: (message: T) => unknown): void {
    const read = async (): Promise<void> => {
      for await (const message of stream) take(message);
    };
    // A stream ends with an error when it is replaced or the test is over.
    this.#work.push(read().catch(() => undefined));
  }
}
