// Runs a command in a container on this node.

import { SwarmError } from "../../../proto/base/errors.ts";
import { runSession } from "../container/session.ts";
import type { Context } from "../context.ts";
import { variablesOf } from "../options.ts";
import { consoleSize } from "../terminal.ts";
import type { ExecRequest } from "./request.ts";

export async function execInContainer(context: Context, { argv, flags, id }: ExecRequest): Promise<void> {
  const { detach = false, detachKeys, tty = false } = flags;
  const stdin = flags.interactive === true && !detach;
  const start = { Detach: detach, Tty: tty, ConsoleSize: consoleSize(context, flags) };
  const body = {
    ...start,
    Cmd: argv,
    Env: variablesOf(flags, context.env),
    User: flags.user,
    WorkingDir: flags.workdir,
    Privileged: flags.privileged,
    DetachKeys: detachKeys,
    AttachStdin: stdin,
    AttachStdout: !detach,
    AttachStderr: !detach,
  };
  const containers = await context.containers();
  const execId = await containers.createExec(id, body);
  if (detach) return containers.startDetachedExec(execId, start);
  const connection = await containers.startExec(execId, start);
  const outcome = await runSession(context, {
    connection,
    resize: (size) => containers.resizeExec(execId, size),
    tty,
    stdin,
    detachKeys,
  });
  if (outcome === "detached") return;
  const exitCode = await containers.execExitCode(execId);
  if (exitCode === null) throw new SwarmError("Unavailable", "the connection was lost before the command ended");
  context.exit(exitCode);
}
