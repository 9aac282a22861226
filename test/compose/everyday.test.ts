// Sequences of everyday commands lose no write on real daemons. everyday-properties.test.ts runs many more on a model.

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { EXAMPLES } from "../support/everyday/examples.ts";
import { PLAIN_IMAGE, MOUNTS, VOLUME_IMAGE } from "../support/everyday/mounts.ts";
import { play } from "../support/everyday/play.ts";
import { LabTestbed, separateDisks } from "./support/lab-testbed.ts";

const lab = await openTestLab({ name: "daily", workers: 2 });
await separateDisks(lab);
await lab.run("create", "--name", "base", PLAIN_IMAGE);
await lab.run("commit", "--change", `VOLUME ${MOUNTS["image's VOLUME"].target}`, "base", VOLUME_IMAGE);

for (const [title, sequence] of Object.entries(EXAMPLES))
  test(`${title} keeps its data`, async (t) => {
    const journal = mkdtempSync("/dev/shm/everyday-");
    t.after(() => rmSync(journal, { recursive: true }));
    const occurred = await play(sequence, new LabTestbed(lab, { name: sequence.tool, journal }));
    t.diagnostic(occurred.filter((what) => !what.endsWith("inherited")).join(", "));
    for (const mount of sequence.mounts) assert.ok(occurred.includes(`${mount} inherited`), mount);
  });

test("a VOLUME with the image's code follows updates and rollbacks, and returns with its service", async () => {
  for (const version of ["1", "2"]) {
    const name = `site${version}`;
    const fill = `mkdir /site; echo -n ${version} >/site/code`;
    await lab.run("run", "--name", name, "--network=none", "tsswarm/demo:1", "sh", "-c", fill);
    await lab.run("commit", "--change", "VOLUME /site", name, `site:${version}`);
  }
  const flags = ["--stop-grace-period=0s", "--update-monitor=1s", "--rollback-monitor=1s"];
  const create = (): Promise<string> => lab.run("service", "create", "--name=site", ...flags, "site:1", "sleep", "600");
  const exec = (script: string): Promise<string> => lab.run("exec", "site.1", "sh", "-c", script);
  const files = async (): Promise<string> => (await exec("cat /site/code /site/cache")).trim();
  await create();
  await exec("echo -n c >/site/cache");
  await lab.run("service", "update", "--image=site:2", "site");
  assert.equal(await files(), "2c");
  await lab.run("service", "rollback", "site");
  assert.equal(await files(), "1c");
  await lab.run("service", "rm", "site");
  await create();
  await exec("echo -n e >/site/code");
  const { code, stderr, stdout } = await lab.tsswarm("m1", ["service", "update", "--image=site:2", "site"]);
  assert.match(`${code} ${stdout}${stderr}`, /^1 .*both a task and the image have changed \/site\/code/s);
  assert.equal(await files(), "ec");
  await lab.run("service", "update", "--image=site:2", "--mount-add=dst=/site,volume-nocopy", "site");
  assert.equal(await files(), "ec");
});

test("replicas that only read a host path run on the nodes that have its files", async () => {
  const copyTo = (node: string): void => {
    mkdirSync(`${lab.scratch}/disk-${node}/media`, { recursive: true });
    writeFileSync(`${lab.scratch}/disk-${node}/media/film`, node);
  };
  const film = async (slot: number): Promise<string> =>
    (await lab.run("exec", `player.${slot}`, "cat", "/media/film")).trim();
  mkdirSync(`${lab.scratch}/disk-w1/media`);
  copyTo("w2");
  const mount = `--mount=type=bind,src=${lab.scratch}/local/media,dst=/media,readonly,bind-create-src`;
  const flags = ["--replicas=2", "--replicas-max-per-node=2", "--stop-grace-period=0s", "--update-monitor=1s"];
  await lab.run("service", "create", "--name=player", ...flags, mount, "tsswarm/demo:1");
  assert.deepEqual([await film(1), await film(2)], ["w2", "w2"]);
  await lab.run("service", "update", "--detach", "--replicas=3", "player");
  await lab.until((view) => view.wanted("player").find(({ status }) => /missing or empty/.test(status.error)));
  copyTo("w1");
  await lab.untilRunning("player", 3);
  assert.equal(await film(3), "w1");
  await lab.remove("player");
});
