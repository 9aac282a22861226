// A background job has its own session, so it must be tied to the runner in another way.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";

const RUNNER = `
  import { spawnAtLowestPriority } from ${JSON.stringify(import.meta.resolve("./low-priority.ts"))};
  spawnAtLowestPriority("sh", ["-c", "nice; exec sleep 120"], { stdio: "inherit" });
`;

test("a background job has the lowest priority, and exits when the runner is killed", async () => {
  const runner = spawn(process.execPath, ["--input-type=module", "--eval", RUNNER], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  const signal = AbortSignal.timeout(60_000);
  try {
    assert.equal(String(await once(runner.stdout, "data", { signal })), "19\n");
  } finally {
    runner.kill("SIGKILL");
  }
  // The job inherited the pipe, so it stays open for as long as the job runs.
  await once(runner, "close", { signal });
});
