// `tsswarm volume move`.

import type { Command } from "commander";
import { SwarmError } from "../../../proto/base/errors.ts";
import { isInPlace, isMoveActive, volumesText } from "../../../proto/model/volume/move.ts";
import { type Context, print } from "../context.ts";
import { nodeRef } from "../../client/operations/node/ref.ts";
import { movePlanText } from "./move-text.ts";
import { untilMoved } from "./move-wait.ts";

interface MoveOptions {
  readonly cancel?: boolean;
  readonly detach?: boolean;
  readonly from?: string;
  readonly plan?: boolean;
}

export function addMoveCommand(command: Command, context: Context): void {
  command
    .command("move")
    .description("Move a volume, and the tasks that use it, to another node")
    .argument("<volume>")
    .argument("[node]")
    .option("--cancel", "Cancel the volume's move, and leave its tasks where they were")
    .option("-d, --detach", "Exit immediately instead of waiting for the move to finish")
    .option("--from <string>", "Node to move from, if several have a volume of this name")
    .option("--plan", "Show the volumes, their sizes and their services without changing anything")
    .action(async (name: string, node: string | undefined, options: MoveOptions) => {
      if (options.cancel === true) {
        if (node !== undefined || options.plan === true)
          throw new SwarmError("InvalidArgument", "--cancel takes only the volume's name and --from");
        return cancel(context, name, options);
      }
      if (node === undefined)
        throw new SwarmError("InvalidArgument", `missing the node to move to: run "tsswarm volume move ${name} NODE"`);
      return move(context, { name, node }, options);
    });
}

async function move(
  context: Context,
  { name, node }: { readonly name: string; readonly node: string },
  { detach = false, from = "", plan: dryRun = false }: MoveOptions,
): Promise<void> {
  const control = await context.control();
  const request = { name, nodeRef: await nodeRef(context, node), fromRef: await nodeRef(context, from), dryRun };
  const { move: started, plan } = await control.moveVolume(request, { signal: context.signal });
  const note = `Volume ${name} is already on ${started?.targetHostname ?? node}.`;
  if (plan !== undefined)
    print(context, `${plan.volumes.length === 0 ? note : movePlanText(plan)}\nNothing was changed.`);
  if (started === undefined) return;
  if (isInPlace(started) && (detach || !isMoveActive(started))) {
    print(context, note);
    return;
  }
  const what = `${volumesText(started.volumes)} from ${started.sourceHostname} to ${started.targetHostname}`;
  const follow = `Use \`tsswarm volume move ${name} ${node}\` to follow it, or \`tsswarm volume move --cancel ${name}\`.`;
  if (detach) {
    print(context, `Moving ${what}.\n${follow}`);
    return;
  }
  try {
    await untilMoved(context, started);
    print(context, isInPlace(started) ? note : `Moved ${what}.`);
  } catch (error) {
    if (!context.signal.aborted) throw error;
    print(context, `Operation continuing in background.\n${follow}`);
  }
}

async function cancel(context: Context, name: string, { from = "" }: MoveOptions): Promise<void> {
  const control = await context.control();
  const request = { name, fromRef: await nodeRef(context, from) };
  const { sourceHostname, volumes } = await control.cancelVolumeMove(request, { signal: context.signal });
  print(context, `Cancelled the move of ${volumesText(volumes)}. The data stays on ${sourceHostname}.`);
}
