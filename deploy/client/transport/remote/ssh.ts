// Connects to a daemon through the system's ssh, which runs `tsswarm system dial-stdio` on the other host.

import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { Duplex } from "node:stream";
import { abortable } from "../../../../proto/base/abort.ts";
import { errorText, unavailable } from "../../../../proto/base/errors.ts";
import type { SshEndpoint } from "../../contexts/endpoint.ts";
import type { Env } from "../../contexts/selection.ts";
import { SSH_FAILED, sshArguments } from "../ssh-arguments.ts";
import { type Dial, closeOnAbort, unreachable } from "./link.ts";

const PING = "HEAD /_ping HTTP/1.1\r\nHost: tsswarm\r\n\r\n";
/** Long enough to answer ssh's prompts. */
export const SSH_CONNECT_MS = 120_000;
const TEXT_LENGTH_MAX = 4_096;
/** A ControlMaster can keep stderr open after ssh has exited. */
const STDERR_MS = 200;
const NOT_FOUND = 127;

export interface SshOptions {
  readonly env: Env;
  /** Whether ssh may prompt for a password or a host key. */
  readonly mayPrompt: boolean;
}

export function sshDial(endpoint: SshEndpoint, options: SshOptions): Dial {
  // One at a time, so that prompts do not mix and sshd's MaxStartups is not reached.
  let previous: Promise<unknown> = Promise.resolve();
  return (signal) => {
    const dialed = previous.then(() => connect(endpoint, options, signal));
    previous = dialed.catch(() => undefined);
    return dialed;
  };
}

async function connect(endpoint: SshEndpoint, options: SshOptions, signal: AbortSignal): Promise<Duplex> {
  signal.throwIfAborted();
  const stream = streamOf(start(endpoint, options), endpoint.url);
  closeOnAbort(stream, signal);
  const timer = setTimeout(() => stream.destroy(unreachable(endpoint.url, "ssh timed out")), SSH_CONNECT_MS).unref();
  try {
    stream.write(PING);
    for (let head = ""; !head.endsWith("\r\n\r\n");) {
      const piece = stream.read() as Buffer | null;
      if (piece === null) await abortable(once(stream, "readable"), signal);
      else head += piece.toString();
      if (!"HTTP/".startsWith(head.slice(0, 5)) || head.length > TEXT_LENGTH_MAX)
        throw unreachable(
          endpoint.url,
          `the login shell printed ${JSON.stringify(head.slice(0, 60))}; it must be silent when it runs a command`,
        );
    }
    return stream;
  } catch (error) {
    stream.destroy();
    throw error;
  } finally {
    clearTimeout(timer);
  }
}

function start(endpoint: SshEndpoint, { env, mayPrompt }: SshOptions): ChildProcessWithoutNullStreams {
  const args = sshArguments(endpoint, { command: ["tsswarm", "system", "dial-stdio"], mayPrompt });
  if (process.platform === "win32") return spawn("ssh", args, { env });
  // Ctrl-C also reaches ssh, which must stay connected while the CLI forwards the signal to a container.
  const script =
    'command -v ssh >/dev/null || { echo "ssh is not installed on this host" >&2; exit 255; }; trap "" INT QUIT; exec ssh "$@"';
  return spawn("/bin/sh", ["-c", script, "sh", ...args], { env });
}

function streamOf(child: ChildProcessWithoutNullStreams, url: string): Duplex {
  const { stderr, stdin, stdout } = child;
  let [errors, received] = ["", ""];
  const stream = new Duplex({
    read: () => void stdout.resume(),
    // A write fails only if ssh has exited, which the reading side reports after the remaining output.
    write: (piece: Buffer, _encoding, done) => void stdin.write(piece, () => done()),
    final: (done) => {
      stdin.end();
      done();
    },
    destroy: (error, done) => {
      for (const pipe of [stdin, stdout, stderr]) pipe.destroy();
      child.kill();
      child.unref();
      done(error);
    },
  });
  stdin.on("error", () => undefined);
  stderr.on("data", (piece: Buffer) => (errors = (errors + piece.toString()).slice(-TEXT_LENGTH_MAX)));
  stdout.on("data", (piece: Buffer) => {
    if (received.length < TEXT_LENGTH_MAX) received += piece.toString("latin1", 0, TEXT_LENGTH_MAX);
    if (!stream.push(piece)) stdout.pause();
  });
  const finish = async (): Promise<void> => {
    await Promise.all([once(child, "exit"), once(stdout, "end")]);
    const code = child.exitCode ?? SSH_FAILED;
    const wasConnected = received.includes("\r\n\r\n");
    if (wasConnected && code !== SSH_FAILED) return void stream.push(null);
    if (!stderr.closed) await once(stderr, "close", { signal: AbortSignal.timeout(STDERR_MS) }).catch(() => undefined);
    const reason = errors.trim().replaceAll("\r", "") || `ssh exited with ${child.signalCode ?? `status ${code}`}`;
    stream.destroy(
      wasConnected
        ? unavailable(`the connection to ${url} was lost: ${reason}`)
        : unreachable(url, explain(code, reason)),
    );
  };
  finish().catch((error: unknown) => stream.destroy(unreachable(url, `cannot run ssh: ${errorText(error)}`, error)));
  // An HTTP agent calls this when it reuses a connection.
  return Object.assign(stream, { ref: () => stream });
}

function explain(code: number, reason: string): string {
  if (code === NOT_FOUND) return `tsswarm is not installed there, or is not in the PATH of ssh commands (${reason})`;
  return reason;
}
