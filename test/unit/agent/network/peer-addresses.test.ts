// A node's entry in the network table may hold no valid address: gRPC names a peer "unknown" once its connection has
// closed, and managers store that name. Other nodes must skip such an entry.

import assert from "node:assert/strict";
import { test } from "node:test";
import { planDirect } from "../../../../agent/network/direct/plan.ts";
import { DataPaths } from "../../../../agent/network/path/data-path.ts";
import { NetworkDiagnostics, type NetworkDiagnosticsOptions } from "../../../../agent/network/path/diagnostics.ts";
import { EndpointEntry, NetworkEntry, NodeEntry } from "../../../../proto/gen/networks.ts";
import { DataPath } from "../../../../proto/gen/objects.ts";

const ADDRESSES = { self: "192.0.2.1", good: "192.0.2.2", empty: "", closed: "unknown" };
const ids = Object.keys(ADDRESSES);
const table = {
  networks: new Map([["net", NetworkEntry.create({ id: "net", subnets: ["10.1.0.0/24"] })]]),
  nodes: new Map(Object.entries(ADDRESSES).map(([id, dataPathAddr]) => [id, NodeEntry.create({ id, dataPathAddr })])),
  services: new Map(),
  endpoints: new Map(
    ids.map((nodeId, at) => [
      nodeId,
      EndpointEntry.create({ nodeId, addresses: [{ networkId: "net", address: `10.1.0.${at + 1}/24` }] }),
    ]),
  ),
};

test("a direct network has no route via a node without a valid address", () => {
  const uplink = { index: 2, address: `${ADDRESSES.self}/24`, mtu: 1_500 };
  const { beyond, routes } = planDirect(table, { used: new Set(["net"]), nodeId: "self", uplink });
  assert.deepEqual(Object.fromEntries(routes), { "10.1.0.0/24": undefined, "10.1.0.2/32": ADDRESSES.good });
  assert.deepEqual(beyond, ["closed", "empty"]);
});

test("paths are measured only to nodes with a valid address", async (t) => {
  const describe = t.mock.method(DataPaths.prototype, "describe", () => Promise.resolve(DataPath.create()));
  const address = { advertised: ADDRESSES.self, dataPathAddr: "" };
  const node: NetworkDiagnosticsOptions["node"] = () => ({
    id: "self",
    address,
    self: undefined,
    table,
    components: [],
  });
  await new NetworkDiagnostics({ node } as NetworkDiagnosticsOptions).dataPath();
  assert.deepEqual(describe.mock.calls[0]?.arguments[0]?.peers, [ADDRESSES.good]);
});
