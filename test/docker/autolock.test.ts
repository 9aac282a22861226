// Runs Docker's autolock commands against dockerd and tsswarmd, and against a locked tsswarmd.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { type Ran, runProgram } from "../cluster/support/program.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { bound } from "../cluster/support/timeouts.ts";
import { ApiClient } from "../support/servers/api-client.ts";
import { DOCKER_CLI, startDockerd } from "./support/dockerd.ts";

const lab = await openTestLab({ name: "dlock", workers: 0 });
const dockerd = await startDockerd();
after(() => dockerd.stop());
const { socket } = labNodePaths(lab.lab.name, "m1");
const RAFT = "info --format {{.Swarm.Cluster.Spec.Raft|json}}";
const KEY = /SWMKEY-1-\S{43}/;

function docker(line: string, input?: string): Promise<Ran> {
  return runProgram([DOCKER_CLI, "-H", `unix://${new ApiClient(socket).socketPath}`, ...line.split(" ")], { input });
}

async function assertSame(line: string): Promise<void> {
  const text = (ran: Ran): string => JSON.stringify(ran).replace(KEY, "KEY");
  assert.equal(text(await docker(line)), text(await dockerd.docker(line.split(" "))), line);
}

async function restart(): Promise<void> {
  await lab.stop("m1");
  await lab.start("m1");
}

test("sending back the defaults stores nothing", async () => {
  assert.equal((await docker("swarm update --task-history-limit 4 --autolock=false")).code, 0);
  const { autolock, spec } = await lab.control.getCluster({}, { signal: bound() });
  assert.deepEqual([autolock, spec?.autolock, spec?.labels, spec?.raft], Array.from({ length: 4 }));
});

test("the key commands and Raft flags print what they do with dockerd", async () => {
  for (const line of [
    ...["swarm unlock-key", "swarm unlock-key --rotate", "swarm unlock", "swarm update --autolock"],
    ...["swarm update --autolock", "swarm unlock-key", "swarm unlock-key -q", "swarm unlock-key --rotate"],
    ...["swarm update --max-snapshots 3 --snapshot-interval 500", RAFT],
    ...["swarm update --max-snapshots 0", RAFT],
    ...["info --format {{.Swarm.Cluster.Spec.EncryptionConfig}}", "swarm update --autolock=false", "swarm unlock-key"],
  ])
    await assertSame(line);
});

test("labels read back as from dockerd, and survive other updates", async () => {
  for (const Labels of [{ team: "a", empty: "" }, {}]) {
    for (const api of [new ApiClient(socket), new ApiClient(dockerd.socket)]) {
      const { Spec, Version } = await api.ok<{ Spec: object; Version: { Index: number } }>("GET /swarm");
      await api.ok(`POST /swarm/update?version=${Version.Index}`, { ...Spec, Labels });
    }
    await assertSame("swarm update --task-history-limit 3");
    await lab.run("swarm", "update", "--task-history-limit", "2");
    await assertSame("info --format {{.Swarm.Cluster.Spec.Labels}}");
  }
});

test("a swarm that was created with --autolock is locked after a restart, until it gets the key", async () => {
  assert.equal((await docker("swarm leave --force")).code, 0);
  const first = KEY.exec((await docker("swarm init --autolock")).stdout)?.[0] ?? assert.fail("init prints the key");
  const rotated = (await docker("swarm unlock-key --rotate -q")).stdout;
  await restart();
  assert.match((await docker("info")).stdout, /^ Swarm: locked$/m);
  assert.match((await docker("node ls")).stderr, /Swarm is encrypted and needs to be unlocked before it can be used/);
  assert.match(await new ApiClient(socket).refusal("GET /swarm"), /^503 Swarm is encrypted/);
  assert.match(await new ApiClient(socket).refusal("POST /swarm/unlock", { UnlockKey: first }), /^401 .*invalid key/);
  assert.equal((await docker("ps")).code, 0);
  assert.equal((await docker("swarm unlock", rotated)).code, 0);
  assert.match((await docker("node ls")).stdout, /Leader/);
});

test("a locked manager leaves only with --force", async () => {
  await restart();
  assert.match((await docker("swarm leave")).stderr, /Swarm is encrypted and locked/);
  assert.equal((await docker("swarm leave --force")).stdout, "Node left the swarm.\n");
  assert.doesNotMatch((await docker("swarm init")).stdout, KEY);
  await restart();
  assert.match((await docker("node ls")).stdout, /Leader/);
});
