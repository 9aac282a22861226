// Tests that a node never reports a successful shutdown while tasks may be running, and when it cannot join.

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { SwarmNode } from "../../../../deploy/daemon/node.ts";
import { parseDaemonOptions } from "../../../../deploy/daemon/settings/options.ts";
import { systemClock as clock } from "../../../../proto/base/clock.ts";
import { silentLogger as logger } from "../../../../proto/base/log.ts";
import { systemRandom as random } from "../../../../proto/base/random.ts";
import { SwarmJoinRequest } from "../../../../proto/gen/local.ts";

function openNode(t: TestContext) {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-node-"));
  t.after(() => rmSync(dir, { recursive: true }));
  const options = parseDaemonOptions(["--state-dir", dir, "--cgroup-parent", dir]);
  const engine = { list: () => [], shutDown: t.mock.fn(() => Promise.resolve()) };
  const volumeLeases = { disarmAll: () => Promise.resolve(), flush: () => Promise.resolve() };
  const components = { engine, volumes: {}, volumeLeases, endBuilds: () => Promise.resolve() };
  return { dir, engine, node: new SwarmNode({ options, components, clock, logger, random }) };
}

test("a node that could not rejoin its cluster stops standalone containers, and reports its tasks", async (t) => {
  const { dir, engine, node } = openNode(t);
  mkdirSync(join(dir, "node"));
  writeFileSync(join(dir, "node/cert.pem"), "damaged");
  await node.start(t.signal);
  await assert.rejects(node.shutDown(), /tasks were not stopped.*invalid node identity/);
  assert.equal(engine.shutDown.mock.callCount(), 1);
});

test("a node that was shut down joins no cluster, whose tasks a second shutdown would miss", async (t) => {
  const { node } = openNode(t);
  await node.shutDown();
  await assert.rejects(node.join(SwarmJoinRequest.create(), t.signal), /shutting down; restart tsswarmd/);
});

test("a node whose leave failed joins no cluster, which its next daemon would leave", async (t) => {
  const { dir, node } = openNode(t);
  mkdirSync(join(dir, "node"));
  writeFileSync(join(dir, "node/leaving"), "");
  await assert.rejects(
    node.join(SwarmJoinRequest.create({ remoteAddrs: ["127.0.0.1:x"] }), t.signal),
    /not finished leaving.*swarm leave/,
  );
});
