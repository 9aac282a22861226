// The commands that return to earlier data are restores, so the conflict table's row and column for those apply.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { hasReason } from "../../../../../proto/base/errors.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { Calls } from "./support/calls.ts";
import { DESTRUCTIVE, PREPARATIONS, type Turn, replenish, write } from "./support/commands.ts";
import { Ledger } from "./support/ledger.ts";
import { NODES, UndoCluster } from "./support/undo-cluster.ts";

const VOLUME = "stage_data";

async function prepared(t: TestContext, command: string): Promise<Turn> {
  const cluster = await UndoCluster.open(t);
  cluster.prepare();
  const turn = { calls: new Calls(cluster, "stage", LOCAL), ledger: new Ledger(cluster), random: seededRandom(1) };
  for (const stack of ["shop", "stage"]) await replenish({ ...turn, calls: new Calls(cluster, stack, LOCAL) });
  const steps = command === "restore --trash --overwrite" ? [DESTRUCTIVE["restore --at"]] : PREPARATIONS[command];
  for (const step of steps ?? []) {
    await write(turn);
    await step?.(turn);
  }
  await write(turn);
  return turn;
}

function move({ calls: { cluster } }: Turn): Promise<unknown> {
  const nodeRef = NODES.find((id) => !cluster.disks.has(`${id}.${VOLUME}`)) ?? "";
  return cluster.api.moveVolume({ name: VOLUME, nodeRef, fromRef: "", dryRun: false }, LOCAL);
}

const isBlocked = (error: unknown): boolean => hasReason(error, "operation-running");

for (const name of ["restore --trash --overwrite", "restore --at", "rollback --with-data", "up --data-from"])
  test(`${name} and a move of its volume exclude each other`, async (t) => {
    const command = DESTRUCTIVE[name] ?? assert.fail();
    const turn = await prepared(t, name);
    const { cluster } = turn.calls;
    const attempts: Promise<void>[] = [];
    cluster.afterRun = () => {
      if (
        attempts.length === 0 &&
        cluster.view.volumeJobs.byVolume(VOLUME).some(({ work }) => work?.$case === "restore")
      )
        attempts.push(assert.rejects(move(turn), isBlocked));
    };
    await command(turn);
    assert.equal((await Promise.all(attempts)).length, 1);

    const other = await prepared(t, name);
    for (const id of NODES) other.calls.cluster.silent.add(id);
    await move(other);
    await assert.rejects(command(other), isBlocked);
  });
