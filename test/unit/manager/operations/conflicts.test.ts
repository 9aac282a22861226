// Starts each long operation during each other one, on the same subjects and on others, and compares what happens with
// a matrix that is written by hand.

import assert from "node:assert/strict";
import { test } from "node:test";
import { VOLUME_OPERATIONS } from "../../../../manager/mechanisms/volumes/operations/sources.ts";
import { CONFLICTS } from "../../../../manager/operations/conflicts.ts";
import { errorText, hasReason } from "../../../../proto/base/errors.ts";
import { OPERATION_KINDS, type OperationKind } from "../../../../proto/model/operation.ts";
import { LOCAL } from "../../../support/clusters/network-control.ts";
import { OperationsCluster, SIDES, type Side } from "./operations-cluster.ts";
import { STARTS } from "./starts.ts";

// A row is requested while a column runs. The columns are in the order of the rows. "." runs, "W" waits and "R" is
// rejected. In lower case, that happens only on the same subject.
const EXPECTED = `
                  de up dr mo ba re rt fa ac gr co cr rc ca ro rp ug rb mi
  deploy          r  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .
  update          .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .
  drain           .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .
  move            .  .  .  r  .  r  .  r  r  .  r  R  .  .  .  .  .  .  .
  backup          .  .  .  w  .  w  .  w  w  .  w  .  .  .  .  .  .  .  .
  restore         .  .  .  r  .  r  .  r  r  .  r  .  .  .  .  .  .  .  .
  restore-test    .  .  .  .  .  .  r  .  .  .  .  .  .  .  .  .  .  .  .
  failover        .  .  .  r  .  r  .  .  .  .  r  .  .  .  .  .  .  .  .
  activation      .  .  .  r  .  r  .  .  .  .  r  .  .  .  .  .  .  .  .
  growth          .  .  .  r  .  r  .  w  w  .  r  .  .  .  .  .  .  .  .
  conversion      .  .  .  r  .  r  .  r  r  .  .  W  .  .  .  .  .  .  .
  cluster-restore .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .
  recovery        .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .
  ca-rotation     .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  R  .  .
  role-change     .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .
  replacement     .  .  .  .  .  .  .  .  .  .  .  W  .  W  W  W  W  W  .
  upgrade         R  R  .  R  .  R  .  R  .  R  R  R  R  R  R  R  R  R  R
  reboot          W  W  .  W  w  W  w  W  w  W  W  W  W  W  W  W  R  R  W
  migration       .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  .  R  R  .`;

const ROWS = new Map(
  EXPECTED.split("\n")
    .slice(2)
    .map((line) => line.trim().split(/\s+/))
    .map(([kind, ...cells]) => [kind as OperationKind, cells]),
);
const KINDS = [...ROWS.keys()];
const NEED_A_SIZE: readonly OperationKind[] = ["failover", "growth"];

test("the table has the expected verdicts for a user's request", () => {
  assert.deepEqual(KINDS.toSorted(), OPERATION_KINDS.toSorted());
  const letters = { runs: ".", yields: ".", waits: "W", rejected: "R" };
  for (const second of KINDS) {
    const rules = KINDS.map((first) => CONFLICTS[second][first]);
    const cells = rules.map(({ ifShared, verdict }) => (ifShared ? letters[verdict].toLowerCase() : letters[verdict]));
    assert.deepEqual(cells, ROWS.get(second), second);
  }
});

test("an operation on a volume conflicts only with the kinds in VOLUME_OPERATIONS, because it asks no others", () => {
  const asked = VOLUME_OPERATIONS.map(({ kind }) => kind);
  const others = OPERATION_KINDS.filter((kind) => !asked.includes(kind));
  for (const second of asked)
    for (const first of others) assert.equal(CONFLICTS[second][first].verdict, "runs", `${second} during ${first}`);
});

async function attempt(cluster: OperationsCluster, kind: OperationKind, side: Side, isRepeat = false): Promise<string> {
  const start = STARTS[kind];
  try {
    await start.request(cluster, side, isRepeat);
  } catch (error) {
    return hasReason(error, "operation-running") ? "R" : errorText(error);
  }
  await cluster.lead();
  const error = start.errorOf?.(cluster, side) ?? "";
  if (error !== "") return /is being/.test(error) ? "R" : error;
  return start.proceeds?.(cluster, side) === false ? "W" : ".";
}

async function during(first: OperationKind, second: OperationKind, side: Side): Promise<string> {
  const plain = [...(first === "conversion" ? [SIDES.one] : []), ...(second === "conversion" ? [side] : [])];
  const cluster = await OperationsCluster.start(plain);
  assert.equal(await attempt(cluster, first, SIDES.one), ".", `${first} starts`);
  const { operations } = await cluster.control.listOperations({}, LOCAL);
  assert.ok(
    operations.some(({ kind }) => kind === first),
    `${first} is listed`,
  );
  return attempt(cluster, second, side, first === second);
}

/** Only a plain volume is converted, and only one with a size fails over or grows. */
function canShare(pair: readonly OperationKind[]): boolean {
  return !pair.includes("conversion") || !pair.some((kind) => NEED_A_SIZE.includes(kind));
}

for (const [column, first] of KINDS.entries())
  test(`each operation during ${first}`, async () => {
    const wrong: string[] = [];
    for (const [second, cells] of ROWS) {
      const cell = cells[column] ?? "";
      const cases: readonly (readonly [Side, string])[] = [
        ...(canShare([first, second]) ? [[SIDES.one, cell.toUpperCase()] as const] : []),
        // An operation that runs on the same subject also runs on another.
        ...(cell === "." && canShare([first, second]) ? [] : [[SIDES.two, /[rw]/.test(cell) ? "." : cell] as const]),
      ];
      for (const [side, expected] of cases) {
        const actual = await during(first, second, side);
        if (actual !== expected) wrong.push(`${second} on ${side.name}: expected ${expected}, got ${actual}`);
      }
    }
    assert.deepEqual(wrong, []);
  });
