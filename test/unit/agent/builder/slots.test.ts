// Tests how build slots are shared on one node, and how the leader counts them over all managers.

import assert from "node:assert/strict";
import { setMaxListeners } from "node:events";
import { test } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import { BuildQueue } from "../../../../agent/builder/share/queue.ts";
import { BuildReservations } from "../../../../manager/lifecycle/users/images/build-reservations.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { BuildSlotRequest_State as State } from "../../../../proto/gen/blobs.ts";

test("deployers leave room for admins, take turns, and wait in a bounded queue that they can leave", async () => {
  const queue = new BuildQueue();
  const stop = new AbortController();
  setMaxListeners(0, stop.signal);
  const started: { readonly user: string; readonly slot: Disposable }[] = [];
  const messages: string[] = [];
  const build = async (user: string, times: number, signal = stop.signal): Promise<string> => {
    const share =
      user === "root" ? undefined : { userId: user, userName: user, builds: 7, nanoCpus: 0, memoryBytes: 0 };
    for (let count = 0; count < times; count++)
      queue
        .take(share, (why) => void messages.push(why), signal)
        .then(
          (slot) => started.push({ user, slot }),
          (error: unknown) => messages.push(String(error)),
        );
    await settle();
    return messages.splice(0).at(-1) ?? "";
  };
  assert.match(await build("a", 8), /user a is at their limit of 7/);
  assert.match(await build("b", 6), /all 12 slots for deployers/);
  await build("c", 1);
  assert.equal(await build("root", 4), "");
  assert.match(await build("root", 1), /all 16 slots/);
  for (const { slot } of started.slice(0, 2)) slot[Symbol.dispose]();
  assert.match(await build("a", 256), /256 builds are already waiting/);
  assert.deepEqual(
    started.slice(16).map(({ user }) => user),
    ["root", "c"],
  );
  stop.abort();
  await build("a", 0);
  for (const { slot } of started.splice(0)) slot[Symbol.dispose]();
  assert.equal(await build("a", 7, new AbortController().signal), "");
  assert.equal(started.length, 7);
});

test("a reservation ends with its build or its manager, and a new leader first learns of running builds", () => {
  let nowMs = 0;
  const reservations = new BuildReservations({ ...systemClock, monotonicMs: () => nowMs });
  const send = (buildId: string, state: State, userId = "ci"): boolean =>
    reservations.update({ buildId, state, userId, limit: 1 });
  assert.equal(send("b", State.WAITING), false);
  nowMs = 5_000;
  send("a", State.RUNNING);
  nowMs = 11_000;
  assert.deepEqual([send("b", State.WAITING), send("x", State.NEW, "other")], [false, true]);
  send("a", State.ENDED);
  assert.deepEqual([send("b", State.WAITING), send("c", State.NEW)], [true, false]);
  nowMs += 10_000;
  assert.equal(send("c", State.WAITING), true);
});
