// A join token does not stay in the process list while the command waits for the daemon.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { type Socket, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { ROOT } from "../../../support/source-tree.ts";

test("swarm join hides its arguments before it connects", { timeout: 60_000 }, async (t) => {
  const dir = mkdtempSync(join(tmpdir(), "join-"));
  const daemon = createServer().listen(join(dir, "sock"));
  const words = ["-H", `unix://${dir}/sock`, "swarm", "join", "--token", "SWMTKN-1-secret", "192.0.2.1:2377"];
  const cli = spawn(process.execPath, [join(ROOT, "deploy/cli/main.ts"), ...words], { env: { HOME: dir } });
  t.after(() => {
    cli.kill("SIGKILL");
    daemon.close();
    rmSync(dir, { recursive: true });
  });
  const [socket] = (await once(daemon, "connection")) as [Socket];
  const shown = readFileSync(`/proc/${cli.pid ?? 0}/cmdline`, "utf8");
  socket.destroy();
  assert.equal(shown.replaceAll("\0", ""), "tsswarm swarm join");
});
