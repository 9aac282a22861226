// Which mounts of a Compose file get a single copy, and the notes about the others.

import assert from "node:assert/strict";
import { test } from "node:test";
import { shop } from "../support/project.ts";

function converted(deploy: string, isUp: boolean): { readonly flags: unknown; readonly notes: string } {
  const text = `
services:
  app: { image: nginx, volumes: ["data:/data:ro", "nfs:/nfs", "/srv:/srv"], deploy: { ${deploy} } }
  db: { image: nginx, volumes: ["data:/data"] }
volumes: { data: {}, nfs: { driver_opts: { type: nfs, device: ":/export" } } }`;
  const { notes, spec } = shop(text, { isUp });
  const flags = spec.services[0]?.spec?.task?.container?.mounts.map(({ volumeSingleCopy }) => volumeSingleCopy);
  return { flags, notes: notes.join("\n") };
}

test("up gives local volumes a single copy, and stack deploy points to it", () => {
  assert.deepEqual(converted("replicas: 3", true), { flags: [true, undefined, undefined], notes: "" });
  const { flags, notes } = converted("replicas: 3", false);
  assert.deepEqual(flags, [undefined, undefined, undefined]);
  assert.match(notes, /own copy of volume shop_data, .*"tsswarm up"/);
  assert.equal(converted("replicas: 1", false).notes, "");
});

test("a service that requests several nodes gets a note instead", () => {
  for (const deploy of ["mode: global", "replicas: 2, placement: { max_replicas_per_node: 1 }"]) {
    const { flags, notes } = converted(deploy, true);
    assert.deepEqual(flags, [false, undefined, undefined]);
    assert.match(notes, /own copy of volume shop_data, because of (the global mode|max_replicas_per_node)/);
  }
});
