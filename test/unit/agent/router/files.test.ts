// HAProxy's directory holds only the keys that are in use, and its certificate list names only files that exist.

import assert from "node:assert/strict";
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { DASHBOARD_FILES } from "../../../../agent/router/config/dashboard.ts";
import { emptyMaps } from "../../../../agent/router/config/maps.ts";
import { ConfigFiles } from "../../../../agent/router/runtime/files.ts";

async function openFiles(t: TestContext): Promise<{ readonly directory: string; readonly files: ConfigFiles }> {
  const directory = await mkdtemp(join(tmpdir(), "tsswarm-router-"));
  t.after(() => rm(directory, { recursive: true }));
  const files = new ConfigFiles(directory);
  await files.reset();
  return { directory, files };
}

test("the dashboard's key is removed with its route, and returns with it", async (t) => {
  const { directory, files } = await openFiles(t);
  for (const isRouted of [true, false, true]) {
    await files.writeRouting("", emptyMaps(), isRouted ? { [DASHBOARD_FILES.client]: "key" } : undefined);
    assert.equal((await readdir(directory)).includes(DASHBOARD_FILES.client), isRouted);
  }
});

test("a previous certificate stays listed only if it has a file", async (t) => {
  const { files } = await openFiles(t);
  const written = { path: "certificates/a.pem", host: "a.test" };
  await files.writeCertificates([{ ...written, pem: "pem" }]);
  await files.writeCertificates([written, { path: "certificates/b.pem", host: "b.test" }]);
  assert.deepEqual([...(await files.storedCertificates())], [[written.path, written.host]]);
});
