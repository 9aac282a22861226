// Runs a command to completion, and includes its standard error in any failure.

import { spawn } from "node:child_process";
import { SwarmError, preconditionError } from "../../proto/base/errors.ts";

const OUTPUT_MAX = 1_048_576;

/** Returns standard output. Throws Internal if the command fails, and FailedPrecondition if it is not installed. */
export function run(
  program: string,
  args: readonly string[],
  options: { readonly signal: AbortSignal; readonly input?: string },
): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, { stdio: ["pipe", "pipe", "pipe"], signal: options.signal });
    let output = "";
    let errors = "";
    child.stdout.setEncoding("utf8").on("data", (text: string) => (output = (output + text).slice(-OUTPUT_MAX)));
    child.stderr.setEncoding("utf8").on("data", (text: string) => (errors = (errors + text).slice(-OUTPUT_MAX)));
    child.on("error", (error: NodeJS.ErrnoException) => {
      if (options.signal.aborted) reject(options.signal.reason as Error);
      else if (error.code === "ENOENT")
        reject(
          preconditionError(
            `command ${program} not found; a lab needs the Debian packages iproute2, nftables and util-linux`,
          ),
        );
      else reject(error);
    });
    child.on("close", (code) => {
      if (code === 0) resolve(output);
      else
        reject(
          new SwarmError(
            "Internal",
            `${program} ${args.join(" ")} failed: ${errors.trim() || `exit code ${code ?? -1}`}`,
          ),
        );
    });
    child.stdin.on("error", () => undefined);
    child.stdin.end(options.input ?? "");
  });
}

/** Runs `ip` commands in a network namespace. */
export async function ip(namespace: string, commands: readonly string[], signal: AbortSignal): Promise<void> {
  await run("ip", ["-n", namespace, "-batch", "-"], { signal, input: `${commands.join("\n")}\n` });
}
