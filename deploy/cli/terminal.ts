// Manages the CLI's terminal while it is attached to a process in a container.

import { spawnSync } from "node:child_process";
import { invalid } from "../../proto/base/errors.ts";
import type { Context } from "./context.ts";
import { IS_WINDOWS } from "../client/host-files.ts";

/** A terminal of unknown size reports 0. */
export function terminalSize(context: Context): { columns: number; rows: number } {
  const { columns = 0, rows = 0 } = context.stdout;
  return { columns: columns > 0 ? columns : 80, rows: rows > 0 ? rows : 24 };
}

/** Returns the size in the form of Docker's API, or undefined without a TTY. */
export function consoleSize(context: Context, { tty }: { readonly tty?: boolean }): readonly number[] | undefined {
  const { columns, rows } = terminalSize(context);
  return tty === true ? [rows, columns] : undefined;
}

/** Throws InvalidArgument. */
export function checkTerminal(context: Context, wanted: { readonly tty: boolean; readonly stdin: boolean }): void {
  if (wanted.tty && wanted.stdin && context.stdin.isTTY !== true) throw invalid("the input device is not a TTY");
}

/** Passes all keys through unchanged until `releaseInput` is called. */
export function makeRaw({ stdin }: Context): void {
  stdin.setRawMode?.(true);
  // Node's raw mode leaves output processing on, which would add a carriage return to each line feed.
  if (!IS_WINDOWS) spawnSync("stty", ["-opost"], { stdio: ["inherit", "ignore", "ignore"] });
}

export function releaseInput({ stdin }: Context): void {
  stdin.setRawMode?.(false);
  stdin.pause();
  // An open stdin would keep the process alive.
  stdin.destroy();
}
