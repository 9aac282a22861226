// Validates a command that is to run in a container that already runs.

import type { ExecOpen, TerminalSize } from "../../../proto/gen/streams.ts";
import { checkCommand } from "./arguments.ts";
import { checkDirectory, checkEnv, checkUser } from "./container.ts";
import { checkList, checkNumber, fieldError } from "./fields.ts";

const ENV_MAX = 1_024;

export function checkExec(open: Pick<ExecOpen, "args" | "dir" | "env" | "size" | "user">): void {
  if (open.args.length === 0) throw fieldError("exec.args", "exec needs a command");
  checkCommand({ path: "exec.args", value: open.args });
  checkList({ path: "exec.env", value: open.env }, ENV_MAX, checkEnv);
  checkDirectory({ path: "exec.dir", value: open.dir });
  checkUser({ path: "exec.user", value: open.user });
  if (open.size !== undefined) checkSize(open.size);
}

export function checkSize({ columns, rows }: TerminalSize): void {
  checkNumber({ path: "size.columns", value: columns }, { min: 0, max: 65_535 });
  checkNumber({ path: "size.rows", value: rows }, { min: 0, max: 65_535 });
}
