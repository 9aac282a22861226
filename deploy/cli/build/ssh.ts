// --ssh: forwards a step's connections to a local SSH agent. Key files are loaded into a temporary ssh-agent.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, statSync } from "node:fs";
import { connect } from "node:net";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { hasErrno, invalid } from "../../../proto/base/errors.ts";
import { SESSION } from "../../../proto/buildkit/methods.ts";
import { type Handler, streaming, unary } from "../../../proto/buildkit/server.ts";
import type { Context } from "../context.ts";
import { IS_WINDOWS } from "../../client/host-files.ts";
import { labelsOf } from "../options.ts";
import { bytesOf, requireProvided } from "./session.ts";
import { KNOWN_HOSTS_SECRET } from "../../../proto/model/image/build-fetch.ts";
import { type BuildJob, splitCommas } from "../../../proto/model/image/build-job.ts";

/** On Windows, an agent listens on a named pipe. */
const PIPES = "\\\\.\\pipe\\";
/** The script stops the agent when its stdin closes, which also happens if the CLI is killed. */
const HOLD_KEYS = 'ssh-add -q "$@" </dev/null && echo "$SSH_AUTH_SOCK" && read _; kill "$SSH_AGENT_PID"';

/** Each entry of `given` is "ID", "ID=SOCKET" or "ID=KEY,KEY". */
export async function sshHandlers(
  context: Context,
  given: readonly string[],
  held: DisposableStack,
): Promise<readonly Handler[]> {
  const sockets = new Map<string, string>();
  for (const [id, written] of Object.entries(labelsOf(given))) {
    const location = written || (context.env["SSH_AUTH_SOCK"] ?? (IS_WINDOWS ? `${PIPES}openssh-ssh-agent` : ""));
    if (IS_WINDOWS && location.startsWith(PIPES)) {
      sockets.set(id, location);
      continue;
    }
    const paths = splitCommas([location]).map((path) => resolve(path));
    const [first] = paths;
    if (first === undefined)
      throw invalid(`invalid empty ssh agent socket: make sure SSH_AUTH_SOCK is set, or use --ssh ${id}=KEYFILE`);
    const found = statSync(first, { throwIfNoEntry: false });
    if (found === undefined) throw invalid(`--ssh ${id}: ${first} does not exist`);
    sockets.set(id, found.isSocket() && paths.length === 1 ? first : await agentWith(context, paths, held));
  }
  const socketOf = (id = ""): string => requireProvided(sockets.get(id || "default"), `--ssh ${id}`);
  return [
    unary(SESSION.checkAgent, ({ name }) => {
      socketOf(name);
      return {};
    }),
    streaming(SESSION.forwardAgent, async (call) => {
      const agent = connect({ path: socketOf(call.metadata("buildkit.ssh.id")[0]), signal: call.signal });
      // A failure destroys the socket, which ends the loop below.
      pipeline(bytesOf(call), agent).catch(() => undefined);
      for await (const data of agent as AsyncIterable<Buffer>) await call.send({ data });
    }),
  ];
}

/** A build that gets the user's SSH agent trusts the servers that the user's ssh does, unless it has its own list. */
export function secretsWithKnownHosts({ env }: Context, { secrets, ssh = [] }: BuildJob): BuildJob["secrets"] {
  if (ssh.length === 0 || secrets.has(KNOWN_HOSTS_SECRET)) return secrets;
  const files = [join(env["HOME"] || homedir(), ".ssh", "known_hosts"), "/etc/ssh/ssh_known_hosts"].map((path) => {
    try {
      return readFileSync(path, "utf8");
    } catch (error) {
      if (hasErrno(error, "ENOENT", "ENOTDIR", "EACCES")) return "";
      throw error;
    }
  });
  return new Map([...secrets, [KNOWN_HOSTS_SECRET, Buffer.from(files.join("\n"))]]);
}

async function agentWith({ env, signal }: Context, keys: readonly string[], held: DisposableStack): Promise<string> {
  if (IS_WINDOWS) throw invalid("--ssh cannot load key files on Windows: add them with ssh-add, and use --ssh default");
  const child = spawn("ssh-agent", ["sh", "-c", HOLD_KEYS, "sh", ...keys], { env });
  await once(child, "spawn").catch(() => {
    throw invalid(
      "--ssh with key files needs ssh-agent (package openssh-client): install it, or specify an agent socket",
    );
  });
  held.defer(() => child.stdin.destroy());
  const complaint = text(child.stderr);
  for await (const socket of createInterface({ input: child.stdout, signal })) return socket;
  signal.throwIfAborted();
  throw invalid(`--ssh cannot use ${keys.join(", ")}: ${(await complaint).replaceAll("\r", "").trim()}`);
}
