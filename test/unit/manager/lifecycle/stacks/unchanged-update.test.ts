// An update through Docker's API raises a service's version even if it changes nothing.

import assert from "node:assert/strict";
import { test } from "node:test";
import { imageLookupState } from "../../../../../manager/lifecycle/users/images/lookup-state.ts";
import { Bench } from "../../control/users/deployer/support/bench.ts";

test("an unchanged update conflicts with other writers, and does not make its image the newest", async () => {
  const bench = await Bench.open();
  const { spec: base } = bench.service("bank_db");
  for (const name of ["a", "b"]) {
    const container = { ...base.task.container, image: "app:1", imageDigest: `sha256:${name.repeat(64)}`, mounts: [] };
    await bench.createAsAdmin({ ...base, name, task: { ...base.task, container } });
    bench.fake.settle();
    bench.fake.nowMs += 1_000;
  }
  const { meta, spec } = bench.service("a");
  const update = () => bench.update(spec, { raisesVersion: true, version: meta.version }, bench.control);
  await update();
  await assert.rejects(update(), { code: "OutOfSequence" });
  assert.equal(imageLookupState(bench.fake.store).pinnedAs("app:1")[0]?.serviceId, bench.service("b").id);
});
