// Tests what a node deletes for an expired stack, and what it keeps whatever the leader says.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { removeBuiltImages } from "../../../../agent/image/cleanup/built-images.ts";
import { LocalVolumes } from "../../../../agent/volume/local.ts";
import { removeHandler } from "../../../../agent/volume/remove-job.ts";
import { systemClock as clock } from "../../../../proto/base/clock.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { systemRandom } from "../../../../proto/base/random.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";

const signal = AbortSignal.timeout(600_000);

test("a volume goes only if it has the job's stack and creation time", async (t) => {
  const dir = mkdtempSync(`${tmpdir()}/remove-`);
  t.after(() => rmSync(dir, { recursive: true }));
  const volumes = new LocalVolumes({ dir, clock, random: systemRandom, logger: silentLogger });
  await volumes.open();
  const created = await volumes.create(
    { name: "data", driver: "", labels: { [STACK_LABEL]: "pr" }, options: {} },
    signal,
  );
  const run = (fields: object): Promise<unknown> => {
    const value = { stack: "pr", createdAtMs: Math.floor(created.createdAtMs), waits: true, ...fields };
    const job = { volume: "data", work: { $case: "remove", value } };
    return removeHandler({ clock, volumes }).run({ job, signal, progress: () => undefined } as never);
  };
  await assert.rejects(run({ stack: "p" }), /not a local volume of stack p/);
  await assert.rejects(run({ createdAtMs: 1 }), /created again/);
  assert.equal(volumes.list().length, 1);
  for (let time = 0; time < 2; time += 1) await run({});
  assert.deepEqual(volumes.list(), []);
});

test("an image stays if it is pulled, needed, tagged otherwise or from another build", async () => {
  const ids = ["own", "pulled", "tagged", "needed", "redeployed", "rebuilt"];
  const imageOf = (id: string) => ({
    id,
    tags: [`${id}:1`, ...(id === "tagged" ? ["other:1"] : [])],
    pulledTags: [],
    cameAtMs: 1,
    roots: [{ isInRegistry: id === "pulled", manifests: [{ digest: id === "rebuilt" ? "newer" : id }] }],
  });
  let images = new Map(ids.map((id) => [id, imageOf(id)]));
  const change = (next: (now: typeof images) => typeof images): unknown => (images = next(images));
  const needs = [
    { id: "needed", image: "shop:1" },
    { id: "redeployed", image: "redeployed:1" },
  ];
  const storage = { clock, images, change, discard: () => [] };
  const deps = { storage, inUse: () => new Map(), named: () => [], needed: () => needs };
  await removeBuiltImages(
    deps as never,
    ids.map((id) => ({ tag: `${id}:1`, digest: id })),
    signal,
  );
  assert.deepEqual(
    [...images.values()].map(({ id, tags }) => [id, ...tags].join(" ")),
    ["pulled", "tagged other:1", "needed", "redeployed redeployed:1", "rebuilt rebuilt:1"],
  );
});
