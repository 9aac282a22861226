// What a verb is given: the way to the daemon, the terminal, a signal that aborts on Ctrl-C. Verbs never touch process.*
// themselves, so that they can be run in a test.

import type { Readable, Writable } from "node:stream";
import { SwarmError, errorText, isSwarmError } from "../../proto/base/errors.ts";
import { plainText } from "../../proto/base/plain-text.ts";
import type { ControlService } from "../../proto/gen/control.ts";
import type { LocalService } from "../../proto/gen/local.ts";
import type { Client } from "../../proto/rpc/methods.ts";
import type { EngineClient } from "./engine/client.ts";

export interface Context {
  /** This node's daemon; loads the RPC library on first use. */
  local(): Promise<Client<typeof LocalService>>;
  /** The cluster's API, through the same socket. */
  control(): Promise<Client<typeof ControlService>>;
  /** Docker's HTTP API of the same daemon. */
  engine(): Promise<EngineClient>;
  readonly signal: AbortSignal;
  /** From now on signals go to `hear`, and no longer end the command. */
  takeSignals(hear: (name: string) => void): void;
  readonly stdin: Readable & { readonly isTTY?: boolean; setRawMode?(raw: boolean): unknown };
  readonly stdout: Writable & { readonly isTTY?: boolean; readonly columns?: number; readonly rows?: number };
  readonly stderr: Context["stdout"];
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Unix time in milliseconds. */
  now(): number;
  /** Sets the exit status without ending the command. */
  exit(code: number): void;
}

export const SOCKET_DEFAULT = "/run/tsswarm/tsswarmd.sock";

/**
 * Path of the daemon's socket: -H, then TSSWARM_HOST, then the default. A "unix://" before it is allowed; other ways to a daemon are
 * refused with InvalidArgument.
 */
export function socketPath(options: { readonly host: string | undefined; readonly env: Context["env"] }): string {
  const host = options.host ?? options.env["TSSWARM_HOST"] ?? SOCKET_DEFAULT;
  const scheme = /^([a-z]+):\/\//.exec(host)?.[1] ?? "unix";
  if (scheme !== "unix")
    throw new SwarmError(
      "InvalidArgument",
      `a daemon is reached by its socket on the same machine, not by ${scheme}:// (${host}): use unix:///PATH, or run the command there (ssh HOST tsswarm ...)`,
    );
  return host.replace(/^unix:\/\//, "");
}

export function cannotConnect(path: string, cause: unknown): SwarmError {
  const isDenied = errorText(cause).includes("EACCES");
  const advice = isDenied ? "permission denied: run it as root" : "Is the tsswarm daemon (tsswarmd) running?";
  return new SwarmError("Unavailable", `Cannot connect to the tsswarm daemon at unix://${path}. ${advice}`, { cause });
}

/** Settles when the reader is ready for more. */
export async function writeAll(target: Writable, data: Uint8Array | string): Promise<void> {
  if (!target.write(data)) await new Promise((resolve) => target.once("drain", resolve));
}

export function print(context: Context, text: string): void {
  context.stdout.write(text.endsWith("\n") ? text : `${text}\n`);
}

export function warn(context: Context, text: string): void {
  const plain = plainText(text);
  context.stderr.write(plain.endsWith("\n") ? plain : `${plain}\n`);
}

/** An error as a person reads it: what the daemon said is marked as such. */
export function failureText(error: unknown): string {
  const isDaemons = isSwarmError(error) && error.details["from"] === "daemon";
  return `${isDaemons ? "Error response from daemon: " : ""}${plainText(errorText(error))}`;
}
