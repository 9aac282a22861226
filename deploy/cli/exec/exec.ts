// `tsswarm exec`: resolves the target to a local container or a task on any node, and runs a command in it.

import type { Command } from "commander";
import { SwarmError, isSwarmError, unavailable } from "../../../proto/base/errors.ts";
import { addDetachKeys } from "../container/attach.ts";
import { runSession } from "../container/session.ts";
import type { Context } from "../context.ts";
import { collect, variablesOf } from "../options.ts";
import { checkTerminal, consoleSize } from "../terminal.ts";
import { execInTask } from "./in-task.ts";
import type { ExecFlags, ExecRequest } from "./request.ts";
import { SHORT_ID } from "../../client/describe/table.ts";

export function addExec(command: Command, context: Context): void {
  addDetachKeys(command)
    .option("-d, --detach", "Run the command in the background")
    .option("-i, --interactive", "Keep STDIN open even if not attached")
    .option("-t, --tty", "Allocate a pseudo-TTY")
    .option("-e, --env <variable>", "Set environment variables", collect)
    .option("--env-file <list>", "Read in a file of environment variables", collect)
    .option("--privileged", "Grant the command all capabilities")
    .option("-u, --user <user>", 'Username or UID (format: "<name|uid>[:<group|gid>]")')
    .option("-w, --workdir <dir>", "Working directory inside the container")
    .argument("<container|task>", "A container on this node, or a task's ID, unique ID prefix or service.slot")
    .argument("<command>")
    .argument("[arg...]")
    .action(async (ref: string, program: string, args: readonly string[], flags: ExecFlags) => {
      checkTerminal(context, { tty: flags.tty === true, stdin: flags.interactive === true && flags.detach !== true });
      const { id, exec } = await resolveTarget(context, ref);
      await exec(context, { id, argv: [program, ...args], flags });
    });
}

async function resolveTarget(
  context: Context,
  ref: string,
): Promise<{ readonly id: string; readonly exec: typeof execInTask }> {
  // An unreachable daemon is reported by the call below.
  const found = (await context.isLimitedUser())
    ? undefined
    : await context
        .containers()
        .then((containers) => containers.inspect(ref))
        .catch(() => undefined);
  const container = found && { id: found.Id, exec: execInContainer };
  if (container !== undefined && (found?.Name === `/${ref}` || ref.length >= SHORT_ID)) return container;
  try {
    const { id } = await (await context.control()).getTask({ ref }, { signal: context.signal });
    return { id, exec: execInTask };
  } catch (error) {
    if (container !== undefined && isSwarmError(error)) return container;
    if (!isSwarmError(error, "FailedPrecondition")) throw error;
    throw new SwarmError(
      "NotFound",
      `No such container: ${ref}\nLooking up tasks requires a manager: ${error.message}`,
      error,
    );
  }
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
