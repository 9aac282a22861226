// Replays docker CLI traffic recorded with real Docker daemons against two tsswarm daemons. Statuses, fields and types
// must match, except for the differences in replay/expected-differences.ts.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { before, describe, test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { startNodes } from "../../deploy/lab/up-down.ts";
import { testEachFile } from "../raft/support/conformance.ts";
import { ApiClient } from "../support/servers/api-client.ts";
import { checkRawBuild, playBuilds } from "./replay/build-script.ts";
import {
  busyboxFiles,
  playCompose,
  playContainers,
  playOldContainers,
  playOldObjects,
} from "./replay/machine-script.ts";
import { Player } from "./replay/player.ts";
import { type Exchange, readExchanges } from "./replay/recordings.ts";
import { playEvents, playRegistry, playSecondNode, playServices, playSwarm } from "./replay/swarm-script.ts";
import { WANTED, isLeftOut } from "./replay/expected-differences.ts";
import { bound } from "./support/timeouts.ts";
import { startLabRegistry } from "./support/lab-registry.ts";
import { openTestLab } from "./support/test-lab.ts";

/** The exchanges of buildx, which upgrade to HTTP/2, and those for unlocking. */
const LEFT_OUT = 31;

const lab = await openTestLab({ name: "replay", workers: 1, up: (plan) => startNodes(plan, bound()) });

testEachFile("docker-api", replay, { ending: "recordings.jsonl" });

describe("raw responses of POST /build", () => {
  const api = new ApiClient(labNodePaths(lab.lab.name, "m1").socket);
  before(() => api.call("POST /images/create?fromSrc=-&repo=base/busybox:1", busyboxFiles()));
  testEachFile("build/api", (file) => checkRawBuild(api, file));
});

test("the API reference explains each expected difference", () => {
  const page = readFileSync(new URL("../../docs/reference/docker-api.md", import.meta.url), "utf8");
  assert.deepEqual(
    Object.keys(WANTED).filter((reason) => !page.includes(reason)),
    [],
  );
});

async function replay(file: string): Promise<void> {
  const exchanges = readExchanges(file);
  const playerOn = (node: string): Player =>
    new Player(new ApiClient(labNodePaths(lab.lab.name, node).socket), exchanges);
  const [manager, worker] = [playerOn("m1"), playerOn("w1")];
  const ends = await Promise.allSettled([playManager(manager), playMachine(worker)]);
  ends.push(...(await Promise.allSettled([playSecondNode({ manager, worker }, lab)])));
  const failures = ends.flatMap((end) => (end.status === "rejected" ? [String(end.reason)] : []));
  const found = [...new Set([...manager.differences, ...worker.differences, ...failures])];
  assert.ok(found.length === 0, found.join("\n"));

  const labels = (some: readonly Exchange[]): readonly string[] => some.map(({ n, rec }) => `${rec} ${n}`).sort();
  const played = [...manager.played, ...worker.played];
  assert.deepEqual(labels(played), labels(exchanges.filter((exchange) => !isLeftOut(exchange))));
  assert.equal(played.length, exchanges.length - LEFT_OUT);
}

async function playMachine(player: Player): Promise<void> {
  await playOldContainers(player);
  await playOldObjects(player);
  await playContainers(player);
  await playBuilds(player);
}

async function playManager(player: Player): Promise<void> {
  const registry = await startLabRegistry(lab);
  try {
    await playRegistry(player, registry.host);
    await playSwarm(player, lab);
    await playServices(player);
    await playEvents(player, lab);
    await playCompose(player);
  } finally {
    await registry.close();
  }
}
