// Tests that Go's TLS, as the Docker CLI uses it, accepts the user CA's certificates.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { UserAuthority } from "../../manager/mechanisms/ca/user-authority.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { seededRandom } from "../../proto/base/random.ts";
import { runProgram } from "../cluster/support/program.ts";
import { newUserKey } from "../support/manager/users.ts";
import { DOCKER_CLI } from "./support/dockerd.ts";

test("docker verifies a manager by address and by name, and presents a user's certificate", async (t) => {
  const authority = new UserAuthority({ clock: systemClock, random: seededRandom(1) });
  const root = await authority.createRoot();
  const { privateKey: key, publicKey } = newUserKey();
  const cert = await authority.issueClient(root, { name: "ci", publicKey, expiresAtMs: Date.now() + 60_000 });
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-user-tls-"));
  t.after(() => rmSync(dir, { recursive: true }));
  for (const [name, pem] of Object.entries({ ca: root.certPem, cert, key }))
    writeFileSync(join(dir, `${name}.pem`), pem);

  const { certPem, keyPem } = await authority.issueServer(root, ["127.0.0.1", "localhost"]);
  const tls = { ca: root.certPem, cert: certPem, key: keyPem, requestCert: true };
  const server = createServer(tls, (_request, response) => response.end(JSON.stringify({ Version: "verified" })));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  for (const host of ["127.0.0.1", "localhost"]) {
    const url = `tcp://${host}:${(server.address() as AddressInfo).port}`;
    const words = [DOCKER_CLI, "--tlsverify", "-H", url, "version", "--format", "{{.Server.Version}}"];
    const { stderr, stdout } = await runProgram(words, { env: { DOCKER_CERT_PATH: dir, DOCKER_CONFIG: dir } });
    assert.equal(stdout.trim(), "verified", stderr);
  }
});
