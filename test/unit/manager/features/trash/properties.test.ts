// Mixes every destructive command, by an admin and a deployer, with time, moves, failovers and leader changes. Whatever
// a command removes must be restorable until the period ends, and must be gone afterwards.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { isSwarmError } from "../../../../../proto/base/errors.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { numberInEnv } from "../../../../support/whole-number.ts";
import { Calls } from "./support/calls.ts";
import { ADMIN_ONLY, DESTRUCTIVE, HARMLESS, PREPARATIONS, pick, replenish, write } from "./support/commands.ts";
import { DAY_MS, Ledger, type Loss } from "./support/ledger.ts";
import { recover } from "./support/recover.ts";
import { DEPLOYER, NODES, STACKS, UndoCluster } from "./support/undo-cluster.ts";

const FIRST_SEED = numberInEnv("TSSWARM_TEST_SEED") ?? 1;
/** Two runs give each command to both users. */
const RUNS = Math.max(2, numberInEnv("TSSWARM_TEST_RUNS") ?? 2);
const COMMANDS = { ...DESTRUCTIVE, ...ADMIN_ONLY, ...HARMLESS };
const USERS = { admin: LOCAL, deployer: DEPLOYER };
/** Enough for the restores of one checkpoint. */
const MARGIN_MS = 3_600_000;

/** Each run has every command once. Returns what has happened, such as "deployer: stack rm". */
async function run(t: TestContext, seed: number, trace: string[]): Promise<readonly string[]> {
  const random = seededRandom(seed);
  const cluster = await UndoCluster.open(t);
  cluster.prepare();
  const ledger = new Ledger(cluster);
  const seen: string[] = [];
  const check = async (loss: Loss): Promise<void> => {
    if (!ledger.losses.includes(loss)) return;
    const [user, as] = pick(random, Object.entries(USERS)) ?? assert.fail();
    trace.push(`${user} restores ${JSON.stringify(loss)} at ${cluster.nowMs}`);
    await recover(new Calls(cluster, loss.stack, as), ledger, loss, random.float() < 0.3 ? "in place" : "elsewhere");
    seen.push(`restored: ${loss.kind}`);
    if (loss.untilMs - cluster.nowMs < MARGIN_MS) seen.push("restored in the last hour");
  };
  /** Restores half of what is about to expire. */
  const wait = async (ms: number): Promise<void> => {
    const endMs = cluster.nowMs + ms;
    for (const loss of ledger.losses.toSorted((a, b) => a.untilMs - b.untilMs)) {
      if (loss.untilMs > endMs || random.float() < 0.5 || !ledger.losses.includes(loss)) continue;
      await ledger.track("time", () => cluster.wait(loss.untilMs - MARGIN_MS / 2 - cluster.nowMs));
      await check(loss);
    }
    await ledger.track("time", () => cluster.wait(endMs - cluster.nowMs));
  };
  const order = Object.entries(COMMANDS).map(([name, command], index) => ({
    name,
    command,
    index,
    at: random.float(),
  }));
  for (const { command, index, name } of order.sort((a, b) => a.at - b.at)) {
    const user = (index + seed) % 2 === 0 ? "admin" : "deployer";
    const stack = name === "up --data-from" ? "stage" : (pick(random, ["shop", ...STACKS]) ?? "");
    const turn = { calls: new Calls(cluster, stack, USERS[user]), ledger, random };
    for (const each of new Set(["shop", stack]))
      await ledger.track("deploy", () => replenish({ ...turn, calls: new Calls(cluster, each, LOCAL) }));
    for (const prepare of PREPARATIONS[name] ?? []) {
      await write(turn);
      await ledger.track(`preparing ${name}`, () => prepare(turn));
    }
    await write(turn);
    const before = ledger.losses;
    cluster.losesLeader = () => random.float() < 0.03;
    const outcome = await ledger
      .track(name, () => command(turn))
      .then(
        (result) => (result === false ? "nothing to do" : "done"),
        (error: unknown) => {
          if (!isSwarmError(error)) throw error;
          return `${error.code}: ${error.message}`;
        },
      );
    cluster.losesLeader = () => false;
    const isExempt = ledger.previews.delete(stack);
    const lost = ledger.losses.filter((loss) => loss.command === name && !before.includes(loss));
    trace.push(`${user}: ${name} on ${stack} at ${cluster.nowMs}: ${outcome}, ${lost.length} removed`);
    if (name in HARMLESS) assert.deepEqual(lost, []);
    if (name in ADMIN_ONLY && user === "deployer") assert.match(outcome, /^PermissionDenied/);
    else if (outcome === "done" && (lost.length > 0 || isExempt || !(name in DESTRUCTIVE)))
      seen.push(name in DESTRUCTIVE ? `${user}: ${name}` : name);
    const early = random.float() < 0.3 ? pick(random, ledger.losses) : undefined;
    if (early !== undefined) await check(early);
    if (random.float() < 0.15) await wait(random.int(0, DAY_MS));
  }
  await wait(ledger.periodMs / 2);
  for (const loss of ledger.losses) await check(loss);
  await cluster.wait(ledger.periodMs + MARGIN_MS);
  assert.deepEqual(cluster.view.trashItems.all(), []);
  assert.deepEqual([cluster.view.trashedObjects.all(), NODES.flatMap((id) => cluster.past(id).entries())], [[], []]);
  const owed = ledger.everLost.filter(({ kind }) => kind === "backup").map(({ value }) => value);
  assert.deepEqual(
    cluster.backups.filter(({ id }) => owed.includes(id)),
    [],
  );
  return seen;
}

test("whatever a command removes can be restored until the period ends, and not afterwards", async (t) => {
  const seen = new Set<string>();
  for (let seed = FIRST_SEED; seed < FIRST_SEED + RUNS; seed += 1) {
    const trace: string[] = [];
    try {
      for (const each of await run(t, seed, trace)) seen.add(each);
    } catch (error) {
      t.diagnostic([`TSSWARM_TEST_SEED=${seed} fails after:`, ...trace].join("\n"));
      throw error;
    }
  }
  const expected = [
    ...Object.keys(DESTRUCTIVE).flatMap((name) => Object.keys(USERS).map((user) => `${user}: ${name}`)),
    ...Object.keys({ ...ADMIN_ONLY, ...HARMLESS }),
    ...["backup", "secret", "service", "variable", "volume"].map((kind) => `restored: ${kind}`),
    "restored in the last hour",
  ];
  assert.deepEqual(
    expected.filter((each) => !seen.has(each)),
    [],
  );
});
