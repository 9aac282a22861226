// Secrets with the managers, workers and CLI of 0.1.0, which does not support them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { DEMO } from "../../cluster/support/network-probes.ts";
import { MixedLab } from "../support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "hush", release: "0.1.0", managers: 1, workers: 1 });
const { lab } = mixed;
const typed = (line: string): ReturnType<typeof lab.tsswarm> => lab.tsswarm("m1", line.split(" "), { input: "hush" });

test("a 0.1.0 manager rejects secrets and encrypted backups, but still writes a plain backup", async () => {
  assert.equal((await typed("secret create db -")).code, 1);
  assert.match((await typed("system backup -o - --passphrase-file -")).stderr, /cannot encrypt a backup/);
  await lab.run("system", "backup", "-o", `${lab.scratch}/plain`);
});

test("a 0.1.0 manager rejects history queries instead of returning the current state", async () => {
  for (const line of ["node ls --at 1s", "diff --since 1s"]) {
    const { code, stderr, stdout } = await typed(line);
    assert.deepEqual([code, stdout], [1, ""]);
    assert.match(stderr, /upgrade tsswarm there first/);
  }
});

test("0.1.0 nodes get no task with a secret, and the 0.1.0 CLI does not drop secrets", async () => {
  await mixed.upgrade("m1");
  assert.equal((await typed("secret create db -")).code, 0);
  await lab.create("web", "--secret", "db", DEMO);
  await mixed.earlier("m1", "service", "scale", "-d", "web=2");
  for (const { id } of await lab.untilRunning("web", 2))
    assert.equal(await lab.run("exec", id, "cat", "/run/secrets/db"), "hush");
});
