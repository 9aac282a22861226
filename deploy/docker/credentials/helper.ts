// Runs a Docker credential helper (`docker-credential-NAME get|store|erase`) with limits on its time and output.

import { spawn } from "node:child_process";
import { type SwarmError, preconditionError } from "../../../proto/base/errors.ts";
import type { Environment } from "./config-file.ts";

export interface HelperCall {
  /** For example, "pass" for docker-credential-pass. */
  readonly name: string;
  readonly action: "get" | "store" | "erase";
  readonly input: string;
  readonly env: Environment;
  /** Should allow time for the helper to prompt for a passphrase. */
  readonly timeoutMs: number;
}

const OUTPUT_BYTES_MAX = 1_048_576;
const NAME = /^[\w.-]+$/;
/** EACCES: PATH has a directory that cannot be searched, or the file is not executable. Docker skips both. */
const NOT_FOUND: ReadonlySet<string | undefined> = new Set(["ENOENT", "EACCES"]);
const DOING = { get: "getting", store: "storing", erase: "erasing" } as const;

/**
 * Returns the helper's output, or undefined if it has no such credentials. Throws FailedPrecondition with Docker's
 * message.
 */
export async function callHelper(call: HelperCall, signal: AbortSignal): Promise<string | undefined> {
  const program = `docker-credential-${call.name}`;
  const fail = (why: string, out = ""): SwarmError =>
    preconditionError(`error ${DOING[call.action]} credentials - err: ${why}, out: \`${out}\``);
  if (!NAME.test(call.name)) throw fail(`invalid credential helper name ${JSON.stringify(call.name)}`);
  const { output, why } = await run(program, call, signal);
  const reply = output.trim();
  if (why === "") return output;
  if (call.action !== "store" && reply === "credentials not found in native keychain") return undefined;
  // A helper can print the password and then fail, so such output is left out of the error.
  throw fail(why, /"Secret"/i.test(reply) ? "" : reply);
}

/** `why` is empty on success. */
function run(
  program: string,
  { action, env, input, timeoutMs }: HelperCall,
  signal: AbortSignal,
): Promise<{ readonly output: string; readonly why: string }> {
  return new Promise((resolve, reject) => {
    const child = spawn(program, [action], { env: { ...env }, stdio: ["pipe", "pipe", "inherit"] });
    const pieces: Buffer[] = [];
    let length = 0;
    const end = (why: string): void => {
      clearTimeout(timer);
      signal.removeEventListener("abort", interrupt);
      child.kill("SIGKILL");
      child.stdout.destroy();
      if (signal.aborted) reject(signal.reason as Error);
      else resolve({ output: Buffer.concat(pieces).toString("utf8"), why });
    };
    const interrupt = (): void => end("interrupted");
    const timer = setTimeout(() => end(`timed out after ${timeoutMs / 1_000} s`), timeoutMs);
    signal.addEventListener("abort", interrupt, { once: true });
    child.stdout.on("data", (piece: Buffer) => {
      length += piece.length;
      if (length > OUTPUT_BYTES_MAX) end(`output is larger than ${OUTPUT_BYTES_MAX} bytes`);
      else pieces.push(piece);
    });
    child.on("error", (error: NodeJS.ErrnoException) =>
      end(NOT_FOUND.has(error.code) ? `exec: "${program}": executable file not found in $PATH` : error.message),
    );
    child.on("close", (code, killedBy) =>
      end(code === 0 ? "" : code === null ? `signal: ${killedBy}` : `exit status ${code}`),
    );
    // A helper may exit without reading its input.
    child.stdin.on("error", () => undefined);
    child.stdin.end(input);
  });
}
