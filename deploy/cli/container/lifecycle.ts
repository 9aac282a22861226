// The verbs that change the state of containers and print their names: stop, restart, kill, pause, unpause, rm, update; rename and wait.

import { type Command, Option } from "commander";
import { isSwarmError, invalid } from "../../../proto/base/errors.ts";
import { Slots } from "../../../proto/base/slots.ts";
import { type Context, print, warn } from "../context.ts";
import type { Call } from "../engine/client.ts";
import { containerPath } from "../engine/query.ts";
import { forEachRef } from "../refs.ts";
import { exitStatusOf } from "./attach.ts";
import { addFieldFlags, fieldsOf, integer } from "./flags/field.ts";
import { LIMIT_FLAGS } from "./flags/limits.ts";

/** Each container may take ten seconds to stop. */
const AT_ONCE_MAX = 50;

/** Prints what `act` answers, in the order in which they were named. */
async function sideBySide(
  context: Context,
  refs: readonly string[],
  act: (ref: string) => Promise<string>,
): Promise<void> {
  const slots = new Slots(AT_ONCE_MAX);
  const outcomes = refs.map((ref) => slots.run(() => act(ref), context.signal));
  // Each failure is told at its turn.
  void Promise.allSettled(outcomes);
  await forEachRef(context, refs, async () => void context.stdout.write((await outcomes.shift()) ?? ""));
}

export async function tellEach(
  context: Context,
  refs: readonly string[],
  order: Call & { readonly verb: string; readonly inTurn?: boolean },
): Promise<void> {
  const engine = await context.engine();
  const tell = async (ref: string): Promise<string> => {
    const answer = await engine.call<{ Warnings: readonly string[] | null } | undefined>(
      `POST ${containerPath(ref)}/${order.verb}`,
      order,
    );
    for (const warning of answer?.Warnings ?? []) warn(context, `WARNING: ${warning}`);
    return `${ref}\n`;
  };
  if (order.inTurn === true) await forEachRef(context, refs, async (ref) => print(context, await tell(ref)));
  else await sideBySide(context, refs, tell);
}

/** `stop` and `restart`. */
export function addStop(command: Command, context: Context): void {
  const verb = command.name();
  command
    .argument("<container...>")
    .option("-s, --signal <string>", "Signal to send to the container")
    .option("-t, --timeout <int>", "Seconds to wait before killing the container", integer(-1))
    .addOption(new Option("--time <int>").argParser(integer(-1)).hideHelp())
    .action(
      (refs: readonly string[], { signal, time, timeout }: { signal?: string; time?: number; timeout?: number }) =>
        tellEach(context, refs, { verb, query: { signal, t: timeout ?? time }, inTurn: verb === "restart" }),
    );
}

export function addKill(command: Command, context: Context): void {
  command
    .argument("<container...>")
    .option("-s, --signal <string>", "Signal to send to the container")
    .action((refs: readonly string[], query: { signal?: string }) => tellEach(context, refs, { verb: "kill", query }));
}

/** `pause` and `unpause`. */
export function addPause(command: Command, context: Context): void {
  command
    .argument("<container...>")
    .action((refs: readonly string[]) => tellEach(context, refs, { verb: command.name() }));
}

export function addUpdate(command: Command, context: Context): void {
  addFieldFlags(command, LIMIT_FLAGS)
    .argument("<container...>")
    .action((refs: readonly string[], flags: object) => {
      if (Object.keys(flags).length === 0) throw invalid("you must provide one or more flags when using this command");
      return tellEach(context, refs, { verb: "update", body: fieldsOf(LIMIT_FLAGS, flags) });
    });
}

export function addRm(command: Command, context: Context): void {
  command
    .argument("<container...>")
    .option("-f, --force", "Kill a container that runs, and pass over one that is not there")
    .option("-v, --volumes", "Remove its anonymous volumes too")
    .action(async (refs: readonly string[], { force, volumes }: { force?: boolean; volumes?: boolean }) => {
      const engine = await context.engine();
      await sideBySide(context, refs, async (ref) => {
        try {
          await engine.call(`DELETE ${containerPath(ref)}`, { query: { force, v: volumes } });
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
    .action(async (ref: string, name: string) =>
      (await context.engine()).call(`POST ${containerPath(ref)}/rename`, { query: { name } }),
    );
}

export function addWait(command: Command, context: Context): void {
  command.argument("<container...>").action(async (refs: readonly string[]) => {
    const engine = await context.engine();
    await sideBySide(
      context,
      refs,
      async (ref) => `${await exitStatusOf(await engine.stream(`POST ${containerPath(ref)}/wait`))}\n`,
    );
  });
}
