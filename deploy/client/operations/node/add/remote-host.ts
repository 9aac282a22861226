// Runs shell scripts as root on the host that is being added, one at a time, through the system's ssh.

import { spawn } from "node:child_process";
import type { Readable } from "node:stream";
import { abortable, withDeadline } from "../../../../../proto/base/abort.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import {
  type SwarmError,
  errorText,
  invalid,
  preconditionError,
  unlessInvalid,
} from "../../../../../proto/base/errors.ts";
import { SSH_FAILED, sshArguments } from "../../../transport/ssh-arguments.ts";
import { type SshEndpoint, parseEndpoint } from "../../../contexts/endpoint.ts";

export interface ScriptOptions {
  /** The script's positional parameters. The shell would interpret text inside the script, so variable text goes here. */
  readonly args?: readonly string[];
  readonly input?: Uint8Array | string;
  readonly timeoutMs: number;
}

interface SshOptions {
  readonly env: Readonly<Record<string, string | undefined>> | undefined;
  readonly signal: AbortSignal;
}

export interface ScriptResult {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface RemoteHost {
  /** Throws if the script could not be started, or the connection was lost. */
  run(script: string, options: ScriptOptions): Promise<ScriptResult>;
  /** Returns the output. Also throws if the script fails, with its error output followed by `fix`. */
  must(script: string, options: ScriptOptions & { readonly fix?: string }): Promise<string>;
}

const OUTPUT_LENGTH_MAX = 65_536;
const LOCKED = 75;
/** Separates a script's output from whatever the login shell prints, and shows that it runs as root. */
const STARTED = "tsswarm-node-add-started";
const AS_ROOT = '[ "$(id -u)" = 0 ] || set -- sudo -n -- "$@"; exec "$@"';
/**
 * Sets PATH because sudo may drop /usr/local from it, and TSSWARM_HOST because root may have a context that selects
 * another daemon. A script keeps running if its connection is lost, so the lock makes the next run wait for it.
 */
const PREAMBLE = `
echo ${STARTED}
export LC_ALL=C TSSWARM_HOST=unix:///run/tsswarm/tsswarmd.sock
export PATH="$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
if [ "$(uname -s)" = Linux ]; then
  umask 077
  exec 9> /run/tsswarm-node-add.lock
  umask 022
  flock -w 60 -E ${LOCKED} 9 || exit
fi
`;

/** Throws InvalidArgument unless `destination` is [USER@]HOST or an ssh:// address. */
export function remoteHost(destination: string, { env, signal: parent }: SshOptions): RemoteHost {
  const target = unlessInvalid(() => parseEndpoint(destination.includes("://") ? destination : `ssh://${destination}`));
  // The message leaves out the destination, which may contain a password.
  if (target?.kind !== "ssh") throw invalid("invalid host: use [USER@]HOST or ssh://[USER@]HOST[:PORT]");
  const run: RemoteHost["run"] = async (script, { args = [], input = "", timeoutMs }) => {
    const words = ["sh", "-c", AS_ROOT, "sh", "sh", "-c", PREAMBLE + script, "sh", ...args];
    const deadline = { clock: systemClock, ms: timeoutMs, what: "the command on the host", parent };
    return checked(await withDeadline(deadline, (signal) => runSsh({ env, target, words, input }, signal)));
  };
  return {
    run,
    must: async (script, options) => {
      const { code, stderr, stdout } = await run(script, options);
      if (code === 0) return stdout;
      throw failure(stderr === "" ? `the command on the host exited with ${code}` : stderr, options.fix);
    },
  };
}

function failure(reason: string, fix: string | undefined): SwarmError {
  return preconditionError(fix === undefined ? reason : `${reason}\nTo fix it, ${fix}.`);
}

function checked({ code, stderr, stdout }: ScriptResult): ScriptResult {
  const start = stdout.indexOf(`${STARTED}\n`);
  if (code === SSH_FAILED || code === null)
    throw failure(`ssh failed: ${stderr}`, "check that ssh logs in to the host, and that the host is up");
  if (start < 0)
    throw failure(
      `cannot run commands as root: ${stderr}`,
      "log in as root, or as a user whose sudo needs no password",
    );
  if (code === LOCKED) throw failure('another "node add" is still working on the host', "wait until it has finished");
  return { code, stderr, stdout: stdout.slice(start + STARTED.length + 1) };
}

async function runSsh(
  call: {
    readonly env: SshOptions["env"];
    readonly target: SshEndpoint;
    readonly words: readonly string[];
    readonly input: Uint8Array | string;
  },
  signal: AbortSignal,
): Promise<ScriptResult> {
  signal.throwIfAborted();
  const ssh = spawn("ssh", sshArguments(call.target, { command: call.words, mayPrompt: true }), {
    env: call.env,
  });
  const [stdout, stderr] = [tailOf(ssh.stdout), tailOf(ssh.stderr)];
  // A script may exit without reading its input. Its exit status says why.
  ssh.stdin.on("error", () => undefined).end(call.input);
  const ended = new Promise<number | null>((resolve, reject) => {
    ssh.once("close", resolve);
    ssh.on("error", (error) => reject(failure(`cannot run ssh: ${errorText(error)}`, "install an OpenSSH client")));
  });
  try {
    return { code: await abortable(ended, signal), stdout: stdout(), stderr: stderr().trim() };
  } finally {
    ssh.kill();
    for (const stream of [ssh.stdin, ssh.stdout, ssh.stderr]) stream.destroy();
  }
}

function tailOf(stream: Readable): () => string {
  let text = "";
  stream.setEncoding("utf8").on("data", (chunk: string) => (text = (text + chunk).slice(-OUTPUT_LENGTH_MAX)));
  return () => text;
}
