// An interrupted test run must remove its lab. The daemons have their own sessions, so the signal does not reach them.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { labDir, labNodePaths, listLabs } from "../../deploy/lab/lab.ts";
import { labDown } from "../../deploy/lab/up-down.ts";
import { processesNaming } from "./support/processes.ts";
import { bound, eventually } from "./support/timeouts.ts";

const IDLE_LAB = fileURLToPath(new URL("./support/idle-lab.ts", import.meta.url));

/** Returns false once the group has no processes. */
function signalGroup(group: number, signal: NodeJS.Signals): boolean {
  try {
    return process.kill(-group, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ESRCH") return false;
    throw error;
  }
}

for (const [signal, isRepeated] of [
  ["SIGTERM", false],
  ["SIGINT", true],
] as const)
  test(`${isRepeated ? "repeated" : "one"} ${signal} to a test run's process group removes its lab`, async (t) => {
    const runner = spawn(process.execPath, ["--test", IDLE_LAB], {
      detached: true,
      env: { ...process.env, NODE_TEST_CONTEXT: undefined },
      stdio: ["ignore", "pipe", "inherit"],
    });
    const group = runner.pid;
    assert.ok(group !== undefined);
    let output = "";
    runner.stdout.on("data", (chunk: Buffer) => (output += chunk.toString()));
    const labName = (): string | undefined => /lab (\S+) is up/.exec(output)?.[1];
    t.after(async () => {
      signalGroup(group, "SIGKILL");
      for (const lab of await listLabs()) if (lab.name === labName()) await labDown(lab, bound());
    });
    const name = await eventually(labName, () => `the lab starts: ${output}`);
    const remains = (): readonly string[] => [
      ...[labDir(name), `/run/netns/${labNodePaths(name, "m1").netns}`].filter((path) => existsSync(path)),
      ...processesNaming(name),
    ];
    assert.ok(remains().length >= 3, "the lab has a directory, a namespace and a daemon");

    signalGroup(group, signal);
    await eventually(
      () => {
        if (isRepeated) signalGroup(group, signal);
        return remains().length === 0 ? true : undefined;
      },
      () => `the lab is removed, but these remain: ${remains().join(", ")}`,
    );
  });
