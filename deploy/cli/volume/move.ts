// `tsswarm volume move`.

import type { Command } from "commander";
import { SwarmError } from "../../../proto/base/errors.ts";
import { printDecimalBytes } from "../../../proto/base/units.ts";
import type { VolumeMove, VolumeMovePlan } from "../../../proto/gen/volume-moves.ts";
import { isInPlace, isMoveActive, volumesText } from "../../../proto/model/volume/move.ts";
import { nodeRef } from "../../client/operations/node/ref.ts";
import { moveLine } from "../../client/operations/volume/move-text.ts";
import { type MoveRequest, type MovesProgress, moveVolume } from "../../client/operations/volume/move.ts";
import { type Context, print } from "../context.ts";
import { table } from "../format/table.ts";
import { leaveInBackground } from "../progress.ts";
import { Screen } from "../screen.ts";

/** Output other than a terminal gets the byte count at most this often. */
const PLAIN_INTERVAL_MS = 5_000;
const LINES_MAX = 20;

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
          throw new SwarmError("InvalidArgument", "--cancel takes only the volume's name and --from");
        return cancel(context, name, options);
      }
      if (node === undefined)
        throw new SwarmError("InvalidArgument", `missing the node to move to: run "tsswarm volume move ${name} NODE"`);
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
  const rank = (move: VolumeMove): number => (isMoveActive(move) ? Number(move.startedAtMs === 0) : 2);
  let shown = { state: "", atMs: -Infinity };
  return ({ moves: all }) => {
    const nowMs = context.now();
    const moves = all.length > LINES_MAX ? all.toSorted((a, b) => rank(a) - rank(b)).slice(0, LINES_MAX) : all;
    const state = moves.map((move) => moveLine(move, [])).join();
    if (context.stdout.isTTY !== true && state === shown.state && nowMs - shown.atMs < PLAIN_INTERVAL_MS) return;
    shown = { state, atMs: nowMs };
    screen.show(moves.map((move) => moveLine(move, move.jobs)));
  };
}

export function movePlanText({ volumes }: VolumeMovePlan): string {
  const rows = volumes.map(({ error, name, services, sizeBytes, sourceHostname, targetHostname }) => [
    name,
    sizeBytes === undefined ? "N/A" : printDecimalBytes(sizeBytes, 4),
    targetHostname === "" ? sourceHostname : `${sourceHostname} -> ${targetHostname}`,
    services.join(","),
    ...(error === "" ? [] : [error]),
  ]);
  const header = [
    "VOLUME",
    "SIZE",
    "NODE",
    "SERVICES",
    ...(volumes.some(({ error }) => error !== "") ? ["WHY NOT"] : []),
  ];
  return table([header, ...rows]);
}

async function cancel(context: Context, name: string, { from = "" }: MoveOptions): Promise<void> {
  const control = await context.control();
  const request = { name, fromRef: await nodeRef(context, from) };
  const { sourceHostname, volumes } = await control.cancelVolumeMove(request, { signal: context.signal });
  print(context, `Cancelled the move of ${volumesText(volumes)}. The data stays on ${sourceHostname}.`);
}
