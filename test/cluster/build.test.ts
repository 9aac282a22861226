// Builds on real daemons: the image runs on every node, steps get the requested network, and a killed daemon's build is
// cleaned up.

import assert from "node:assert/strict";
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { eventually } from "./support/timeouts.ts";
import type { Ran } from "./support/program.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "build", workers: 1 });
const DOCKERFILE = `${lab.scratch}/Dockerfile`;

function build(node: string, steps: string, ...flags: readonly string[]): Promise<Ran> {
  writeFileSync(DOCKERFILE, `FROM tsswarm/demo:1\n${steps}`);
  return lab.tsswarm(node, ["build", ...flags, lab.scratch]);
}

test("an image built on one node runs as a service on all nodes", async () => {
  const built = await build(
    "m1",
    "RUN echo built > /said\nENTRYPOINT grep built /said && exec sleep 600\nHEALTHCHECK NONE",
    "-t",
    "app:1",
  );
  assert.equal(built.code, 0, built.stderr);
  await lab.create("app", "--mode", "global", "--stop-grace-period", "0s", "app:1");
  await lab.untilRunning("app", 2);
  await lab.remove("app");
});

test("an image built on a worker runs on all nodes by its digest", async () => {
  const built = await build("w1", "COPY Dockerfile /", "-t", "there:1");
  assert.equal(built.code, 0, built.stderr);
  const digest = /exporting manifest (\S+)/.exec(built.stderr)?.[1];
  await lab.create("there", "--mode", "global", `there@${digest}`);
  await lab.untilRunning("there", 2);
  await lab.remove("there");
});

test("a step runs on the bridge, without a network, or on the host network", async () => {
  const steps = `RUN grep eth0 /proc/net/dev && grep '^10.9.8.7.db' /etc/hosts
RUN --network=none ! grep eth0 /proc/net/dev
RUN --network=host grep tsswarm0 /proc/net/dev`;
  const built = await build("m1", steps, "--allow", "network.host", "--add-host", "db:10.9.8.7");
  assert.equal(built.code, 0, built.stderr);
});

test("a daemon killed during a step cleans the step up on restart", async () => {
  const { runDir, stateDir } = labNodePaths(lab.lab.name, "m1");
  const building = build(
    "m1",
    "COPY . /c\nRUN --mount=type=secret,id=a touch /begun; sleep 600",
    "--secret",
    `id=a,src=${DOCKERFILE}`,
    "-t",
    "never",
  );
  await eventually(() => globSync(`${stateDir}/engine/*/upper/begun`)[0]);
  await lab.kill("m1");
  assert.notEqual((await building).code, 0);
  await lab.start("m1");
  const left = [`${stateDir}/engine/*`, `${stateDir}/build/tmp/*`, `${runDir}/build/*`, `${runDir}/s/*`];
  await eventually(
    () => globSync(left).length === 0 || undefined,
    () => globSync(left).join(),
  );
  assert.ok(!readFileSync("/proc/mounts", "utf8").includes(`${runDir}/build`));
  assert.doesNotMatch(await lab.run("image", "ls"), /never/);
});
