// `tsswarm service pause|resume|promote`: manual control of an update in progress.

import type { Command } from "commander";
import { type SteerRequest, steerUpdate } from "../../client/operations/service/control.ts";
import type { Context } from "../context.ts";
import { addDetachFlag, addQuietFlag } from "./options.ts";
import { showProgress } from "./progress.ts";

interface WaitOptions {
  readonly detach?: boolean;
  readonly quiet?: boolean;
}

export function addUpdateControl(command: Command, context: Context): void {
  const steer =
    (action: SteerRequest["action"]) =>
    (ref: string, { detach, quiet }: WaitOptions) =>
      showProgress(context, { ref, quiet }, (on) => steerUpdate(context, { ref, action, detach }, on));

  command
    .command("pause")
    .description("Pause a service update in progress")
    .argument("<service>")
    .action(steer("pause"));

  addQuietFlag(addDetachFlag(command.command("resume").description("Resume a paused service update")))
    .argument("<service>")
    .action(steer("resume"));

  addQuietFlag(addDetachFlag(command.command("promote").description("Promote a canary and update the remaining tasks")))
    .argument("<service>")
    .action(steer("promote"));
}
