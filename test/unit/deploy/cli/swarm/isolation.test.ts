// Tests how the network isolation setting is stored and reported.

import assert from "node:assert/strict";
import { test } from "node:test";
import { changedCluster } from "../../../../../deploy/cli/swarm/update.ts";
import { ClusterSpec } from "../../../../../proto/gen/specs.ts";

test("a request without the setting keeps it", () => {
  assert.equal(changedCluster(ClusterSpec.create({ networkIsolation: true }), {}).networkIsolation, true);
});
