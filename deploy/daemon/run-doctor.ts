// Runs `tsswarm doctor` for the leader. It is a process of its own, because its checks block.

import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { causedBy } from "../../proto/base/errors.ts";
import type { FailedHostCheck, StreamFrame } from "../../proto/gen/streams.ts";
import type { KernelCheck } from "../../native/index.ts";
import { HAPROXY_VARIABLE } from "../config-file.ts";
import type { DaemonContext } from "./components.ts";

const CLI = new URL(import.meta.url.endsWith(".ts") ? "../cli/main.ts" : "tsswarm.cjs", import.meta.url);

/** The leader limits the time. */
export async function* runDoctor(options: DaemonContext["options"], signal: AbortSignal): AsyncGenerator<StreamFrame> {
  const args = ["--host", `unix://${options.socket}`, "doctor", "--state-dir", options.stateDir, "--format", "json"];
  const env = { ...process.env, [HAPROXY_VARIABLE]: options.haproxyPath };
  const failed = await new Promise<FailedHostCheck[]>((resolve, reject) => {
    // A failed check also exits with 1, so only the output tells whether the checks ran.
    execFile(process.execPath, [fileURLToPath(CLI), ...args], { env, signal }, (failure, stdout, stderr) => {
      try {
        const checks = JSON.parse(stdout) as readonly KernelCheck[];
        resolve(
          checks.filter(({ ok }) => !ok).map(({ detail, name, optional = false }) => ({ detail, name, optional })),
        );
      } catch (error) {
        reject(causedBy(stderr.trim() || (failure ?? error), "Unavailable", "tsswarm doctor failed"));
      }
    });
  });
  yield { frame: { $case: "hostChecks", value: { failed } } };
  yield { frame: { $case: "exit", value: { code: 0 } } };
}
