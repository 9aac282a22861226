// `tsswarm service pause|resume|promote`: manual control of an update in progress.

import type { Command } from "commander";
import { SteerUpdateRequest_Action } from "../../../proto/gen/control.ts";
import { type Context, print } from "../context.ts";
import { addDetachFlag, addQuietFlag } from "./options.ts";
import { converge } from "./progress.ts";

interface WaitOptions {
  readonly detach?: boolean;
  readonly quiet?: boolean;
}

export function addUpdateControl(command: Command, context: Context): void {
  const { PAUSE, PROMOTE, RESUME } = SteerUpdateRequest_Action;

  command
    .command("pause")
    .description("Pause a service update in progress")
    .argument("<service>")
    .action(async (ref: string) => {
      await steer(context, ref, PAUSE);
    });

  addQuietFlag(addDetachFlag(command.command("resume").description("Resume a paused service update")))
    .argument("<service>")
    .action(async (ref: string, options: WaitOptions) => wait(context, await steer(context, ref, RESUME), options));

  addQuietFlag(addDetachFlag(command.command("promote").description("Promote a canary and update the remaining tasks")))
    .argument("<service>")
    .action(async (ref: string, options: WaitOptions) => wait(context, await steer(context, ref, PROMOTE), options));
}

/** Returns the service ID. */
async function steer(context: Context, ref: string, action: SteerUpdateRequest_Action): Promise<string> {
  const control = await context.control();
  const { id } = await control.steerUpdate({ ref, action }, { signal: context.signal });
  print(context, ref);
  return id;
}

async function wait(context: Context, serviceId: string, options: WaitOptions): Promise<void> {
  if (options.detach === true) return;
  await converge(context, { serviceId, quiet: options.quiet === true });
}
