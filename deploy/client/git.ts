// Runs read-only Git commands in a project's directory, without a shell, the network, prompts or the repository's hooks.
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { realpath } from "node:fs/promises";
import { dirname, join } from "node:path";

const TIMEOUT_MS = 30_000;
const MAX_OUTPUT_BYTES = 64 * 1024 * 1024;
/** Git sets these for its hooks, which may run the CLI. They would select another repository than the directory's. */
const SELECTS_REPOSITORY = /^GIT_(DIR|WORK_TREE|COMMON_DIR|INDEX_FILE|OBJECT_DIRECTORY|PREFIX|CONFIG)$/;

export interface GitOptions {
  readonly directory: string;
  readonly input?: string;
  readonly signal?: AbortSignal | undefined;
}

export type GitResult =
  /** Some commands answer "no" with code 1, such as `check-ignore`. */
  | { readonly kind: "answered"; readonly exitCode: 0 | 1; readonly stdout: string }
  | { readonly kind: "no-repository" }
  /** There is a repository, but Git is not installed, distrusts the repository's owner, failed or exceeded a limit. */
  | { readonly kind: "failed" };

/** Returns the real path of the nearest directory, at or above an existing one, that has a `.git`. */
export async function findWorkTree(directory: string): Promise<string | undefined> {
  for (let path = await realpath(directory); ; path = dirname(path)) {
    if (existsSync(join(path, ".git"))) return path;
    if (dirname(path) === path) return undefined;
  }
}

export async function runGit(args: readonly string[], options: GitOptions): Promise<GitResult> {
  const { directory, input, signal } = options;
  if ((await findWorkTree(directory)) === undefined) return { kind: "no-repository" };
  const inherited = Object.entries(process.env).filter(([name]) => !SELECTS_REPOSITORY.test(name));
  // A partial clone fetches missing objects on demand, unless no protocol is allowed.
  const env = { ...Object.fromEntries(inherited), GIT_ALLOW_PROTOCOL: "", GIT_OPTIONAL_LOCKS: "0" };
  const limits = { timeout: TIMEOUT_MS, maxBuffer: MAX_OUTPUT_BYTES, signal };
  // Reading the index runs the program that core.fsmonitor names.
  const command = ["-C", directory, "-c", "core.fsmonitor=", ...args];
  const result = await new Promise<GitResult>((resolve) => {
    const child = execFile("git", command, { env, windowsHide: true, ...limits }, (error, stdout) => {
      const exitCode = error === null ? 0 : error.code;
      resolve(exitCode === 0 || exitCode === 1 ? { kind: "answered", exitCode, stdout } : { kind: "failed" });
    });
    // Git may exit before it reads its input, and the exit code reports that.
    child.stdin?.on("error", () => undefined).end(input);
  });
  signal?.throwIfAborted();
  return result;
}
