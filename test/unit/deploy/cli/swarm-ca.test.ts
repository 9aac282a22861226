// Tests `swarm ca` against scripted managers: its flags, its progress, and when it does not report success.

import assert from "node:assert/strict";
import { test } from "node:test";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { RootRotation_Phase as Phase } from "../../../../proto/gen/ca-rotation.ts";
import { VersionResponse } from "../../../../proto/gen/local.ts";
import { ListNodesResponse } from "../../../../proto/gen/control.ts";
import { Cluster, Node, NodeStatus_State, RootCa } from "../../../../proto/gen/objects.ts";
import { VERSION } from "../../../../proto/model/levels.ts";
import { type CommandOutcome, runCommand } from "../../../support/cli/run-command.ts";

const OLD = RootCa.create({ caDigest: "old", caCertPem: Buffer.from("OLD") });
const NEW = RootCa.create({ caDigest: "new", caCertPem: Buffer.from("NEW") });
const TRUSTING = RootCa.create({ ...OLD, rotation: { phase: Phase.TRUST, caDigest: "new" } });
const certificate = { issuerDigest: "old", rootDigests: ["old", "new"], keyHashes: [] };
const nodes = [
  { ...Node.create({ description: { hostname: "m1" }, status: { state: NodeStatus_State.READY } }), certificate },
  Node.create({ description: { hostname: "w1" }, status: { state: NodeStatus_State.DOWN } }),
];

/** Each read or update of the cluster takes the next state, and the last one stays. */
function ca(words: readonly string[], states: (RootCa | Error)[], signal?: AbortSignal): Promise<CommandOutcome> {
  const next = (): Promise<Cluster> => {
    const rootCa = states.length > 1 ? states.shift() : states[0];
    return rootCa instanceof Error ? Promise.reject(rootCa) : Promise.resolve({ ...Cluster.create(), rootCa });
  };
  return runCommand(["swarm", "ca", ...words], {
    local: { version: () => Promise.resolve(VersionResponse.create({ version: VERSION })) },
    control: {
      getCluster: next,
      updateCluster: next,
      listNodes: () => ReadableStream.from([{ ...ListNodesResponse.create(), nodes }]),
    },
    ...(signal && { signal }),
  });
}

test("names the node that holds a rotation up, and waits through a change of leader", async () => {
  const { code, err, out } = await ca(["--rotate"], [OLD, TRUSTING, TRUSTING, new SwarmError("Unavailable", "x"), NEW]);
  assert.equal(code, 0, err);
  assert.match(
    out,
    /1\/3 trusting the new root: 1\/2 nodes\n {2}w1: not connected.*node rm.*\nrotated: 2\/2 nodes\nNEW\n$/,
  );
  assert.match(err, /Make a new backup/);
});

test("a second run only waits, and --quiet prints nothing", async () => {
  const { code, err, out } = await ca(["--rotate", "-q"], [TRUSTING, NEW]);
  assert.deepEqual([code, out], [0, ""]);
  assert.match(err, /already in progress/);
});

test("fails if it is interrupted", async () => {
  const interrupted = await ca(["--rotate"], [TRUSTING, new SwarmError("Cancelled", "x")], AbortSignal.abort());
  assert.deepEqual([interrupted.code, /continues in the background/.test(interrupted.err)], [1, true]);
});

test("rejects flags that do not fit together", async () => {
  assert.match((await ca(["--cert-expiry", "1h"], [OLD])).err, /`--cert-expiry` flag requires the `--rotate` flag/);
  assert.match((await ca(["--rotate", "--ca-cert", "x"], [OLD])).err, /both --ca-cert and --ca-key/);
  assert.match((await ca(["--rotate", "--rotate-user-ca"], [OLD])).err, /conflicting options/);
});
