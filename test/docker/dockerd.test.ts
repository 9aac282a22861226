// Checks that the reference is the dockerd whose behavior the other tests in this directory and the docs claim.

import assert from "node:assert/strict";
import { test } from "node:test";
import { startDockerd } from "./support/dockerd.ts";

test("the reference is dockerd 28.5, and runs containers", async (t) => {
  const dockerd = await startDockerd();
  t.after(() => dockerd.stop());
  assert.match((await dockerd.docker(["info", "--format", "{{.ServerVersion}}"])).stdout, /^28\.5\./);
  assert.equal((await dockerd.docker(["run", "--rm", "tsswarm/demo:1", "echo", "hi"])).stdout, "hi\n");
});
