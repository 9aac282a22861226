// Tests how the network isolation setting is stored and reported.

import assert from "node:assert/strict";
import { test } from "node:test";
import { changedCluster } from "../../../../../deploy/cli/swarm/update.ts";
import { checkLeaderSupports } from "../../../../../manager/rpc/older-leader.ts";
import { VersionResponse } from "../../../../../proto/gen/local.ts";
import { Node } from "../../../../../proto/gen/objects.ts";
import { ClusterSpec } from "../../../../../proto/gen/specs.ts";
import { unisolatedNodesWarning } from "../../../../../proto/model/network/isolation.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";

test("a request without the setting keeps it", () => {
  assert.equal(changedCluster(ClusterSpec.create({ networkIsolation: true }), {}).networkIsolation, true);
});

test("an older leader or daemon gives an error instead of dropping the setting", async () => {
  const call = { name: "updateCluster", request: { spec: { networkIsolation: true } } };
  assert.throws(
    () => checkLeaderSupports(call, { level: 2, version: "0.2.0", addr: "10.0.0.1:2377" }),
    /--network-isolation needs every manager at tsswarm 0\.3\.0/,
  );
  const local = { version: () => Promise.resolve(VersionResponse.create({ version: "0.2.0" })) };
  for (const command of ["init", "update"]) {
    const { code, err } = await runCommand(["swarm", command, "--network-isolation"], { local });
    assert.equal(code, 1);
    assert.match(err, /^--network-isolation needs tsswarm 0\.3\.0 or later, and the local daemon runs 0\.2\.0/);
  }
});

test("the warning names a limited number of older nodes", () => {
  const nodes = (engineVersion: string, names: string): Node[] =>
    names.split("").map((hostname) => Node.create({ description: { hostname, engineVersion } }));
  assert.equal(unisolatedNodesWarning(nodes("0.3.0", "ab")), undefined);
  assert.match(
    unisolatedNodesWarning([...nodes("0.3.0", "a"), ...nodes("0.2.0", "bcdefgh")]) ?? "",
    /^tasks on b, c, d, e, f and 2 more are not isolated/,
  );
});
