// The flag --confirm and the prompt with which a deployer types the name of a protected stack.

import { type Command, InvalidArgumentError, Option } from "commander";
import type { Context } from "./context.ts";

/** For every command that can remove a part of a stack or overwrite its data. */
export function addConfirmOption(command: Command, context: Context): Command {
  const option = new Option("--confirm <stack>", "Allow this on the protected stack of this name").argParser(
    collectName,
  );
  // Commands pass their flags on to operations, whose option `confirm` is a function.
  option.attributeName = () => "typedNames";
  return command.addOption(option).hook("preAction", () => {
    const { typedNames = [] } = command.opts<{ typedNames?: readonly string[] }>();
    context.confirmStacks({ typedNames, ask: (stack) => askName(context, stack) });
  });
}

function collectName(name: string, previous: readonly string[] | undefined): readonly string[] {
  if (!/^[\w.-]+$/.test(name)) throw new InvalidArgumentError("it must be the name of a stack");
  return [...(previous ?? []), name];
}

async function askName(context: Context, stack: string): Promise<boolean> {
  if (context.stdin.isTTY !== true) return false;
  const { answerTo } = await import("./confirm.ts");
  return (await answerTo(context, `Stack ${stack} is protected. To continue, type its name: `)) === stack;
}
