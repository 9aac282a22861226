// Formats the progress and the failure of volume moves. Pure.

import { sum } from "../../../../proto/base/arrays.ts";
import { printDecimalBytes } from "../../../../proto/base/units.ts";
import type { VolumeJob } from "../../../../proto/gen/volume-jobs.ts";
import { type VolumeMove, type VolumeMovePlan, VolumeMove_Phase } from "../../../../proto/gen/volume-moves.ts";
import { hasFailed } from "../../../../proto/model/volume/jobs.ts";
import { isInPlace, isMoveActive, volumesText } from "../../../../proto/model/volume/move.ts";
import { table } from "../../describe/table.ts";

/** Output that cannot be redrawn gets the byte count at most this often. */
const PLAIN_INTERVAL_MS = 5_000;
const LINES_MAX = 20;

const PHASES: Readonly<Record<VolumeMove_Phase, string>> = {
  [VolumeMove_Phase.PREPARING]: "preparing",
  [VolumeMove_Phase.COPYING]: "copying",
  [VolumeMove_Phase.STOPPING]: "stopping tasks",
  [VolumeMove_Phase.FINISHING]: "copying the rest",
  [VolumeMove_Phase.STARTING]: "starting",
  [VolumeMove_Phase.COMPLETE]: "complete",
  [VolumeMove_Phase.FAILED]: "failed",
};

/** "data (w1 -> w2): copying, 12MB of 300MB". `jobs` are the move's current ones. */
export function moveLine(move: VolumeMove, jobs: readonly VolumeJob[]): string {
  const { phase, sourceHostname, targetHostname, volumes, waiting } = move;
  const route = targetHostname === "" ? sourceHostname : `${sourceHostname} -> ${targetHostname}`;
  const isCopying = phase === VolumeMove_Phase.COPYING || phase === VolumeMove_Phase.FINISHING;
  const detail = waiting === "" ? (isCopying ? copyText(jobs) : "") : `waiting for ${waiting}`;
  return `${volumes.join(", ")} (${route}): ${PHASES[phase]}${detail === "" ? "" : `, ${detail}`}`;
}

export function moveFailureText(move: VolumeMove): string {
  const { committed, error, sourceHostname, targetHostname, volumes } = move;
  if (isInPlace(move)) return `${targetHostname} already has ${volumesText(volumes)}, but ${error}`;
  const to = targetHostname === "" ? "" : ` to ${targetHostname}`;
  const what = `${volumesText(volumes)} from ${sourceHostname}${to}`;
  return committed ? `moved ${what}, but ${error}` : `failed to move ${what}: ${error}`;
}

function copyText(jobs: readonly VolumeJob[]): string {
  const broken = jobs.find(hasFailed);
  if (broken !== undefined) return `trying again after: ${broken.status?.error ?? ""}`;
  const done = sum(jobs.map(({ status }) => status?.doneBytes ?? 0));
  const total = sum(jobs.map(({ status }) => status?.totalBytes ?? 0));
  if (done + total === 0) return "";
  return `${printDecimalBytes(done, 3)}${total >= done && total > 0 ? ` of ${printDecimalBytes(total, 3)}` : ""}`;
}

export function movePlanText({ volumes }: VolumeMovePlan): string {
  const rows = volumes.map(({ error, name, services, sizeBytes, sourceHostname, targetHostname }) => [
    name,
    sizeBytes === undefined ? "N/A" : printDecimalBytes(sizeBytes, 4),
    targetHostname === "" ? sourceHostname : `${sourceHostname} -> ${targetHostname}`,
    services.join(","),
    ...(error === "" ? [] : [error]),
  ]);
  const header = ["VOLUME", "SIZE", "NODE", "SERVICES"];
  if (volumes.some(({ error }) => error !== "")) header.push("WHY NOT");
  return table([header, ...rows]);
}

export function moveReporter(
  show: (lines: readonly string[]) => void,
  redraws = false,
): (moves: readonly (VolumeMove & { readonly jobs: readonly VolumeJob[] })[], nowMs: number) => void {
  const rank = (move: VolumeMove): number => (isMoveActive(move) ? Number(move.startedAtMs === 0) : 2);
  let shown = { state: "", atMs: -Infinity };
  return (all, nowMs) => {
    const moves = all.length > LINES_MAX ? all.toSorted((a, b) => rank(a) - rank(b)).slice(0, LINES_MAX) : all;
    const state = moves.map((move) => moveLine(move, [])).join();
    if (!redraws && state === shown.state && nowMs - shown.atMs < PLAIN_INTERVAL_MS) return;
    shown = { state, atMs: nowMs };
    show(moves.map((move) => moveLine(move, move.jobs)));
  };
}
