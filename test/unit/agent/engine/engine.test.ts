// Tests engine logic that needs no kernel: restart policies, merging with the image, events and the exec limit.

import assert from "node:assert/strict";
import { test } from "node:test";
import { withImage } from "../../../../agent/engine/config.ts";
import { EVENTS_RETAINED, EventBus } from "../../../../agent/engine/events.ts";
import { shouldRestart, nextDelayMs } from "../../../../agent/engine/standalone/restart-policy.ts";
import { EXECS_RETAINED, Execs } from "../../../../agent/engine/live/execs.ts";
import type { EngineExec } from "../../../../agent/engine/types.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { RestartRule_Condition as Condition, StoredState } from "../../../../proto/gen/containers.ts";
import { ContainerSpec } from "../../../../proto/gen/specs.ts";

test("restart policies behave like Docker's", () => {
  const restarting = (state: Partial<StoredState>, occasion: "end" | "daemon-start"): string =>
    Object.entries(Condition)
      .filter(([, condition]) =>
        shouldRestart({ condition, maxRetries: 2 }, { ...StoredState.create(), startedAtMs: 1, ...state }, occasion),
      )
      .map(([name]) => name)
      .join(" ");
  assert.equal(restarting({}, "end"), "ALWAYS UNLESS_STOPPED");
  assert.equal(restarting({ exitCode: 1, restarts: 1 }, "end"), "ALWAYS UNLESS_STOPPED ON_FAILURE");
  assert.equal(restarting({ exitCode: 1, restarts: 2 }, "daemon-start"), "ALWAYS UNLESS_STOPPED");
  assert.equal(restarting({ exitCode: 137, wasStopped: true }, "end"), "");
  assert.equal(restarting({ exitCode: 137, wasStopped: true }, "daemon-start"), "ALWAYS");
  assert.equal(restarting({ startedAtMs: 0 }, "daemon-start"), "");
});

test("the restart delay doubles up to a minute, and resets after ten seconds of running", () => {
  assert.deepEqual(
    [0, 100, 51_200].map((lastMs) => nextDelayMs({ lastMs, ranMs: 9_999 })),
    [100, 200, 60_000],
  );
  assert.equal(nextDelayMs({ lastMs: 60_000, ranMs: 10_000 }), 100);
});

test("the request overrides the image, and an entrypoint clears the image's command", () => {
  const image = { Entrypoint: ["entry"], Cmd: ["cmd"], Env: ["A=1", "B=1", "C=1"], Labels: { a: "1", b: "1" } };
  const merged = (asked: Partial<ContainerSpec>): ContainerSpec =>
    withImage({ ...ContainerSpec.create(), ...asked }, image);
  const lines = [{}, { args: ["x"] }, { command: ["y"] }, { command: [""], args: ["x"] }].map(merged);
  assert.deepEqual(
    lines.map(({ args, command }) => [...command, ...args].join(" ")),
    ["entry cmd", "entry x", "y", "x"],
  );
  assert.deepEqual(merged({ env: ["A=2", "B"] }).env, ["A=2", "B", "C=1"]);
  assert.deepEqual(merged({ labels: { a: "2" } }).labels, { a: "2", b: "1" });
});

test("an image's labels name no exception, which a tool that recreates the container would request", () => {
  const Labels = { a: "1", "tsswarm.allow-metadata": "true", "tsswarm.bypass-firewall": "true" };
  assert.deepEqual(withImage(ContainerSpec.create(), { Labels }).labels, { a: "1" });
});

test("listeners get events from the call on, the latest are retained, and a lagging listener is notified", async () => {
  const bus = new EventBus(systemClock);
  const publish = (id: string): void => bus.publish({ type: "container", action: "start", id, attributes: {} });
  publish("before");
  const heard = bus.follow(new AbortController().signal);
  publish("after");
  assert.equal((await heard.next()).value.id, "after");
  const ids = Array.from({ length: EVENTS_RETAINED + 1 }, (_, index) => String(index));
  for (const id of ids) publish(id);
  assert.deepEqual(
    bus.recent().map(({ id }) => id),
    ids.slice(1),
  );
  await assert.rejects(heard.next(), { code: "ResourceExhausted" });
});

test("evicts the oldest exec that is not running", () => {
  const execs = new Execs();
  for (let index = 0; index <= EXECS_RETAINED; index++)
    execs.add({ id: String(index), containerId: "c", view: () => ({ isRunning: index === 0 }) } as EngineExec);
  assert.deepEqual(execs.idsOf("c").slice(0, 2), ["0", "2"]);
  assert.throws(() => execs.find("1"), /No such exec instance/);
  execs.forget("c");
  assert.throws(() => execs.find("0"), /No such exec instance/);
});
