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
  await lab.until((view) =>
    view.nodes().find(({ description, pathMounts }) => description.hostname === "w1" && pathMounts.length > 0),
  );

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
