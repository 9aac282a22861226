// `tsswarm container`: the subcommands for this node's containers.

import type { DefineCommand } from "../command-types.ts";
import { addContainerInspect } from "./inspect.ts";
import { addPrune } from "./prune.ts";
import { CONTAINER_COMMANDS } from "./commands.ts";

export async function loadContainer(): Promise<DefineCommand> {
  const subcommands = await Promise.all(
    CONTAINER_COMMANDS.map(async (subcommand) => ({ ...subcommand, add: await subcommand.load() })),
  );
  return (command, context) => {
    for (const { add, description, is } of subcommands) {
      const [name = "", ...aliases] = is.map((path) => path.slice("container ".length));
      add(command.command(name).aliases(aliases).description(description), context);
    }
    addContainerInspect(command.command("inspect").description("Display detailed information on containers"), context);
    addPrune(command.command("prune").description("Remove all stopped containers"), context);
  };
}
