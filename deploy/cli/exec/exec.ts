// `tsswarm exec`: runs a command in a task on any node, or in a local container.

import type { Command } from "commander";
import { unavailable } from "../../../proto/base/errors.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { findTarget, runningTasks } from "../../client/queries/names/target.ts";
import { addDetachKeys } from "../container/attach.ts";
import { runSession } from "../container/session.ts";
import { type Context, inform } from "../context.ts";
import { collect, variablesOf } from "../options.ts";
import { type StackFlag, addStackFlag } from "../stack/here.ts";
import { nameRequest } from "../stack/names.ts";
import { checkTerminal, consoleSize } from "../terminal.ts";
import { execInTask } from "./in-task.ts";
import type { ExecFlags, ExecRequest } from "./request.ts";

export function addExec(command: Command, context: Context): void {
  addStackFlag(addDetachKeys(command))
    .option("-d, --detach", "Run the command in the background")
    .option("-i, --interactive", "Keep STDIN open even if not attached")
    .option("-t, --tty", "Allocate a pseudo-TTY")
    .option("-e, --env <variable>", "Set environment variables", collect)
    .option("--env-file <list>", "Read in a file of environment variables", collect)
    .option("--privileged", "Grant the command all capabilities")
    .option("-u, --user <user>", 'Username or UID (format: "<name|uid>[:<group|gid>]")')
    .option("-w, --workdir <dir>", "Working directory inside the container")
    .argument("<service|task|container>", "A service, a task such as web.2, or a container on this node")
    .argument("<command>")
    .argument("[arg...]")
    .action(async (ref: string, program: string, args: readonly string[], flags: ExecFlags & StackFlag) => {
      checkTerminal(context, { tty: flags.tty === true, stdin: flags.interactive === true && flags.detach !== true });
      const prefersContainer = command.parent?.name() === "container";
      const target = await findTarget(context, { ...nameRequest(context, ref, flags), prefersContainer });
      const request = { argv: [program, ...args], flags };
      if (target.kind === "container") return execInContainer(context, { ...request, id: target.container.Id });
      if (target.kind === "task") return execInTask(context, { ...request, id: target.id });
      const [task, ...others] = await runningTasks(context, target.service);
      // A script gets only the command's own output.
      if (others.length > 0 && context.stderr.isTTY === true)
        inform(context, `Using ${taskName(task)}, one of several running tasks`);
      return execInTask(context, { ...request, id: task.id });
    });
}

/** Runs a command in a container on this node. */
async function execInContainer(context: Context, { argv, flags, id }: ExecRequest): Promise<void> {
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
  if (exitCode === null) throw unavailable("the connection was lost before the command ended");
  context.exit(exitCode);
}
