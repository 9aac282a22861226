// Tests the output of network doctor for users and for scripts.

import assert from "node:assert/strict";
import { test } from "node:test";
import { doctorJson, doctorText } from "../../../../../deploy/cli/network/doctor-view.ts";
import {
  DoctorFinding_Severity,
  DoctorNode,
  DoctorPath,
  NetworkDoctorResponse,
} from "../../../../../proto/gen/control.ts";

const HEALTHY: NetworkDoctorResponse = {
  ...NetworkDoctorResponse.create({}),
  nodes: [
    {
      id: "a",
      name: "m1",
      addr: "10.0.0.1",
      clockAheadMs: 0,
      from: 1,
      fromOpen: 1,
      to: 1,
      toOpen: 1,
      pathMtu: 1_500,
      rttUs: 410,
    },
    {
      id: "b",
      name: "w1",
      addr: "10.0.0.2",
      clockAheadMs: -3,
      repairs: 2,
      from: 1,
      fromOpen: 1,
      to: 1,
      toOpen: 1,
      pathMtu: 1_500,
      rttUs: 12_400,
    },
  ].map((node) => DoctorNode.create(node)),
  paths: [
    { fromId: "a", toId: "b", direct: true, tunnel: true, mtu: 1_500, rttUs: 410, tunnelRttUs: 600 },
    { fromId: "b", toId: "a", direct: true, tunnel: false, mtu: 1_500, rttUs: 12_400 },
  ].map((path) => DoctorPath.create(path)),
  networkMtu: 1_450,
  pathMtuNeeded: 1_500,
  dataPathPort: 4_789,
  pathsTried: 2,
};

const BROKEN: NetworkDoctorResponse = {
  ...HEALTHY,
  nodes: [...HEALTHY.nodes, DoctorNode.create({ id: "c", name: "w2", silence: "it is down" })],
  findings: [
    { severity: DoctorFinding_Severity.PROBLEM, kind: "unreachable", nodeIds: ["c"], text: "node w2 is down." },
    { severity: DoctorFinding_Severity.NOTE, kind: "offload", nodeIds: ["a"], text: "the uplink of m1 is slow." },
  ],
};

test("a healthy cluster prints a table and a summary line", () => {
  assert.deepEqual(doctorText(HEALTHY, { verbose: false }).split("\n"), [
    "NODE      ADDRESS    TO OTHERS   FROM OTHERS   PATH MTU   LATENCY   CLOCK     MENDED",
    "m1        10.0.0.1   1/1         1/1           1500       0.41ms    +0ms      0",
    "w1        10.0.0.2   1/1         1/1           1500       12ms      -3ms      2",
    "",
    "Networks have an MTU of up to 1450, which needs a path MTU of 1500; VXLAN uses UDP port 4789.",
    "No problems found: 2 nodes of 2, 2 paths between them (one per direction).",
    "",
  ]);
});

test("problems are numbered, notes follow, and a node that did not answer is in the table", () => {
  const text = doctorText(BROKEN, { verbose: false });
  assert.match(text, /^w2 +- .* no answer$/m);
  assert.match(text, /^1 problem found: 2 nodes of 3, 2 paths between them/m);
  assert.match(text, /\n\n1\. Node w2 is down\.\n\nNote: The uplink of m1 is slow\.\n$/);
});

test("shows each path on request", () => {
  const lines = doctorText(HEALTHY, { verbose: true }).split("\n");
  assert.deepEqual(lines.slice(4, 7), [
    "FROM      TO        VXLAN     OTHER UDP   PATH MTU   LATENCY   THROUGH VXLAN",
    "m1        w1        ok        ok          1500       0.41ms    0.60ms",
    "w1        m1        LOST      ok          1500       12ms      -",
  ]);
});

test("scripts get counts, kinds and ids", () => {
  const json = doctorJson(BROKEN) as {
    Problems: number;
    Findings: readonly { Severity: string; Kind: string; NodeIDs: readonly string[] }[];
    Paths: readonly { VXLAN: boolean; VXLANLatencyUs: number | null }[];
  };
  assert.equal(json.Problems, 1);
  assert.deepEqual(
    json.Findings.map(({ Severity, Kind, NodeIDs }) => [Severity, Kind, NodeIDs]),
    [
      ["problem", "unreachable", ["c"]],
      ["note", "offload", ["a"]],
    ],
  );
  assert.deepEqual(json.Paths[1], {
    FromID: "b",
    ToID: "a",
    VXLAN: false,
    OtherUDP: true,
    PathMTU: 1_500,
    LatencyUs: 12_400,
    VXLANLatencyUs: null,
  });
});
