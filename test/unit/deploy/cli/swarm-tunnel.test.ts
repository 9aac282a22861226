// Tests the commands that wait for the nodes' tunnels: what they print, and when they fail.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster } from "../../../../proto/gen/objects.ts";
import { NodeTunnel } from "../../../../proto/gen/tunnel-control.ts";
import { VersionResponse } from "../../../../proto/gen/local.ts";
import { VERSION } from "../../../../proto/model/levels.ts";
import { type CommandOutcome, runCommand } from "../../../support/cli/run-command.ts";

type Change = Parameters<typeof NodeTunnel.fromPartial>[0];

function node(name: string, change: Change = {}): NodeTunnel {
  const keys = {
    support: { implementation: 1, publicKey: `${name}-key` },
    entry: { publicKey: `${name}-key` },
  } as const;
  return NodeTunnel.fromPartial({ nodeId: name, name, applied: true, ...keys, ...change });
}

/** Each poll takes 40 s and gets the next status. The last one repeats. */
function run(line: string, ...statuses: readonly (readonly NodeTunnel[])[]): Promise<CommandOutcome> {
  let polls = 0;
  const cluster = () => Promise.resolve(Cluster.create());
  return runCommand(line.split(" "), {
    now: () => polls * 40_000,
    local: { version: () => Promise.resolve(VersionResponse.create({ version: VERSION })) },
    control: {
      getCluster: cluster,
      updateCluster: cluster,
      getTunnel: () => Promise.resolve({ inUse: true, nodes: statuses[Math.min(polls++, statuses.length - 1)] ?? [] }),
    },
  });
}

const BEHIND = { entry: { rotateKey: true } };

test("a rotation prints each node as it finishes, and fails for those that are down", async () => {
  const [down, old] = [node("w2", { ...BEHIND, down: true }), node("w3", { problem: "too old", entry: undefined })];
  const rest = [node("m1"), down, old];
  const rotate = (others: readonly NodeTunnel[]) =>
    run("swarm tunnel-key --rotate", [node("w1", BEHIND), ...others], [node("w1"), ...others]);
  const progress = "Rotating the tunnel keys.\nm1: m1-key\nw1: w1-key\n";
  assert.deepEqual(await rotate([node("m1"), old]), { code: 0, out: `${progress}Tunnel keys rotated.\n`, err: "" });
  const { code, err, out } = await rotate(rest);
  assert.deepEqual([code, out], [1, progress]);
  assert.match(err, /^the key rotation is saved, .* these nodes are down: w2\. .* their old keys stay valid/);
  assert.match((await run("swarm tunnel-key", rest)).out, /^w2 +kernel +w2-key +Down, rotates on return$/m);
});

test("the wait fails for a node that does not confirm, is down, or cannot start its tunnel", async () => {
  const silent = await run("swarm update --encrypt-data-path", [node("m1"), node("w1", { applied: false })]);
  assert.deepEqual([silent.code, silent.out], [1, "Swarm updated.\n"]);
  assert.match(silent.err, /^the setting is saved, but not every node has applied it; no confirmation from w1:/);
  const down = await run("swarm update --encrypt-data-path", [node("m1"), node("w1", { applied: false, down: true })]);
  assert.deepEqual([down.code, down.out], [1, "Swarm updated.\n"]);
  assert.match(down.err, /these nodes are down: w1\. .* may send in clear/);
  const failed = await run("swarm update --encrypt-data-path", [node("w1", { error: "the port is in use" })]);
  assert.equal(failed.code, 1);
  assert.match(failed.err, /node w1 cannot start its tunnel: the port is in use$/m);
});
