// Tests how `operation wait` and `operation cancel` judge each sequence of responses, including those that only a race or
// an older leader produces. operation.test.ts runs them against the real handlers.

import assert from "node:assert/strict";
import { test } from "node:test";
import { daemonError } from "../../../../deploy/client/errors.ts";
import { because } from "../../../../proto/base/reason.ts";
import { Operation, Operation_State as State } from "../../../../proto/gen/operations.ts";
import { runCommand } from "../../../support/cli/run-command.ts";
import { skippingClock } from "../../../support/cli/skipping-clock.ts";

/** An operation that runs in a period, and then has a final state or no record. */
type Life = readonly [id: string, fromMs: number, untilMs: number, end: State | "gone"];

async function run(line: string, lives: readonly Life[], outage = { fromMs: 0, untilMs: 0 }) {
  const clock = skippingClock();
  const stored = async (): Promise<readonly Operation[]> => {
    await Promise.resolve();
    const nowMs = clock.now();
    if (nowMs >= outage.fromMs && nowMs < outage.untilMs) throw daemonError("Unavailable", "there is no leader");
    return lives.flatMap(([id, fromMs, untilMs, end]) => {
      const state = nowMs < untilMs ? State.RUNNING : end;
      if (nowMs < fromMs || state === "gone") return [];
      const error = state === State.FAILED ? "disk full" : "";
      return Operation.create({ id, kind: id.split("-")[0], state, error, summary: "it runs", cancellable: true });
    });
  };
  const outcome = await runCommand(line.split(" "), {
    clock,
    control: {
      listOperations: async () => ({ operations: (await stored()).filter(({ state }) => state === State.RUNNING) }),
      getOperation: async ({ ref }) =>
        (await stored()).find(({ id }) => id.startsWith(ref)) ?? Promise.reject(daemonError("NotFound", "not found")),
      cancelOperation: () => Promise.resolve({}),
    },
  });
  return { ...outcome, tookMs: clock.now() };
}

test("a wait without IDs includes operations that start meanwhile, and reports each state once", async () => {
  const { code, err, tookMs } = await run("operation wait", [
    ["move-0", 0, 0, State.FAILED],
    ["move-1", 0, 2_000, State.SUCCEEDED],
    ["move-2", 1_000, 5_000, State.SUCCEEDED],
  ]);
  const lines = ["move-1: it runs", "move-2: it runs", "move-1 (cluster) succeeded", "move-2 (cluster) succeeded", ""];
  assert.deepEqual([code, err.split("\n"), tookMs], [0, lines, 5_000]);
});

test("a wait fails after all operations have ended, if one failed, was cancelled or left no outcome", async () => {
  for (const [end, expected] of [
    [State.FAILED, /^move-1 \(cluster\) failed: disk full\n$/],
    [State.CANCELLED, /^move-1 \(cluster\) was cancelled\n$/],
    ["gone", /^move-1 \(cluster\) has ended, but the managers no longer have its outcome/],
  ] as const)
    for (const line of ["operation wait -q", "operation wait -q move-1 move-2"]) {
      const { code, err, tookMs } = await run(line, [
        ["move-1", 0, 1_000, end],
        ["move-2", 0, 3_000, State.SUCCEEDED],
      ]);
      assert.match(err, expected);
      assert.deepEqual([code, tookMs], [1, 3_000]);
    }
});

test("a wait for IDs ignores other operations, and rejects an unknown ID before it waits", async () => {
  const lives: readonly Life[] = [
    ["move-1", 0, 1_000, State.SUCCEEDED],
    ["drain-1", 0, 500, State.FAILED],
    ["deploy-1", 0, Infinity, State.FAILED],
  ];
  const { code, tookMs } = await run("operation wait mo move-1", lives);
  assert.deepEqual([code, tookMs], [0, 1_000]);
  const unknown = await run("operation wait deploy-1 typo", lives);
  assert.deepEqual([unknown.code, unknown.err, unknown.tookMs], [1, "Error response from daemon: not found\n", 0]);
});

test("only a wait for a reboot or an upgrade outlasts ten minutes without a manager", async () => {
  for (const [id, expected] of [
    ["reboot-1", 0],
    ["upgrade-1", 0],
    ["move-1", 1],
  ] as const) {
    const outage = { fromMs: 1_000, untilMs: 600_000 };
    assert.equal((await run("operation wait", [[id, 0, 5_000, State.SUCCEEDED]], outage)).code, expected, id);
  }
});

test("a cancellation fails if the operation ends in another way, unless it is detached", async () => {
  for (const [end, expected, message] of [
    [State.CANCELLED, 0, /it runs\n$/],
    ["gone", 0, /it runs\n$/],
    [State.SUCCEEDED, 1, /it is too late to cancel: move-1 \(cluster\) succeeded/],
    [State.FAILED, 1, /^move-1 \(cluster\) failed: disk full$/m],
  ] as const) {
    const { code, err, out, tookMs } = await run("operation cancel mo", [["move-1", 0, 2_000, end]]);
    assert.match(err, message);
    assert.deepEqual([code, out, tookMs], [expected, expected === 0 ? "move-1\n" : "", 2_000]);
  }
  const detached = await run("operation cancel -d mo", [["move-1", 0, 2_000, State.FAILED]]);
  assert.deepEqual(detached, { code: 0, err: "", out: "move-1\n", tookMs: 0 });
});

test("a manager without these calls is reported with the commands that it does have", async () => {
  const missing = (): Promise<never> =>
    Promise.reject(daemonError("FailedPrecondition", "unknown call", { reason: because("unimplemented") }));
  const control = { listOperations: missing, getOperation: missing };
  for (const line of ["ls", "wait", "wait move-1", "cancel move-1"]) {
    const { code, err } = await runCommand(["operation", ...line.split(" ")], { control });
    assert.match(err, /until all managers are upgraded: use .*"tsswarm volume operations"/);
    assert.equal(code, 1);
  }
});
