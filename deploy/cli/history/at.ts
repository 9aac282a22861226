// Adds the --at flag. The command itself is unchanged: its context answers from history, with the clock fixed at that
// time.

import { TIMESTAMP_EXAMPLES } from "../../../proto/base/timestamp.ts";
import type { DefineCommand } from "../command-types.ts";
import type { Context } from "../context.ts";

/** `verbs` are the subcommands that get the flag. Without them, the command itself gets it. */
export function withAt(add: DefineCommand, verbs?: readonly string[]): DefineCommand {
  return (command, present, words) => {
    // A spread would open stdin.
    const context = Object.defineProperties({}, Object.getOwnPropertyDescriptors(present)) as Context;
    add(command, context, words);
    for (const subcommand of verbs === undefined
      ? [command]
      : command.commands.filter((each) => verbs.includes(each.name())))
      subcommand
        .option("--at <string>", `Show the state at a past time (${TIMESTAMP_EXAMPLES})`)
        .hook("preAction", async () => {
          const { at } = subcommand.opts<{ at?: string }>();
          if (at !== undefined) Object.assign(context, await (await import("./context-at.ts")).contextAt(present, at));
        });
  };
}
