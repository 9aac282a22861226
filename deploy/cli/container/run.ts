// `tsswarm run` and `tsswarm start`.

import type { Command } from "commander";
import { invalid, isSwarmError } from "../../../proto/base/errors.ts";
import { reasonFields } from "../../../proto/base/reason.ts";
import { type Context, failureText, inform, print, warnAll } from "../context.ts";
import { checkTerminal } from "../terminal.ts";
import { type AttachFlags, addAttachFlags, addDetachKeys, attachmentTo, attachAndWait } from "./attach.ts";
import { createContainer } from "./create.ts";
import { type CreateFlags, type CreateArguments, addCreateFlags, streamsOf } from "./flags/request.ts";
import { changeEach } from "./lifecycle.ts";

/** As in Docker: the executable is missing (127), or cannot be run (126). */
const EXEC_EXIT_CODES: ReadonlyMap<unknown, number> = new Map(
  Object.entries({ ENOENT: 127, EACCES: 126, EISDIR: 126 }),
);

export function addRun(command: Command, context: Context): void {
  addAttachFlags(addCreateFlags(command))
    .option("-d, --detach", "Run container in background and print container ID")
    .action(async (image: string, words: readonly string[], flags: CreateFlags & AttachFlags) => {
      checkTerminal(context, { tty: flags.tty === true, stdin: streamsOf(flags).stdin });
      try {
        await run(context, { image, words, flags });
      } catch (error) {
        if (!isSwarmError(error) || error.code === "Cancelled") throw error;
        inform(context, `tsswarm: ${failureText(error)}\n\nRun 'tsswarm run --help' for more information`);
        context.exit(EXEC_EXIT_CODES.get(reasonFields(error.reason, "exec-failed")?.errno) ?? 125);
      }
    });
}

async function run(context: Context, wanted: CreateArguments & { readonly flags: AttachFlags }): Promise<void> {
  const { flags } = wanted;
  const streams = streamsOf(flags);
  const id = await createContainer(context, wanted);
  if (!streams.stdout && !streams.stderr) print(context, id);
  const containers = (await context.containers()).patient();
  // Errors are ignored, because the container may not have started or may have exited.
  const undo = (): Promise<void> =>
    (flags.rm === true ? containers.remove(id, { force: true }) : containers.changeState(id, "kill")).catch(
      () => undefined,
    );
  if (flags.detach === true) warnAll(context, await containers.start(id));
  else
    await attachAndWait(context, {
      ...flags,
      id,
      streams,
      tty: flags.tty === true,
      autoRemove: flags.rm === true,
      starts: true,
      undo,
    });
}

export function addStart(command: Command, context: Context): void {
  addDetachKeys(command)
    .argument("<container...>")
    .option("-a, --attach", "Attach STDOUT/STDERR and forward signals")
    .option("-i, --interactive", "Attach container's STDIN")
    .action(async (refs: readonly string[], flags: AttachFlags & { attach?: boolean; interactive?: boolean }) => {
      const stdin = flags.interactive === true;
      if (flags.attach !== true && !stdin) return changeEach(context, refs, { change: "start" });
      if (refs.length > 1) throw invalid("you cannot start and attach multiple containers at once");
      const details = await (await context.containers()).inspect(refs[0] ?? "");
      return attachAndWait(context, { ...flags, ...attachmentTo(details, { stdin }), starts: true });
    });
}
