// Docker's `swarm` flags and subcommands that are not supported, with the reasons.

import type { Command } from "commander";
import { SwarmError } from "../../../proto/base/errors.ts";
import { NO_CA } from "../../docker/json/swarm/unsupported.ts";

/** Flags of `init` and `update`. */
export const UNSUPPORTED_SETTINGS: Readonly<Record<string, string>> = {
  "--external-ca <value>": NO_CA,
};
const UNSUPPORTED_COMMANDS: Readonly<Record<string, string>> = { ca: NO_CA };

export function addUnsupportedCommands(command: Command): void {
  for (const [name, why] of Object.entries(UNSUPPORTED_COMMANDS))
    command.command(name, { hidden: true }).action(() => {
      throw new SwarmError("InvalidArgument", `\`swarm ${name}\` is not supported: ${why}`);
    });
}
