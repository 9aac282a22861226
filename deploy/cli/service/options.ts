// Options shared by several subcommands of `tsswarm service`.

import type { Command } from "commander";
import type { ImageOptions } from "../../client/operations/service/prepare.ts";
import { addSwitch } from "../options.ts";
import type { Context } from "../context.ts";
import type { FlagValues } from "./flags/types.ts";
import type { ValueOptions } from "../../../proto/model/service/hidden-values.ts";

export function addDetachFlag(command: Command): Command {
  return addSwitch(command, {
    flag: "-d, --detach",
    help: "Exit immediately instead of waiting for the service to converge",
  });
}

export function addYesFlag(command: Command): Command {
  return command.option("-y, --yes", "Do not ask before hiding data or ending a protection");
}

export function addQuietFlag(command: Command): Command {
  return command.option("-q, --quiet", "Suppress progress output");
}

/** The options that `create` and `update` share. */
export function changeOptions(
  { env }: Context,
  given: FlagValues,
): ImageOptions & ValueOptions & { readonly detach: boolean } {
  return {
    resolveImage: given["resolveImage"] === false ? "never" : "always",
    credentialEnv: env,
    withRegistryAuth: given["withRegistryAuth"] === true,
    detach: given["detach"] === true,
    showValues: given["showValues"] === true,
  };
}
