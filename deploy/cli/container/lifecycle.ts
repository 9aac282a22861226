// The container lifecycle commands: stop, restart, kill, pause, unpause, rm, update, rename and wait.

import { type Command, Option } from "commander";
import { isSwarmError, invalid } from "../../../proto/base/errors.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import type { StateChange, StopOptions } from "../../client/api/containers.ts";
import { type Context, print, warnAll } from "../context.ts";
import { addUnsupportedFlags } from "../options.ts";
import { forEachRef } from "../refs.ts";
import { addFieldFlags, fieldsOf, integer } from "./flags/field.ts";
import { LIMIT_FLAGS } from "./flags/limits.ts";

/** Each container may take ten seconds to stop. */
const CONCURRENCY_MAX = 50;

/** Runs `act` concurrently and prints the results in argument order. */
async function runConcurrently(
  context: Context,
  refs: readonly string[],
  act: (ref: string) => Promise<string>,
): Promise<void> {
  const slots = new Semaphore(CONCURRENCY_MAX);
  const outcomes = refs.map((ref) => slots.run(() => act(ref), context.signal));
  // Each failure is reported below, in order.
  void Promise.allSettled(outcomes);
  await forEachRef(context, refs, async () => void context.stdout.write((await outcomes.shift()) ?? ""));
}

/** Prints the name of each container that was changed. Starts and restarts run in order, because one container may depend on another. */
export async function changeEach(
  context: Context,
  refs: readonly string[],
  { change, ...options }: StopOptions & { readonly change: StateChange },
): Promise<void> {
  const containers = await context.containers();
  const act = async (ref: string): Promise<string> => {
    if (change === "start") warnAll(context, await containers.start(ref));
    else await containers.changeState(ref, change, options);
    return `${ref}\n`;
  };
  if (change === "start" || change === "restart")
    await forEachRef(context, refs, async (ref) => print(context, await act(ref)));
  else await runConcurrently(context, refs, act);
}

/** `stop` and `restart`. */
export function addStop(command: Command, context: Context): void {
  const change = command.name() === "restart" ? "restart" : "stop";
  command
    .argument("<container...>")
    .option("-s, --signal <string>", "Signal to send to the container")
    .option("-t, --timeout <int>", "Seconds to wait before killing the container", integer(-1))
    .addOption(new Option("--time <int>").argParser(integer(-1)).hideHelp())
    .action(
      (refs: readonly string[], { signal, time, timeout }: { signal?: string; time?: number; timeout?: number }) =>
        changeEach(context, refs, { change, signal, timeoutSeconds: timeout ?? time }),
    );
}

export function addKill(command: Command, context: Context): void {
  command
    .argument("<container...>")
    .option("-s, --signal <string>", "Signal to send to the container")
    .action((refs: readonly string[], { signal }: { signal?: string }) =>
      changeEach(context, refs, { change: "kill", signal }),
    );
}

/** `pause` and `unpause`. */
export function addPause(command: Command, context: Context): void {
  command
    .argument("<container...>")
    .action((refs: readonly string[]) =>
      changeEach(context, refs, { change: command.name() === "pause" ? "pause" : "unpause" }),
    );
}

export function addUpdate(command: Command, context: Context): void {
  addUnsupportedFlags(command, { "--blkio-weight <value>": "disk throttling is not available" });
  addFieldFlags(command, LIMIT_FLAGS)
    .argument("<container...>")
    .action(async (refs: readonly string[], flags: object) => {
      if (Object.keys(flags).length === 0) throw invalid("you must provide one or more flags when using this command");
      const body = fieldsOf(LIMIT_FLAGS, flags);
      const containers = await context.containers();
      await runConcurrently(context, refs, async (ref) => {
        warnAll(context, await containers.update(ref, body));
        return `${ref}\n`;
      });
    });
}

export function addRm(command: Command, context: Context): void {
  command
    .argument("<container...>")
    .option("-f, --force", "Kill running containers first, and ignore missing ones")
    .option("-v, --volumes", "Also remove the container's anonymous volumes")
    .action(async (refs: readonly string[], { force, volumes }: { force?: boolean; volumes?: boolean }) => {
      const containers = await context.containers();
      await runConcurrently(context, refs, async (ref) => {
        try {
          await containers.remove(ref, { force, volumes });
          return `${ref}\n`;
        } catch (error) {
          if (force === true && isSwarmError(error, "NotFound")) return "";
          throw error;
        }
      });
    });
}

export function addRename(command: Command, context: Context): void {
  command
    .argument("<container>")
    .argument("<NEW_NAME>")
    .action(async (ref: string, name: string) => (await context.containers()).rename(ref, name));
}

export function addWait(command: Command, context: Context): void {
  command.argument("<container...>").action(async (refs: readonly string[]) => {
    const containers = await context.containers();
    await runConcurrently(context, refs, async (ref) => `${await (await containers.wait(ref)).exitCode()}\n`);
  });
}
