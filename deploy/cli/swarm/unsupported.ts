// Docker's `swarm` flags and subcommands that are not supported, with the reasons.

import type { Command } from "commander";
import { SwarmError } from "../../../proto/base/errors.ts";
import { NO_CA, NO_LOCK, SNAPSHOTS } from "../../docker/json/swarm/unsupported.ts";

/** Flags of `init` and `update`. */
export const UNSUPPORTED_SETTINGS: Readonly<Record<string, string>> = {
  "--autolock": NO_LOCK,
  "--external-ca <value>": NO_CA,
  "--max-snapshots <value>": SNAPSHOTS,
  "--snapshot-interval <value>": SNAPSHOTS,
};
const UNSUPPORTED_COMMANDS: Readonly<Record<string, string>> = { ca: NO_CA, unlock: NO_LOCK, "unlock-key": NO_LOCK };

export function addUnsupportedCommands(command: Command): void {
  for (const [name, why] of Object.entries(UNSUPPORTED_COMMANDS))
    command.command(name, { hidden: true }).action(() => {
      throw new SwarmError("InvalidArgument", `\`swarm ${name}\` is not supported: ${why}`);
    });
}
