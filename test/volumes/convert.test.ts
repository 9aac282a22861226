// The final job of a conversion, on real file systems.

import assert from "node:assert/strict";
import { test } from "node:test";
import { kindOf } from "../../agent/volume/backends.ts";
import { convertHandler } from "../../agent/volume/convert.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { ConvertWork } from "../../proto/gen/volume-jobs.ts";
import { testJobRun } from "./support/jobs.ts";
import { NAME, SizedNode, signal } from "./support/sized.ts";

test("a node swaps the copies only if the leader confirms the job", async (t) => {
  const node = await SizedNode.start(t);
  const { volumes } = node;
  await volumes.create({ name: NAME, driver: "", labels: {}, options: {} }, signal);
  const convert = (stagedId: string, confirm: () => Promise<void>): Promise<unknown> => {
    const value = ConvertWork.create({ stagedId, options: { size: "256M" }, final: true });
    const run = testJobRun({ volume: NAME, work: { $case: "convert", value } });
    return convertHandler({ volumes, clock: systemClock }).run({ ...run, confirm });
  };
  const state = (): readonly unknown[] => [kindOf(volumes.copies.find(NAME).record) === "sized", node.read("file")];

  node.write("file", "one");
  await assert.rejects(
    convert("first", () => Promise.reject(new Error("cut off"))),
    /cut off/,
  );
  assert.deepEqual(state(), [false, "one"]);

  node.write("file", "two");
  await convert("second", () => Promise.resolve());
  await node.hold();
  assert.deepEqual(state(), [true, "two"]);
});
