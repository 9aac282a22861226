// Tests validation of node descriptions, which other nodes receive. An invalid value is rejected by name, and an
// unusual one does not affect other nodes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Network, Node, NodeDescription, TaskStatus } from "../../../../../proto/gen/objects.ts";
import { NetworkSpec } from "../../../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../../../proto/model/defaults.ts";
import { normalizeNetwork, normalizeNode } from "../../../../../proto/model/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { allocateSubnets } from "../../../../../manager/mechanisms/addresses/subnets.ts";
import { checkDescription } from "../../../../../manager/mechanisms/dispatcher/check-description.ts";
import { pathMtu } from "../../../../../manager/mechanisms/dispatcher/network/entries.ts";
import { checkUpdates } from "../../../../../manager/mechanisms/dispatcher/status-reports.ts";

/** Only the relevant fields. The others have their defaults. */
type Said = object;

test("validates each field of a node description and names the invalid one", () => {
  const good: Said = {
    hostname: "w1",
    engineVersion: "0.2.0",
    kernelVersion: "6.1.0-amd64",
    engineLabels: { disk: "ssd" },
    platform: { os: "linux", architecture: "amd64" },
    resources: {
      nanoCpus: 4e9,
      memoryBytes: 2 ** 34,
      generic: [
        { kind: "gpu", names: ["a", "b"] },
        { kind: "fpga", count: 2 },
      ],
    },
    dataPath: { addr: "10.0.0.1", mtu: 1_000, subnets: ["0.0.0.0/0", "10.0.0.0/8", "fd00::/64"] },
  };
  assert.ok(checkDescription(NodeDescription.create(good as never)));
  const bad: readonly (readonly [Said, RegExp])[] = [
    [{ hostname: "a b" }, /reports "a b" as its hostname/],
    [{ dataPath: { mtu: 1 } }, /reports 1 as its MTU/],
    [{ dataPath: { mtu: 4_294_967_295 } }, /MTU/],
    [{ dataPath: { addr: "nowhere" } }, /reports "nowhere" as its data path address/],
    [{ dataPath: { addr: "0.0.0.0" } }, /address/],
    [{ dataPath: { addr: "224.0.0.1" } }, /address/],
    [{ dataPath: { addr: "ff02::1" } }, /address/],
    [{ dataPath: { addr: "10.0.0.1/8" } }, /address/],
    [{ dataPath: { subnets: ["10.0.0.0/8", "all"] } }, /reports "all" as its subnet/],
    [{ dataPath: { subnets: Array.from({ length: 1_001 }, () => "10.0.0.0/8") } }, /number of subnets/],
    [{ resources: { nanoCpus: -1 } }, /number of processors/],
    [{ resources: { memoryBytes: -1 } }, /memory/],
    [{ resources: { generic: [{ kind: "../x", count: 1 }] } }, /"\.\.\/x/],
    [{ kernelVersion: "\x1b[2J" }, /kernel version/],
    [{ engineLabels: { "\x07": "x" } }, /label/],
  ];
  for (const [change, message] of bad)
    assert.throws(() => checkDescription(NodeDescription.create({ ...good, ...change } as never)), {
      code: "InvalidArgument",
      message,
    });
});

test("one node's reported paths neither shrink the cluster's networks nor claim their subnets", () => {
  const node = (id: string, dataPath: object): ReturnType<typeof normalizeNode> =>
    normalizeNode(Node.create({ id, description: { hostname: id, dataPath }, status: { addr: "10.9.0.1" } }));
  // A manager of the first release could have stored this.
  assert.equal(pathMtu([node("a", { mtu: 1_500 }), node("b", { mtu: 1 })]).bare, 1_280);
  const halves = ["0.0.0.0/1", "128.0.0.0/1", "10.0.0.0/9", "10.128.0.0/9"];
  const nodes = [node("a", { subnets: halves })];
  const networks: ReturnType<typeof normalizeNetwork>[] = [];
  const view = { clusters: { all: () => [] }, networks: { all: () => networks }, nodes: { all: () => nodes } } as never;
  for (const name of ["x", "y"]) {
    const made = allocateSubnets(view, NetworkSpec.create({ name }), DEFAULTS.addressPools);
    networks.push(normalizeNetwork({ ...Network.create({ id: name }), ...made }));
  }
  assert.deepEqual(
    networks.map(({ ipam }) => ipam[0]?.subnet),
    ["10.58.0.0/20", "10.58.16.0/20"],
  );
});

test("a status must have valid addresses and ports, and its error no terminal control characters", () => {
  const report = (said: Said): readonly { readonly status: TaskStatus }[] => {
    const task = { id: "t", nodeId: "n", status: TaskStatus.create() } as never;
    const status = TaskStatus.create({ state: TaskState.FAILED, ...said } as never);
    return checkUpdates([{ taskId: "t", status }], { nodeId: "n", find: () => task });
  };
  const [update] = report({
    error: 'exec: "\x1b]0;owned\x07\x1b[2Jx":\nnot found',
    container: { addresses: ["10.0.0.2/16"] },
  });
  assert.equal(update?.status.error, 'exec: "\\x1b]0;owned\\x07\\x1b[2Jx": not found');
  assert.throws(() => report({ container: { addresses: ["here"] } }), /invalid address "here"/);
  assert.throws(() => report({ ports: [{ publishedPort: 70_000 }] }), /port greater than 65535/);
});
