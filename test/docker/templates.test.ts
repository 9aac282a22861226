// Checks the expected results of service templates against dockerd.

import assert from "node:assert/strict";
import { test } from "node:test";
import { INVALID_TEMPLATES, TEMPLATES } from "../support/fixtures/templates.ts";
import { startDockerd } from "./support/dockerd.ts";

test("dockerd renders and rejects the templates as the table says", async (t) => {
  const dockerd = await startDockerd();
  t.after(() => dockerd.stop());
  const create = (name: string, texts: readonly string[]) =>
    dockerd.docker([
      ...["service", "create", "--name", name, "--mode", "replicated-job", "--label", "tier=front"],
      ...texts.flatMap((text, index) => ["--env", `T${index}=${text}`]),
      ...["--no-resolve-image", "tsswarm/demo:1", "true"],
    ]);

  const created = await create(
    "web",
    TEMPLATES.map(([text]) => text),
  );
  assert.equal(created.code, 0, created.stderr);
  const id = (await dockerd.docker(["ps", "--all", "--quiet"])).stdout.trim();
  const env = JSON.parse(
    (await dockerd.docker(["inspect", "--format", "{{json .Config.Env}}", id])).stdout,
  ) as string[];
  assert.deepEqual(
    env.filter((entry) => /^T\d+=/.test(entry)).sort(),
    TEMPLATES.map(([, result], index) => `T${index}=${result}`).sort(),
  );
  for (const text of INVALID_TEMPLATES) assert.match((await create("bad", [text])).stderr, /expanding env/, text);
});
