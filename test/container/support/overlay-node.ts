// Runs one node's overlay networks and virtual IPs as a test process in the node's network namespace, driven by the
// test in place of a daemon.

import { dirname } from "node:path";
import { NetworkWorker } from "../../../native/index.ts";
import { Macvlans } from "../../../agent/network/device/macvlan.ts";
import { DirectNetworks } from "../../../agent/network/direct/direct.ts";
import { Overlay } from "../../../agent/network/overlay/overlay.ts";
import { VirtualAddresses } from "../../../agent/network/vip/vip.ts";
import type { NetworkComponent, NetworkTable, TableChanges } from "../../../agent/network/component.ts";
import { HostForwarding } from "../../../agent/network/host/forwarding.ts";
import { WireguardTunnel } from "../../../agent/network/tunnel/tunnel.ts";
import { systemClock } from "../../../proto/base/clock.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import type { MeshAttach, MeshNodeStart, MeshRows } from "./mesh-node.ts";
import { answerCalls } from "./remote.ts";

const NONE: TableChanges = { networks: new Set(), nodes: new Set(), services: new Set(), endpoints: new Set() };
const worker = new NetworkWorker();
let parts: readonly NetworkComponent[] = [];

function bound(): AbortSignal {
  return AbortSignal.timeout(60_000);
}

function tableOf(rows: MeshRows): NetworkTable {
  return {
    networks: new Map(rows.networks.map((each) => [each.id, each])),
    nodes: new Map(rows.nodes.map((each) => [each.id, each])),
    services: new Map(rows.services.map((each) => [each.id, each])),
    endpoints: new Map(rows.endpoints.map((each) => [each.taskId, each])),
  };
}

answerCalls({
  /** Returns what the node would report about its tunnel, if a network is encrypted. */
  async start({ dir, nodeId, addr, rows }: MeshNodeStart) {
    await new HostForwarding({ worker, dir, logger: silentLogger, bridges: () => [] }).ensure();
    const dataPath = { addr, port: 4_789, mtu: 1_500 };
    const tunnel = rows.networks.some(({ encrypted }) => encrypted)
      ? new WireguardTunnel({ worker, runDir: dirname(dir), clock: systemClock, logger: silentLogger })
      : undefined;
    parts = [
      ...(tunnel === undefined ? [] : [tunnel.component(nodeId)]),
      // One of the two nodes acts as if its kernel could neither create macvlan devices nor pass packets to user space.
      new Overlay({ worker, dir, nodeId, dataPath, ...(nodeId === "n2" ? { hasMacvlan: false } : {}) }),
      new DirectNetworks({ worker, nodeId, dataPath }),
      new Macvlans({ worker }),
      new VirtualAddresses({ clock: systemClock, worker, nodeId, ...(nodeId === "n2" ? { hasQueue: false } : {}) }),
    ];
    for (const part of parts) await part.start(tableOf(rows), bound());
    return tunnel?.support({ advertised: addr, dataPathAddr: addr });
  },
  async apply(rows: MeshRows) {
    for (const part of parts) await part.apply(tableOf(rows), NONE, bound());
  },
  async attach({ taskId, pid, rows }: MeshAttach) {
    const own = rows.endpoints.filter((each) => each.taskId === taskId).flatMap(({ addresses }) => addresses);
    const attachments = rows.networks
      .map((network) => ({
        network,
        addresses: own.filter(({ networkId }) => networkId === network.id).map(({ address }) => address),
      }))
      .filter(({ addresses }) => addresses.length > 0);
    const wiring = { containerId: taskId, taskId, pid, attachments, dnsServers: [] };
    for (const part of parts) await part.attach(wiring, tableOf(rows), bound());
  },
  async detach(taskId: string) {
    for (const part of parts) await part.detach(taskId, bound());
  },
  async repair(rows: MeshRows) {
    const found: string[] = [];
    for (const part of parts) found.push(...(await part.repair(tableOf(rows), bound())));
    return found;
  },
  async stop({ remove }: { readonly remove: boolean }) {
    for (const part of parts.toReversed()) await part.stop({ remove }, bound());
  },
});
