// An interrupted benchmark must remove its lab, and report no results.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { listLabs } from "../../deploy/lab/lab.ts";
import { daemonPid } from "../../deploy/lab/process.ts";
import { labDown } from "../../deploy/lab/up-down.ts";
import { leftovers } from "./support/leftovers.ts";
import { processesNaming } from "./support/processes.ts";
import { bound, eventually } from "./support/timeouts.ts";

const BENCH = fileURLToPath(new URL("../bench/main.ts", import.meta.url));

for (const { signal, code, isStarting } of [
  { signal: "SIGINT", code: 130, isStarting: true },
  { signal: "SIGTERM", code: 143, isStarting: false },
] as const)
  test(`${signal} removes a benchmark's lab that ${isStarting ? "is starting" : "has containers"}`, async (t) => {
    const bench = spawn(process.execPath, [BENCH, "cli"], { stdio: ["ignore", "pipe", "inherit"] });
    const [exited, output] = [once(bench, "exit"), text(bench.stdout)];
    const findLab = async () => (await listLabs()).find(({ name }) => name === `b${bench.pid}-cli`);
    t.after(async () => {
      bench.kill("SIGKILL");
      const remaining = await findLab();
      if (remaining !== undefined) await labDown(remaining, bound());
    });
    const lab = await eventually(findLab);
    await eventually(() => daemonPid(lab, "m1"));
    if (!isStarting) await eventually(() => leftovers(lab)[0]);

    bench.kill(signal);
    await exited;
    assert.equal(await findLab(), undefined);
    assert.deepEqual(processesNaming(lab.name), []);
    assert.deepEqual([bench.exitCode, await output], [code, ""]);
  });
