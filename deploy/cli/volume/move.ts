// `tsswarm volume move`.

import type { Command } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { isInPlace, volumesText } from "../../../proto/model/volume/move.ts";
import { nodeRef } from "../../client/operations/node/ref.ts";
import { movePlanText, moveReporter } from "../../client/operations/volume/move-text.ts";
import { type MoveRequest, type MovesProgress, moveVolume } from "../../client/operations/volume/move.ts";
import { type Context, print } from "../context.ts";
import { leaveInBackground } from "../progress.ts";
import { Screen } from "../screen.ts";

type MoveOptions = Omit<MoveRequest, "node" | "volume"> & { readonly cancel?: boolean };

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
          throw invalid("--cancel takes only the volume's name and --from");
        return cancel(context, name, options);
      }
      if (node === undefined) throw invalid(`missing the node to move to: run "tsswarm volume move ${name} NODE"`);
      return run(context, { ...options, volume: name, node });
    });
}

async function run(context: Context, request: MoveRequest): Promise<void> {
  const { detach = false, node, volume } = request;
  const hint = `Use \`tsswarm volume move ${volume} ${node}\` to follow it, or \`tsswarm volume move --cancel ${volume}\`.`;
  const showMoves = moveScreen(context);
  let isAccepted = false;
  const response = await moveVolume(context, request, (event) => {
    isAccepted ||= event.kind === "accepted";
    if (event.kind === "moves") showMoves(event);
  }).catch((error: unknown) => {
    if (!isAccepted) throw error;
    leaveInBackground(context, error, hint);
  });
  const { move, plan } = response ?? {};
  const note = `Volume ${volume} is already on ${move?.targetHostname ?? node}.`;
  if (plan !== undefined)
    print(context, `${plan.volumes.length === 0 ? note : movePlanText(plan)}\nNothing was changed.`);
  if (move === undefined) return;
  const what = `${volumesText(move.volumes)} from ${move.sourceHostname} to ${move.targetHostname}`;
  if (isInPlace(move)) print(context, note);
  else print(context, detach ? `Moving ${what}.\n${hint}` : `Moved ${what}.`);
}

export function moveScreen(context: Context): (progress: MovesProgress) => void {
  const screen = new Screen(context);
  const report = moveReporter((lines) => screen.show(lines), context.stdout.isTTY);
  return ({ moves }) => report(moves, context.now());
}

async function cancel(context: Context, name: string, { from = "" }: MoveOptions): Promise<void> {
  const control = await context.control();
  const request = { name, fromRef: await nodeRef(context, from) };
  const { sourceHostname, volumes } = await control.cancelVolumeMove(request, { signal: context.signal });
  print(context, `Cancelled the move of ${volumesText(volumes)}. The data stays on ${sourceHostname}.`);
}
