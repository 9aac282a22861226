// Moves the database between two workers, with one failure in one phase of the move.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { daemonPid } from "../../../deploy/lab/process.ts";
import { VolumeMove_Phase as Phase, type VolumeMove } from "../../../proto/gen/volume-moves.ts";
import { update } from "./changes.ts";
import { type DatabaseLab, VOLUME } from "./database-lab.ts";
import type { Situation } from "./operation.ts";
import { fillDisk } from "./small-disk.ts";

export const WORKERS: readonly string[] = ["w1", "w2"];

export const PHASES: Readonly<Record<string, Phase>> = {
  preparing: Phase.PREPARING,
  copying: Phase.COPYING,
  stopping: Phase.STOPPING,
  finishing: Phase.FINISHING,
  starting: Phase.STARTING,
};

interface Scene {
  readonly database: DatabaseLab;
  readonly source: string;
  readonly target: string;
  readonly leader: string;
  readonly isCommitted: boolean;
  /** Lets the workers' daemons continue. */
  readonly resume: () => void;
}

/** Begins while the workers' daemons are suspended, and ends with the failure repaired. */
type Failure = (scene: Scene) => Promise<void>;

const ATTEMPTS_MAX = 5;
/** Long enough for several attempts to write. */
const FULL_MS = 6_000;

export const FAILURES: Readonly<Record<string, Failure>> = {
  "source-kill": (scene) => restart(scene, scene.source),
  "target-kill": (scene) => restart(scene, scene.target),
  "source-cut": (scene) => cut(scene, scene.source),
  "target-cut": (scene) => cut(scene, scene.target),
  "leader-change": async ({ database: { machines }, leader, resume }) => {
    await machines.killDaemon(leader);
    resume();
    await machines.leader(leader);
    await machines.start(leader);
  },
  "full-disk": async ({ database, resume, target }) => {
    const free = await fillDisk(database.machines.lab.lab, target);
    resume();
    await sleep(FULL_MS);
    await free();
  },
};

async function restart({ database: { machines }, resume }: Scene, node: string): Promise<void> {
  await machines.killDaemon(node);
  resume();
  await machines.start(node);
}

async function cut({ database, isCommitted, resume, target }: Scene, node: string): Promise<void> {
  const { machines, ledger } = database;
  await machines.lab.cut(node, "both");
  try {
    resume();
    await machines.untilDown(node);
    // The node that has the data does not need the other one.
    if ((node === target) !== isCommitted) await ledger.untilWritable();
  } finally {
    await machines.lab.heal(node);
  }
}

/** Returns how the move ended. */
export async function interruptedMove(situation: Situation, phase: Phase, failure: Failure): Promise<string> {
  for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt += 1) {
    const { database } = situation;
    // A move prepares only while the target lacks the image.
    if (phase === Phase.PREPARING) await update({ ...situation, task: await database.task() });
    const outcome = await attemptMove(database, phase, failure);
    if (outcome !== undefined) return outcome;
  }
  return assert.fail(`${ATTEMPTS_MAX} moves left phase ${phase} before the failure`);
}

/** Returns undefined if the phase ended before the daemons were suspended. */
async function attemptMove(database: DatabaseLab, phase: Phase, failure: Failure): Promise<string | undefined> {
  const { machines } = database;
  const { lab } = machines;
  const source = (await database.task()).node;
  const target = WORKERS.find((node) => node !== source) ?? "";
  const leader = await machines.leader();
  lab.entryNode = machines.managers.find((node) => node !== leader) ?? "";
  const earlier = new Set(await lab.until((view) => view.moves().map(({ id }) => id)));
  const until = (accepts: (move: VolumeMove) => boolean): Promise<VolumeMove> =>
    lab.until((view) => view.moves().find((move) => !earlier.has(move.id) && accepts(move)));
  const signal = (name: NodeJS.Signals): void => {
    for (const pid of WORKERS.flatMap((node) => daemonPid(lab.lab, node) ?? [])) process.kill(pid, name);
  };
  const resume = (): void => signal("SIGCONT");

  const reached = until((move) => move.phase >= phase);
  const command = machines.attempt(["volume", "move", VOLUME, target]);
  let isHit = false;
  try {
    await Promise.race([reached, command.then(({ code, stderr }) => assert.equal(code, 0, stderr))]);
    signal("SIGSTOP");
    isHit = (await until(() => true)).phase === phase;
    if (isHit) await failure({ database, source, target, leader, isCommitted: phase === Phase.STARTING, resume });
  } finally {
    resume();
  }

  const { code, stdout, stderr } = await command;
  const move = await until((each) => each.phase >= Phase.COMPLETE);
  assert.equal(code, move.phase === Phase.COMPLETE ? 0 : 1, `${stdout}${stderr}${move.error}`);
  await machines.untilHealthy();
  // A failed move is undone unless the target has activated its copy, and then the error must say so.
  const isLate = phase === Phase.STARTING && stderr.includes(`the data now belongs on ${target}`);
  const expected = code === 0 || isLate ? target : source;
  assert.equal(move.committed, expected === target, `${stdout}${stderr}`);
  assert.equal((await database.task()).node, expected, `${stdout}${stderr}`);
  return isHit ? move.error || "moved" : undefined;
}
