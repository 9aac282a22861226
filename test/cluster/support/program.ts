// Runs a program to completion and captures its output.

import { type ChildProcess, spawn } from "node:child_process";
import { addAbortListener } from "node:events";
import { BOUND_MS } from "./timeouts.ts";

export interface Ran {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface RunOptions {
  readonly env?: Readonly<Record<string, string>>;
  readonly input?: string | undefined;
  /** Defaults to the general timeout of cluster tests. */
  readonly timeoutMs?: number;
  /** Sends SIGTERM when it aborts. The call still waits for the program, which may need to clean up. */
  readonly signal?: AbortSignal;
  readonly onSpawn?: (child: ChildProcess) => void;
}

/** Unlike the `signal` option of `spawn`, emits no error, so that the caller goes on waiting for the exit. */
export function terminateOnAbort(child: ChildProcess, signal: AbortSignal): void {
  const listener = addAbortListener(signal, () => child.kill("SIGTERM"));
  child.once("close", () => listener[Symbol.dispose]());
}

/** A nonzero exit is returned, not thrown. On timeout, kills the program and rejects. */
export function runProgram(words: readonly string[], options: RunOptions = {}): Promise<Ran> {
  const [program = "", ...args] = words;
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, {
      env: { ...process.env, ...options.env },
      stdio: ["pipe", "pipe", "pipe"],
      signal: AbortSignal.timeout(options.timeoutMs ?? BOUND_MS),
      killSignal: "SIGKILL",
    });
    if (options.signal !== undefined) terminateOnAbort(child, options.signal);
    options.onSpawn?.(child);
    let stdout = "";
    let stderr = "";
    child.stdout.setEncoding("utf8").on("data", (text: string) => (stdout += text));
    child.stderr.setEncoding("utf8").on("data", (text: string) => (stderr += text));
    child.on("error", (error) =>
      reject(new Error(`${words.join(" ")}: ${error.message}\n${stdout}${stderr}`, { cause: error })),
    );
    child.on("close", (code) => resolve({ code: code ?? -1, stdout, stderr }));
    // The program may exit without reading its input.
    child.stdin.on("error", () => undefined);
    child.stdin.end(options.input ?? "");
  });
}
