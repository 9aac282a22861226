// Seeded random runs of the core. Raft's guarantees must hold after every step, and the group must agree once the
// faults stop. RAFT_SEED=n replays a seed, and RAFT_SEEDS=n runs that many.

import assert from "node:assert/strict";
import { test } from "node:test";
import { RandomGroup } from "./support/random-group.ts";
import { numberInEnv } from "../support/whole-number.ts";

const STEPS = 3000;
const HEALING_TICKS = 120;
const only = numberInEnv("RAFT_SEED");
const count = numberInEnv("RAFT_SEEDS", 1) ?? 40;
const seeds = only === undefined ? Array.from({ length: count }, (_, i) => i + 1) : [only];

function run(seed: number): RandomGroup {
  const group = new RandomGroup(seed);
  try {
    for (let i = 0; i < STEPS; i++) group.step();
    assert.ok(group.heal(HEALING_TICKS), "the group does not agree although every message arrives");
  } catch (error) {
    throw new Error(`seed ${seed} fails; RAFT_SEED=${seed} replays it`, { cause: error });
  }
  return group;
}

test(`${seeds.length} random runs keep every invariant and converge`, () => {
  let reads = 0;
  let elections = 0;
  for (const seed of seeds) {
    const group = run(seed);
    reads += group.answeredReads;
    elections += group.elections;
  }
  assert.ok(only !== undefined || (reads > 0 && elections > seeds.length), `${reads} reads, ${elections} elections`);
});

test("the same seed gives the same run", () => {
  const [a, b] = [run(7), run(7)];
  assert.deepEqual(
    a.nodes.map((node) => node.raw.status()),
    b.nodes.map((node) => node.raw.status()),
  );
});
