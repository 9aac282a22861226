// A command in a container of this machine, through Docker's API.

import { SwarmError } from "../../../proto/base/errors.ts";
import { hold } from "../container/session.ts";
import type { Context } from "../context.ts";
import { hijacked } from "../engine/hijacked.ts";
import { containerPath } from "../engine/query.ts";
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
  const engine = await context.engine();
  const { Id } = await engine.call<{ Id: string }>(`POST ${containerPath(id)}/exec`, { body });
  const path = `/exec/${Id}` as const;
  if (detach) return engine.call(`POST ${path}/start`, { body: start });
  const connection = hijacked(await engine.hijack(`POST ${path}/start`, { body: start }));
  if ((await hold(context, { connection, path, tty, stdin, detachKeys })) === "detached") return;
  const { ExitCode } = await engine.call<{ ExitCode: number | null }>(`GET ${path}/json`);
  if (ExitCode === null) throw new SwarmError("Unavailable", "the connection was lost before the command ended");
  context.exit(ExitCode);
}
