// Docker's CLI imports the archive of `tsswarm context export --docker` and connects with it.

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { writeContext } from "../../deploy/client/contexts/store.ts";
import { runProgram } from "../cluster/support/program.ts";
import { runCommand } from "../support/cli/run-command.ts";
import { TLS, scratch, serveManager } from "../unit/deploy/cli/remote/fixtures.ts";
import { DOCKER_CLI } from "./support/dockerd.ts";

test("docker connects with an exported context's address and certificate", async (t) => {
  const home = scratch(t);
  const env = { TSSWARM_CONFIG_DIR: home, DOCKER_CONFIG: join(home, "docker") };
  const { url } = await serveManager(t, { names: ["127.0.0.1"], status: 403 });
  await writeContext(env, "prod", { version: 1, endpoints: [url], tls: TLS });
  const archive = join(home, "prod.dockercontext");
  assert.equal((await runCommand(["context", "export", "--docker", "prod", archive], { env })).code, 0);
  const imported = await runProgram([DOCKER_CLI, "context", "import", "prod", archive], { env });
  assert.equal(imported.code, 0, imported.stderr);
  // The server answers only after it has verified the client's certificate.
  const { stderr } = await runProgram([DOCKER_CLI, "--context", "prod", "service", "ls"], { env });
  assert.match(stderr, /status 403/);
});
