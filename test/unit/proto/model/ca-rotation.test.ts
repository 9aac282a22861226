// Tests which nodes need rotation in each phase of a root CA rotation.

import assert from "node:assert/strict";
import { test } from "node:test";
import { RootRotation_Phase as Phase } from "../../../../proto/gen/ca-rotation.ts";
import { Node, RootCa } from "../../../../proto/gen/objects.ts";
import { needsRotation } from "../../../../proto/model/ca-rotation.ts";

const node = (issuerDigest: string, rootDigests: string[]) =>
  Node.create({ certificate: { issuerDigest, rootDigests } });

test("a node needs rotation until it has dropped the old root", () => {
  const during = (phase: Phase) => RootCa.create({ caDigest: "old", rotation: { phase, caDigest: "new" } });
  const retiring = RootCa.create({ caDigest: "new", rotation: { phase: Phase.RETIRE } });
  assert.equal(needsRotation(node("old", ["old", "new"]), during(Phase.TRUST)), true);
  assert.equal(needsRotation(node("new", ["old", "new"]), during(Phase.ISSUE)), true);
  assert.equal(needsRotation(node("new", ["old", "new"]), retiring), true);
  assert.equal(needsRotation(node("new", ["new"]), retiring), false);
});

test("an older node that reports no roots needs no rotation if none is in progress", () => {
  assert.equal(needsRotation(Node.create(), RootCa.create({ caDigest: "old" })), false);
});
