// A user's shell in a lab node's network namespace, with a context and no local daemon.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { labNodePaths } from "../../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../../deploy/lab/process.ts";
import { runProgram } from "./program.ts";
import type { TestLab } from "./test-lab.ts";
import { eventually } from "./timeouts.ts";

/** `user` has the arguments of `user create`. */
export async function openLaptop(lab: TestLab, node: string, ...user: readonly string[]) {
  const context = await lab.run("user", "create", ...user);
  const shell = [
    `--net=/run/netns/${labNodePaths(lab.lab.name, node).netns}`,
    ...[
      "env",
      "-i",
      "-C",
      lab.scratch,
      `PATH=${BIN_DIR}:${process.env["PATH"]}`,
      `TSSWARM_CONTEXT_DATA=${btoa(context)}`,
    ],
    ...["bash", "--norc", "-e", "-o", "pipefail", "-c"],
  ];
  const run = (script: string, timeoutMs = 60_000) => runProgram(["nsenter", ...shell, script], { timeoutMs });
  return {
    run,
    async ok(script: string, timeoutMs?: number): Promise<string> {
      const { code, stderr, stdout } = await run(script, timeoutMs);
      assert.equal(code, 0, `${script}: ${stderr}`);
      return stdout;
    },
    /** Starts a program, whose input stays open. */
    start(command: string) {
      const child = spawn("nsenter", [...shell, `exec ${command} 2>&1`]);
      let output = "";
      child.stdout.setEncoding("utf8").on("data", (text: string) => (output += text));
      const until = (expected: RegExp) =>
        eventually(
          () => expected.exec(output) ?? undefined,
          () => `${expected} in ${output}`,
          { boundMs: 30_000 },
        );
      return { child, until, exited: once(child, "close").then(([code]) => code as number | null) };
    },
  };
}
