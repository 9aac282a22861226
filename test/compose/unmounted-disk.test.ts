// Tasks on real daemons wait while the disk of their host path is not mounted.

import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { restartWithDisk, separateDisks } from "./support/lab-testbed.ts";

const lab = await openTestLab({ name: "bare", workers: 2 });
await separateDisks(lab);
const PATH = `${lab.scratch}/local`;

test("a writer and a global reader wait for their disk, and a copy of the writer is rejected", async () => {
  const flags = ["--constraint=node.hostname==w1", "--stop-grace-period=0s", "--restart-delay=100ms"];
  const mount = `--mount=type=bind,src=${PATH},dst=/data`;
  const writer = [...flags, mount, "tsswarm/demo:1", "sh", "-c", "echo row >>/data/rows; sleep 600"];
  await lab.create("db", ...writer);
  await lab.create("reader", "--mode=global", ...flags, `${mount},readonly`, "tsswarm/demo:1");
  await Promise.all([lab.untilRunning("db", 1), lab.untilRunning("reader", 1)]);
  await assert.rejects(lab.create("copy", ...writer), /service db also writes to host path/);

  await lab.stop("w1");
  await lab.start("w1");
  for (const name of ["db", "reader"]) {
    await lab.run("service", "update", "--detach", "--force", name);
    await lab.until((view) => view.wanted(name).find(({ status }) => /missing .*mount /.test(status.error)));
  }
  assert.deepEqual(readdirSync(PATH), []);

  await restartWithDisk(lab, "w1");
  await Promise.all([lab.untilRunning("db", 1), lab.untilRunning("reader", 1)]);
  assert.match(await lab.run("exec", "db.1", "cat", "/data/rows"), /^row\nrow\n/);
});

test("the leader has the mount of a host path before its first task starts", async () => {
  // Periodic reports are five seconds apart, so they cannot precede both starts.
  for (const dir of ["host", "device"]) {
    const path = `${PATH}/${dir}`;
    await lab.create(
      dir,
      "--constraint=node.hostname==w2",
      `--mount=type=bind,src=${path},dst=/data`,
      "tsswarm/demo:1",
    );
    await lab.untilRunning(dir, 1);
    const known = await lab.until((view) => view.nodes().flatMap(({ pathMounts }) => pathMounts));
    assert.ok(known.some((each) => each.path === path && each.mountPoint === PATH));
  }
});
