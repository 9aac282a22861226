// Options shared by several subcommands of `tsswarm service`.

import type { Command } from "commander";
import { addSwitch } from "../options.ts";

export function addDetachFlag(command: Command): Command {
  return addSwitch(command, {
    flag: "-d, --detach",
    help: "Exit immediately instead of waiting for the service to converge",
  });
}

export function addQuietFlag(command: Command): Command {
  return command.option("-q, --quiet", "Suppress progress output");
}
