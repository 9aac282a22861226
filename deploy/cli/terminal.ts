// This command's terminal, while a program in a container has it.

import { spawnSync } from "node:child_process";
import { SwarmError } from "../../proto/base/errors.ts";
import type { Context } from "./context.ts";

/** A terminal that does not know its size says 0. */
export function terminalSize(context: Context): { columns: number; rows: number } {
  const { columns = 0, rows = 0 } = context.stdout;
  return { columns: columns > 0 ? columns : 80, rows: rows > 0 ? rows : 24 };
}

/** As Docker's API has it, for a program that gets a terminal. */
export function consoleSize(context: Context, { tty }: { readonly tty?: boolean }): readonly number[] | undefined {
  const { columns, rows } = terminalSize(context);
  return tty === true ? [rows, columns] : undefined;
}

/** Throws InvalidArgument. */
export function checkTerminal(context: Context, wanted: { readonly tty: boolean; readonly stdin: boolean }): void {
  if (wanted.tty && wanted.stdin && context.stdin.isTTY !== true)
    throw new SwarmError("InvalidArgument", "the input device is not a TTY");
}

/** Every key goes through as it is, until `releaseInput`. */
export function makeRaw({ stdin }: Context): void {
  stdin.setRawMode?.(true);
  // Node's raw mode leaves one thing on: the terminal would add a return to each line feed that the command wrote.
  spawnSync("stty", ["-opost"], { stdio: ["inherit", "ignore", "ignore"] });
}

export function releaseInput({ stdin }: Context): void {
  stdin.setRawMode?.(false);
  stdin.pause();
  // An open terminal would keep the command alive.
  stdin.destroy();
}
