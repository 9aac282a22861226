// What a verb is given: the way to the daemon, the terminal, a signal that aborts on Ctrl-C. Verbs never touch process.*
// themselves, so that they can be run in a test.

import type { Readable, Writable } from "node:stream";
import { errorText, isSwarmError } from "../../proto/base/errors.ts";
import { plainText } from "../../proto/base/plain-text.ts";
import type { DaemonClient } from "./client/client.ts";

export interface Context extends DaemonClient {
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
