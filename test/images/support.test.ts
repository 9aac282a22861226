// Validates the test registries by having skopeo, an independent client, copy between them.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { startMockRegistry } from "../support/registry/mock-registry.ts";
import { startRegistry } from "../support/registry/real-registry.ts";
import { sampleImage, sampleIndex } from "../support/registry/sample-image.ts";
import { skopeo } from "../support/registry/skopeo.ts";

const folder = mkdtempSync(join(tmpdir(), "tsswarm-registries-"));
after(() => rmSync(folder, { recursive: true, force: true }));

test("skopeo copies an index from the mock registry to Debian's and back, byte for byte", async () => {
  const image = sampleIndex([sampleImage({ architecture: "amd64" }), sampleImage({ architecture: "arm64" })]);
  const mock = await startMockRegistry({ access: { kind: "token", username: "bert", password: "b", expiresInS: 60 } });
  const real = await startRegistry({ tls: true, auth: "token" });
  try {
    mock.content.add("team/web", "1", image);
    writeFileSync(join(folder, "ca.crt"), real.certificates.caPem);
    const there = `docker://${real.host}/copy/web:1`;
    const login = `${real.login.username}:${real.login.password}`;
    await skopeo(
      ...["copy", "--all", "--src-tls-verify=false", "--src-creds=bert:b", `--dest-creds=${login}`],
      ...[`--dest-cert-dir=${folder}`, `docker://${mock.host}/team/web:1`, there],
    );
    await skopeo(
      ...["copy", "--all", "--dest-tls-verify=false", "--dest-creds=bert:b", `--src-creds=${login}`],
      ...[`--src-cert-dir=${folder}`, there, `docker://${mock.host}/back/web:2`],
    );
    assert.deepEqual(mock.content.manifest("back/web", "2")?.bytes, image.root.bytes);
    for (const { digest, bytes } of image.blobs) assert.deepEqual(mock.content.blob("back/web", digest), bytes);
  } finally {
    await real.stop();
    await mock.close();
  }
});
