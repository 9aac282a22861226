// Users can be created only when every manager is upgraded.

import assert from "node:assert/strict";
import { test } from "node:test";
import { MixedLab } from "../support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "users", before: "0.3.0", managers: 2, workers: 0 });
const CREATE = ["user", "create", "--role", "viewer", "ann"];

test("user create fails and prints no context until the last manager is upgraded", async () => {
  for (const name of ["m1", "m2"]) {
    const { code, stderr, stdout } = await mixed.lab.tsswarm("m1", CREATE);
    assert.deepEqual([code, stdout], [1, ""]);
    assert.match(stderr, /upgrade/);
    await mixed.upgrade(name);
  }
  assert.match(await mixed.current("m1", ...CREATE), /BEGIN CERTIFICATE/);
  assert.equal((await mixed.current("m2", "user", "ls", "-q")).trim(), "ann");
});
