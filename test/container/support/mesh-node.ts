// Runs one node's mesh as a test process in the node's network namespace, driven by the test in place of a daemon. It
// can kill itself in the middle of a step to simulate a crash.

import { type NetworkJob, NetworkWorker } from "../../../native/index.ts";
import { Mesh } from "../../../agent/network/mesh/mesh.ts";
import type { NetworkTable, TableChanges } from "../../../agent/network/component.ts";
import { HostForwarding } from "../../../agent/network/host/forwarding.ts";
import { systemClock } from "../../../proto/base/clock.ts";
import { createLogger } from "../../../proto/base/log.ts";
import type { EndpointEntry, NetworkEntry, NodeEntry, ServiceEntry } from "../../../proto/gen/networks.ts";
import { reservedPorts } from "../../../proto/model/network/reserved-ports.ts";
import { answerCalls } from "./remote.ts";

export interface MeshRows {
  readonly networks: readonly NetworkEntry[];
  readonly nodes: readonly NodeEntry[];
  readonly services: readonly ServiceEntry[];
  readonly endpoints: readonly EndpointEntry[];
}

export interface MeshNodeStart {
  readonly dir: string;
  readonly nodeId: string;
  readonly addr: string;
  readonly rows: MeshRows;
  /** The process kills itself before its nth kernel request. By default it never does. */
  readonly dieAt?: number;
}

export interface MeshAttach {
  readonly taskId: string;
  readonly pid: number;
  readonly rows: MeshRows;
}

const ALL: TableChanges = { networks: new Set(), nodes: new Set(), services: new Set(), endpoints: new Set() };
const logged: string[] = [];

class MortalWorker extends NetworkWorker {
  left: number = Number.POSITIVE_INFINITY;

  override async run(jobs: readonly NetworkJob[]): ReturnType<NetworkWorker["run"]> {
    this.#age();
    return super.run(jobs);
  }

  override async act(act: Parameters<NetworkWorker["act"]>[0]): ReturnType<NetworkWorker["act"]> {
    this.#age();
    return super.act(act);
  }

  #age(): void {
    this.left -= 1;
    if (this.left <= 0) process.kill(process.pid, "SIGKILL");
  }
}

const worker = new MortalWorker();
let mesh: Mesh | undefined;

function bound(): AbortSignal {
  return AbortSignal.timeout(60_000);
}

function started(): Mesh {
  if (mesh === undefined) throw new Error("the mesh is not started");
  return mesh;
}

function tableOf(rows: MeshRows): NetworkTable {
  return {
    networks: new Map(rows.networks.map((each) => [each.id, each])),
    nodes: new Map(rows.nodes.map((each) => [each.id, each])),
    services: new Map(rows.services.map((each) => [each.id, each])),
    endpoints: new Map(rows.endpoints.map((each) => [each.taskId, each])),
  };
}

function attach({ taskId, pid, rows }: MeshAttach): Promise<void> {
  const attachments = rows.networks.map((network) => ({
    network,
    addresses: rows.endpoints
      .filter((each) => each.taskId === taskId)
      .flatMap(({ addresses }) => addresses.map(({ address }) => address)),
  }));
  return started().attach({ containerId: taskId, taskId, pid, attachments, dnsServers: [] }, tableOf(rows), bound());
}

answerCalls({
  async start({ dir, nodeId, addr, rows, dieAt }: MeshNodeStart) {
    const write = (line: string): void => void logged.push(line);
    const logger = createLogger({ component: "mesh", level: "info", now: () => 0, write });
    // The default bridge does this in the daemon. These tests have a stand-in for it, and no rules but the mesh's.
    const forwarding = new HostForwarding({ worker, dir, logger, ipForwardNoDrop: true, bridges: () => [] });
    await forwarding.ensure();
    await forwarding.metadata.remove();
    worker.left = dieAt ?? Number.POSITIVE_INFINITY;
    const dataPath = { addr, port: 4_789, mtu: 1_500 };
    mesh = new Mesh({
      worker,
      dir,
      clock: systemClock,
      logger,
      nodeId,
      dataPath,
      ownPorts: reservedPorts({ listeners: [], dataPathPort: 0 }),
    });
    await mesh.start(tableOf(rows), bound());
  },
  apply: (rows: MeshRows) => started().apply(tableOf(rows), ALL, bound()),
  attach,
  detach: (taskId: string) => started().detach(taskId, bound()),
  repair: (rows: MeshRows) => started().repair(tableOf(rows), bound()),
  stop: ({ remove }: { readonly remove: boolean }) => started().stop({ remove }, bound()),
  /** Cancels the planned crash. */
  live: () => void (worker.left = Number.POSITIVE_INFINITY),
  logged: () => logged.splice(0),
});
