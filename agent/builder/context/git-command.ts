// Runs the host's git for a build: without the host's config and credentials, without prompts, and over network
// protocols only.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { invalid, preconditionError } from "../../../proto/base/errors.ts";
import { redactUrlCredentials } from "./source-url.ts";

const STDERR_LENGTH_MAX = 2_000;
const NOT_INSTALLED = 127;
/** Makes file modes independent of the daemon's umask, and limits git to 4 GiB of memory. */
const LAUNCH = 'umask 022; ulimit -d 4194304; exec git "$@"';
const INHERITED = /^(?:PATH|(?:https?|no|all)_proxy|GIT_SSL_CA(?:INFO|PATH))$/i;
const SETTINGS = {
  LC_ALL: "C",
  HOME: "/dev/null",
  GIT_CONFIG_NOSYSTEM: "1",
  GIT_TERMINAL_PROMPT: "0",
  GIT_ALLOW_PROTOCOL: "https",
  GIT_HTTP_LOW_SPEED_LIMIT: "1",
  GIT_HTTP_LOW_SPEED_TIME: "120",
  KNOWN_HOSTS: "/dev/null",
  GIT_SSH_COMMAND:
    'ssh -F /dev/null -o BatchMode=yes -o ConnectTimeout=15 -o IdentityFile=none -o LogLevel=ERROR -o UserKnownHostsFile="$KNOWN_HOSTS" -o StrictHostKeyChecking=yes',
};

export interface GitOptions {
  readonly dir: string;
  readonly env: Readonly<Record<string, string>>;
  readonly signal: AbortSignal;
}

/** Streams git's output. The process has exited by the time the generator finishes. */
export async function* gitOutput(args: readonly string[], { dir, env, signal }: GitOptions): AsyncGenerator<string> {
  signal.throwIfAborted();
  const inherited = Object.fromEntries(Object.entries(process.env).filter(([name]) => INHERITED.test(name)));
  const child = spawn("/bin/sh", ["-c", LAUNCH, "git", "-c", "maintenance.auto=false", ...args], {
    cwd: dir,
    env: { ...inherited, ...SETTINGS, ...env },
    stdio: ["ignore", "pipe", "pipe"],
    detached: true,
  });
  await once(child, "spawn");
  const closed = once(child, "close");
  const kill = (): void => {
    if (child.pid !== undefined && child.exitCode === null && child.signalCode === null)
      process.kill(-child.pid, "SIGKILL");
  };
  let stderrText = "";
  child.stderr
    .setEncoding("utf8")
    .on("data", (text: string) => (stderrText = (stderrText + text).slice(0, STDERR_LENGTH_MAX)));
  signal.addEventListener("abort", kill);
  try {
    signal.throwIfAborted();
    yield* child.stdout.setEncoding("utf8");
    await closed;
  } finally {
    signal.removeEventListener("abort", kill);
    kill();
    await closed;
  }
  signal.throwIfAborted();
  if (child.exitCode === NOT_INSTALLED)
    throw preconditionError("git is not installed on this node: install the git package");
  if (child.exitCode !== 0) throw invalid(redactUrlCredentials(stderrText.trim()) || `git ${args[0]} failed`);
}

/** For commands with short output. */
export async function git(args: readonly string[], options: GitOptions): Promise<string> {
  let output = "";
  for await (const piece of gitOutput(args, options)) output += piece;
  return output.trim();
}
