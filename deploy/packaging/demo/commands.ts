// Runs the demo's commands, and prints each as a user would type it.

import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";

const BIN = fileURLToPath(new URL("../../bin", import.meta.url));

export const LAB = "demo";

/**
 * Runs a command, echoes it and its output, and returns the output. Throws if it fails. The command gets no signals
 * from the terminal: `signal` stops it, and without one it runs to its end.
 */
export async function show(words: readonly string[], signal?: AbortSignal): Promise<string> {
  signal?.throwIfAborted();
  console.log(`\n$ ${words.join(" ")}`);
  const [program = "", ...args] = words;
  const env = { ...process.env, PATH: `${BIN}:${process.env["PATH"] ?? ""}` };
  const stdin = args[0] === "dashboard" ? "inherit" : "ignore";
  const child = spawn(program, args, { env, detached: true, stdio: [stdin, "pipe", "inherit"] });
  const stop = (): void => {
    if (child.pid !== undefined && (child.exitCode ?? child.signalCode) === null) process.kill(-child.pid, "SIGINT");
  };
  signal?.addEventListener("abort", stop);
  let output = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    output += text;
    process.stdout.write(text);
  });
  const code = await new Promise<number | null>((resolve, reject) => {
    child.on("error", reject);
    child.on("close", resolve);
  }).finally(() => signal?.removeEventListener("abort", stop));
  if (code !== 0)
    throw new Error(`"${words.join(" ")}" ${code === null ? "was killed by a signal" : `exited with status ${code}`}`);
  return output;
}

/** Returns a function that runs commands on the lab's first manager. */
export function onManager(signal: AbortSignal): (...words: readonly string[]) => Promise<string> {
  return (...words) => show(["tsswarm", "lab", "exec", "--name", LAB, "m1", "--", ...words], signal);
}
