// Replaces one agent's container runtime and kernel. Tasks start as soon as the node's table has their networks.

import { randomBytes } from "node:crypto";
import type { Controller, Executor } from "../../../../agent/exec/executor.ts";
import { NetworkTableCopy } from "../../../../agent/network/table/table.ts";
import { TableWaiters } from "../../../../agent/network/table/table-waiters.ts";
import { type WithdrawTask, Withdrawals } from "../../../../agent/network/withdrawals.ts";
import type { NetworkFollower } from "../../../../agent/session-networks.ts";
import { aborted } from "../../../../proto/base/abort.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import type { PathReport } from "../../../../proto/gen/dispatcher.ts";
import type { NetworkTableMessage } from "../../../../proto/gen/networks.ts";
import { ContainerStatus, NodeDescription } from "../../../../proto/gen/objects.ts";
import { TunnelSupport_Implementation } from "../../../../proto/gen/tunnel.ts";
import { VERSION } from "../../../../proto/model/levels.ts";
import type { NormalizedTask } from "../../../../proto/model/objects.ts";

const PROBED_PEERS = 5;

export class FakeNetworks implements NetworkFollower {
  readonly table: NetworkTableCopy = new NetworkTableCopy();
  readonly waiters: TableWaiters = new TableWaiters(systemClock);
  readonly withdrawals: Withdrawals = new Withdrawals(systemClock);
  /** Whether the current session has delivered a complete table. */
  isCurrent = false;
  sessions = 0;

  take(message: NetworkTableMessage): Promise<number | undefined> {
    if (this.table.take(message) === undefined) return Promise.resolve(undefined);
    this.isCurrent = true;
    this.waiters.notify();
    return Promise.resolve(this.table.sequence);
  }

  connect(uplink: WithdrawTask | undefined): void {
    this.isCurrent = false;
    if (uplink !== undefined) this.sessions += 1;
    this.withdrawals.connect(uplink);
  }

  pathReport(): PathReport {
    return { reachedNodeIds: [...this.table.nodes.keys().take(PROBED_PEERS)], missedNodeIds: [] };
  }
}

export class FakeRuntime implements Executor {
  /** Task IDs. */
  readonly running: Set<string> = new Set();
  readonly #networks: FakeNetworks;
  readonly #description: NodeDescription;

  /** The address is also the hostname. */
  constructor(addr: string, networks: FakeNetworks) {
    this.#networks = networks;
    const publicKey = randomBytes(32).toString("base64");
    this.#description = NodeDescription.create({
      hostname: addr,
      engineVersion: VERSION,
      platform: { os: "linux", architecture: "x86_64" },
      resources: { nanoCpus: 16e9, memoryBytes: 2 ** 36 },
      dataPath: { addr, mtu: 1_500, subnets: ["10.78.0.0/16"] },
      tunnel: { implementation: TunnelSupport_Implementation.KERNEL, publicKey, localAddr: addr, ownAddrs: [addr] },
      volumeSupport: { rsync: true },
    });
  }

  describe(): Promise<NodeDescription> {
    return Promise.resolve(this.#description);
  }

  sweep(): Promise<void> {
    return Promise.resolve();
  }

  controller({ id, networks }: NormalizedTask): Promise<Controller> {
    const { table, waiters, withdrawals } = this.#networks;
    const isKnown = (): true | undefined =>
      networks.every(({ networkId }) => table.networks.has(networkId)) || undefined;
    const container = ContainerStatus.create({ containerId: randomBytes(32).toString("hex"), pid: 1_000 });
    return Promise.resolve({
      prepare: async (signal) => {
        await waiters.until(isKnown, "waiting for the task's networks", signal);
      },
      start: () => Promise.try(() => void this.running.add(id)),
      wait: (signal) => aborted(signal).then(() => signal.throwIfAborted()),
      shutdown: (signal) => withdrawals.withdraw(id, signal).finally(() => this.running.delete(id)),
      status: () => ({ container, ports: [] }),
      stream: () => {
        throw new Error("a simulated task has no streams");
      },
      remove: () => Promise.resolve(),
      update: () => undefined,
      close: () => undefined,
    });
  }
}
