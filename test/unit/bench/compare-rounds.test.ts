// Tests the comparison behind `npm run bench -- NAME --against COMMIT`.

import assert from "node:assert/strict";
import { test } from "node:test";
import { compareRounds } from "../../bench/support/compare-rounds.ts";

test("versions take turns going first, and each round is compared with itself", async () => {
  const order: string[] = [];
  const side = (name: string, speeds: number[], ratio: number) => () => {
    order.push(name);
    return Promise.resolve([
      { what: "speed", unit: "/s", ours: speeds.shift() ?? NaN, ratio, runs: 9 },
      { what: "failures", unit: "", ours: 0, runs: 1 },
      { what: `only in ${name}`, unit: "ms", ours: 7, runs: 1 },
    ]);
  };
  const [ours, other] = [side("new", [90, 200, 30], 0.6), side("old", [100, 100, 60], 0.8)];
  const rows = await compareRounds({ ours, other, otherName: "v1", rounds: 3 });
  assert.deepEqual(order, ["old", "new", "new", "old", "old", "new"]);
  const shared = { runs: 3, peer_name: "v1" };
  assert.deepEqual(rows, [
    { ...shared, what: "speed", unit: "/s", ours: 90, peer: 100, ratio: 0.9, range: [0.5, 2] },
    { ...shared, what: "speed, relative", unit: "x", ours: 0.6, peer: 0.8, ratio: 0.75, range: [0.75, 0.75] },
    { ...shared, what: "failures", unit: "", ours: 0, peer: 0 },
    { what: "only in new", unit: "ms", ours: 7, runs: 3 },
  ]);
});

test("versions without a common row are an error", async () => {
  const side = (what: string) => () => Promise.resolve([{ what, unit: "ms", ours: 1, runs: 1 }]);
  await assert.rejects(
    compareRounds({ ours: side("a"), other: side("b"), otherName: "v1", rounds: 1 }),
    /v1 measures none/,
  );
});

test("a measurement with two peers counts once, and is compared for each peer", async () => {
  const row = { what: "speed", unit: "/s", ours: 10, runs: 1 };
  const side = () =>
    Promise.resolve([
      { ...row, peer_name: "a", ratio: 5 },
      { ...row, peer_name: "b", ratio: 0.5 },
    ]);
  const rows = await compareRounds({ ours: side, other: side, otherName: "v1", rounds: 1 });
  assert.deepEqual(
    rows.map(({ what, ratio, runs }) => [what, ratio, runs]),
    [
      ["speed", 1, 1],
      ["speed, relative to a", 1, 1],
      ["speed, relative to b", 1, 1],
    ],
  );
});
