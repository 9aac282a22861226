// PostgreSQL with automatic failover meets every fault in a seeded order, while clients on both sides insert rows.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { seededRandom } from "../../proto/base/random.ts";
import { numberInEnv } from "../support/whole-number.ts";
import { FAILOVER_OPTIONS, untilProtected } from "../volumes/support/protection.ts";
import { bringBack } from "./support/failover/actions.ts";
import { FailoverDatabase, PAIR, QUORUM } from "./support/failover/database.ts";
import { FAULTS } from "./support/failover/faults.ts";

const SEED = numberInEnv("TSSWARM_TEST_SEED") ?? 12;
const KINDS = process.env["TSSWARM_TEST_KINDS"]?.split(",") ?? Object.keys(FAULTS);
const MAX_LOSS_MS = 60_000;
const random = seededRandom(SEED);
const database = await FailoverDatabase.open("auto", `volume-opt=size=1G,${FAILOVER_OPTIONS}`);
const { clients, lab } = database;

async function meet(kind: string): Promise<string> {
  const { apply, outcome, withinMs = 90_000 } = FAULTS[kind] ?? assert.fail(`unknown fault ${kind}`);
  const scene = { lab, clients, ...(await untilProtected(lab, "data")) };
  const { home, standby } = scene;
  const stays = outcome === "runs" || outcome === "freezes";
  const [before] = await lab.untilRunning("db", 1);
  let tookMs = 0;
  const { froze, lost, writers } = await database.observe(async () => {
    await clients.untilWritten(home);
    await sleep(random.int(0, 10_000));
    await apply(scene);
    const appliedMs = performance.now();
    if (!stays) tookMs = (await clients.untilWritten(standby, withinMs)).atMs - appliedMs;
    await bringBack(scene, [...PAIR, ...QUORUM]);
    await clients.untilWritten(stays ? home : standby);
    // A node that has just returned may be about to disarm.
    await untilProtected(lab, "data").then(() => sleep(3_000));
    await untilProtected(lab, "data");
  });
  assert.deepEqual(writers, stays ? [home] : [home, standby]);
  if (stays) assert.equal((await lab.untilRunning("db", 1))[0]?.id, before?.id);
  if (outcome !== "fails over") assert.deepEqual({ froze, lost }, { froze: outcome === "freezes", lost: [] });
  if (await lab.until((view) => view.volumes("data").some((copy) => copy.lostWrites))) await deleteLostWrites(home);
  else assert.notEqual(outcome, "fails over");
  const lastMs = clients.acks.findLast(({ node }) => node === home)?.atMs ?? NaN;
  const lossMs = lastMs - (lost[0]?.atMs ?? lastMs);
  assert.ok(lost.every(({ node }) => node === home) && lossMs <= MAX_LOSS_MS, `${lossMs} ms of writes were lost`);
  return `${home} ${outcome}, standby after ${Math.round(tookMs)} ms, ${Math.round(lossMs)} ms lost`;
}

async function deleteLostWrites(node: string): Promise<void> {
  const id = await lab.until(
    (view) => view.volumes("data").find(({ hostname }) => hostname === node)?.lostWrites?.snapshotId || undefined,
  );
  assert.equal((await lab.tsswarm(node, ["volume", "snapshots", "data", "--rm", id])).stderr, "");
  await lab.until((view) => view.volumes("data").every(({ lostWrites }) => lostWrites === undefined) || undefined);
}

test(`one copy accepts writes, and a failover loses at most a minute of them (seed ${SEED})`, async (t) => {
  t.after(() => clients.stop());
  const kinds = [...KINDS];
  while (kinds.length > 0) {
    const [kind = ""] = kinds.splice(random.int(0, kinds.length), 1);
    const result = await meet(kind).catch(async (cause: unknown) => {
      const { stderr, stdout } = await lab.tsswarm("m2", ["why", "db"]);
      throw new Error(`fault ${kind}:\n${stdout}${stderr}`, { cause });
    });
    process.stdout.write(`${kind}: ${result}\n`);
  }
});
