// Runs the daemon only to stop this node's containers.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { type DaemonArguments, SHUTDOWN_VARIABLE } from "../../../proto/base/daemon-arguments.ts";
import { unavailable } from "../../../proto/base/errors.ts";
import { BIN_DIR } from "../../lab/process.ts";
import type { Context } from "../context.ts";

export async function runDaemon(
  context: Context,
  { args, cwd, env }: DaemonArguments,
  timeoutMs: number,
): Promise<void> {
  const daemon = spawn(join(BIN_DIR, "tsswarmd"), args, {
    cwd,
    env: { ...context.env, ...env, [SHUTDOWN_VARIABLE]: "1" },
    stdio: ["ignore", "ignore", "pipe"],
    timeout: timeoutMs,
    killSignal: "SIGKILL",
  });
  daemon.stderr.pipe(context.stderr, { end: false });
  await once(daemon, "close");
  if (daemon.exitCode !== 0) throw unavailable("tsswarmd failed to stop the containers; see its messages above");
}
