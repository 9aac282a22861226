// A command's environment: the daemon client, the standard streams and a signal that aborts on Ctrl-C. Commands never
// use process.* directly, so that tests can run them.

import type { Readable, Writable } from "node:stream";
import { errorText } from "../../proto/base/errors.ts";
import { sanitizeOutput, sanitizeText } from "../../proto/base/sanitize.ts";
import { type WarningText, labeled } from "../../proto/base/warning.ts";
import { withBackupAges } from "../../proto/model/volume/backup-age.ts";
import { isFromDaemon } from "../client/errors.ts";
import type { OperationClient } from "../client/operation.ts";
import type { Target } from "../client/contexts/selection.ts";

export interface Context extends OperationClient {
  /** Passes subsequent signals to `handler` instead of ending the command. */
  takeSignals(handler: (name: string) => void): void;
  /** Keeps the command running if its terminal hangs up or its output fails. For work that must not stop halfway. */
  outliveOutput?(): void;
  readonly stdin: Readable & { readonly isTTY?: boolean; setRawMode?(raw: boolean): unknown };
  readonly stdout: Writable & { readonly isTTY?: boolean; readonly columns?: number; readonly rows?: number };
  readonly stderr: Context["stdout"];
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The global flags, for a command that opens clients of its own. */
  readonly target?: Target;
  /** Sets the exit status without ending the command. */
  exit(code: number): void;
}

/** Resolves when the stream can accept more data. */
export async function writeAll(target: Writable, data: Uint8Array | string): Promise<void> {
  if (!target.write(data)) await new Promise((resolve) => target.once("drain", resolve));
}

/**
 * Escapes control characters if stdout is a terminal, because containers and other hosts choose much of the text.
 * `format` is the user's template, whose colors are kept.
 */
export function printable(context: Context, text: string, format = ""): string {
  if (context.stdout.isTTY !== true) return text;
  return sanitizeOutput(text, { keepsColors: format.includes("\x1b") || /\\(033|x1b|u001b)/i.test(format) });
}

export function print(context: Context, text: string, format?: string): void {
  context.stdout.write(printable(context, text.endsWith("\n") ? text : `${text}\n`, format));
}

/** Prints progress, an error or a next step to stderr. */
export function inform(context: Context, text: string): void {
  const plain = sanitizeText(text);
  context.stderr.write(plain.endsWith("\n") ? plain : `${plain}\n`);
}

export function warn(context: Context, warning: WarningText): void {
  inform(context, warning);
}

export function warnAll(context: Context, warnings: Iterable<WarningText>): void {
  for (const warning of warnings) warn(context, labeled(warning));
}

/** Formats an error for the user, with a prefix if the daemon reported it. */
export function failureText(error: unknown, nowMs: number = Date.now()): string {
  const isDaemons = isFromDaemon(error);
  return `${isDaemons ? "Error response from daemon: " : ""}${sanitizeText(withBackupAges(errorText(error), nowMs))}`;
}
