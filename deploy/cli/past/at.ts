// The flag --at. A verb that has it does not know: its context answers from history, and its clock stands at that moment.

import { MOMENT_EXAMPLES } from "../../../proto/base/moment.ts";
import type { AddVerbs } from "../command-types.ts";
import type { Context } from "../context.ts";

/** `verbs`: those that get the flag; absent: the command itself. */
export function withAt(add: AddVerbs, verbs?: readonly string[]): AddVerbs {
  return (command, present) => {
    // A spread would open stdin.
    const context = Object.defineProperties({}, Object.getOwnPropertyDescriptors(present)) as Context;
    add(command, context);
    for (const verb of verbs === undefined ? [command] : command.commands.filter((each) => verbs.includes(each.name())))
      verb.option("--at <string>", `Show it as it was at a time (${MOMENT_EXAMPLES})`).hook("preAction", async () => {
        const { at } = verb.opts<{ at?: string }>();
        if (at !== undefined) Object.assign(context, await (await import("./context-at.ts")).contextAt(present, at));
      });
  };
}
