// Tests the linearizability checker against third-party histories with known verdicts, against brute force, and on hard
// histories.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { testEachFile } from "../raft/support/conformance.ts";
import { type RegisterOperation, randomHistory } from "../raft/support/random-history.ts";
import { SeededRandom } from "../raft/support/random.ts";
import { type RegisterAnswer, type RegisterCall, parseJepsenLog, registerModel } from "../support/raft/jepsen-log.ts";
import { checkLinearizable } from "../support/raft/linearizability.ts";

testEachFile(
  "linearizability",
  (file) => {
    const history = parseJepsenLog(readFileSync(file, "utf8"));
    assert.ok(history.length > 0, `${file} holds a history`);
    assert.equal(checkLinearizable(registerModel, history), verdictOf(file));
  },
  { ending: ".log" },
);

function verdictOf(file: string): string {
  const folder = join(file, "..");
  const name = file.slice(folder.length + 1);
  const lines = readFileSync(join(folder, "EXPECTED.txt"), "utf8").split("\n");
  const verdict = lines.map((line) => line.trim().split(/\s+/)).find(([each]) => each === name)?.[1];
  assert.ok(verdict !== undefined, `EXPECTED.txt says what ${name} is`);
  return verdict;
}

test("a call that never returned may take effect late or never, but not before it began", () => {
  const unseen = { calledAt: 0, input: { kind: "write", value: 1 } } as const;
  const read = (calledAt: number, value: number | null) =>
    ({ calledAt, input: { kind: "read" }, returned: { at: calledAt + 1, output: { value } } }) as const;
  assert.equal(checkLinearizable(registerModel, [unseen, read(1, null), read(3, null)]), "linearizable");
  assert.equal(checkLinearizable(registerModel, [unseen, read(1, null), read(3, 1)]), "linearizable");
  assert.equal(checkLinearizable(registerModel, [unseen, read(1, 1), read(3, null)]), "not-linearizable");
  assert.equal(checkLinearizable(registerModel, [read(-2, 1), unseen]), "not-linearizable");
});

test("a history that needs too many attempts gets the verdict unknown", () => {
  const writes = Array.from({ length: 12 }, (_, value) => ({
    calledAt: 0,
    input: { kind: "write", value } as const,
    returned: { at: 1, output: { swapped: true } },
  }));
  const impossible = { calledAt: 2, input: { kind: "read" } as const, returned: { at: 3, output: { value: 99 } } };
  assert.equal(checkLinearizable(registerModel, [...writes, impossible], { stepsMax: 1_000 }), "unknown");
});

test("parses the alternative notations in Jepsen logs", () => {
  const log = [
    "INFO  jepsen.util - :nemesis\t:info\t:start\tnil",
    "INFO  jepsen.util - 0\t:invoke\t:write\t1",
    "INFO  jepsen.util - 1\t:invoke\t:read\tnil",
    "INFO  jepsen.util - 0\t:info\t:write\t:timed-out",
    "INFO  jepsen.util - 1\t:fail\t:read\t:timed-out",
    "INFO  jepsen.util - 2\t:invoke\t:cas\t[1 2]",
    "INFO  jepsen.util - 2\t:fail\t:cas\t[1 2]",
    "INFO  jepsen.util - 3\t:invoke\t:cas\t[1 2]",
  ];
  assert.deepEqual(parseJepsenLog(log.join("\n")), [
    { calledAt: 1, input: { kind: "write", value: 1 } },
    { calledAt: 5, input: { kind: "cas", from: 1, to: 2 }, returned: { at: 6, output: { swapped: false } } },
    { calledAt: 7, input: { kind: "cas", from: 1, to: 2 } },
  ]);
});

/** Tries every order of the calls, and every subset of those that never returned. */
function hasOrder(left: readonly RegisterOperation[], state: typeof registerModel.initial | number): boolean {
  if (left.every(({ returned }) => returned === undefined)) return true;
  const until = Math.min(...left.map(({ returned }) => returned?.at ?? Infinity));
  return left.some((call) => {
    if (call.calledAt > until) return false;
    const after = registerModel.step(state, call.input, call.returned?.output);
    return (
      after !== null &&
      hasOrder(
        left.filter((other) => other !== call),
        after,
      )
    );
  });
}

test("matches brute force on short histories", () => {
  const verdicts = { linearizable: 0, "not-linearizable": 0, unknown: 0 };
  for (let seed = 1; seed <= 3_000; seed += 1) {
    const random = new SeededRandom(seed);
    const shape = { clients: 2 + random.below(3), calls: 3 + random.below(5), values: 2 + random.below(2) };
    const honest = randomHistory({ seed, ...shape, unseenPercent: random.below(40) });
    // Occasionally falsify a read.
    const history = honest.map((call) => {
      const isLie = call.input.kind === "read" && call.returned !== undefined && random.chance(40);
      return isLie ? { ...call, returned: { at: call.returned.at, output: { value: random.below(3) } } } : call;
    });
    const verdict = checkLinearizable(registerModel, history);
    assert.equal(verdict === "linearizable", hasOrder(history, registerModel.initial), `seed ${seed}`);
    verdicts[verdict] += 1;
  }
  assert.ok(verdicts.linearizable > 500 && verdicts["not-linearizable"] > 500, JSON.stringify(verdicts));
});

/** Builds sequential calls that come after all others. */
function sequence(calls: readonly (readonly [RegisterCall, RegisterAnswer?])[]): readonly RegisterOperation[] {
  const after = 1_000_000;
  return calls.map(([input, output], i) => {
    const calledAt = after + 2 * i;
    return { calledAt, input, ...(output && { returned: { at: calledAt + 1, output } }) };
  });
}

test("decides long histories with many calls that never returned", () => {
  const read = (value: number): readonly [RegisterCall, RegisterAnswer] => [{ kind: "read" }, { value }];
  // A write that never returned explains one change to its value, but not two.
  const once = sequence([[{ kind: "write", value: 77 }], read(77), [{ kind: "write", value: 1 }, { swapped: true }]]);
  const twice = [
    ...once,
    { ...sequence([read(77)])[0], calledAt: 2_000_000, returned: { at: 2_000_001, output: { value: 77 } } },
  ];
  for (let seed = 1; seed <= 4; seed += 1) {
    const shape = { clients: seed % 2 === 0 ? 5 : 8, calls: 200, values: 5, unseenPercent: 20 };
    const history = randomHistory({ seed, ...shape });
    assert.equal(checkLinearizable(registerModel, [...history, ...once]), "linearizable", `seed ${seed}`);
    const never = [...history, ...sequence([read(99)])];
    assert.equal(checkLinearizable(registerModel, never), "not-linearizable", `seed ${seed}, a value never written`);
    const again = [...history, ...twice] as readonly RegisterOperation[];
    assert.equal(
      checkLinearizable(registerModel, again),
      "not-linearizable",
      `seed ${seed}, a write that happens twice`,
    );
  }
});
