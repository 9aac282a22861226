// An unset variable fails a deploy only if a deployed service uses it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { BoundProject } from "./support/bound-project.ts";

const environment = { TOKEN: "${TOKEN}" };
const tunnel = { profiles: ["tunnel"], environment };

test("a disabled service's variable need not be set", async (t) => {
  const project = new BoundProject(t, { web: {}, tunnel });
  assert.doesNotMatch(await project.up(), /TOKEN/);
  assert.match((await project.tryUp("--profile=tunnel")).err, /add --ignore TOKEN$/m);
});

test("it must be set if an enabled service uses or inherits it", async (t) => {
  for (const web of [{ environment }, { extends: "tunnel", profiles: ["web"] }]) {
    const { err } = await new BoundProject(t, { tunnel, web }).tryUp("--profile=web");
    assert.match(err, /add --ignore TOKEN$/m);
  }
});
