// Tests that a node's events persist across daemon restarts, and how their author is recorded.

import assert from "node:assert/strict";
import { appendFileSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { EVENT_FILE_BYTES, EventFiles } from "../../../../agent/engine/event-files.ts";
import { EventBus, attributeEventsTo } from "../../../../agent/engine/events.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { silentLogger } from "../../../../proto/base/log.ts";

function folder(t: TestContext): string {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-events-"));
  t.after(() => rmSync(dir, { recursive: true }));
  return join(dir, "events");
}

const open = (dir: string) => EventBus.open(systemClock, new EventFiles({ dir, logger: silentLogger }));
const actions = (bus: EventBus) => bus.recent().map(({ action }) => action);

function publish(bus: EventBus, action: string, attributes = {}): Promise<void> {
  bus.publish({ type: "container", action, id: "c", attributes });
  return bus.flush();
}

test("events survive a restart, and a torn line affects no other", async (t) => {
  const dir = folder(t);
  await publish(await open(dir), "start");
  appendFileSync(join(dir, "newer-1.jsonl"), '\nnull\n{"type":"cont');
  await publish(await open(dir), "die");
  const bus = await open(dir);
  assert.deepEqual([actions(bus), bus.hasForgotten], [["start", "die"], false]);
});

test("the exec-arguments check also applies to events from before it was on", async (t) => {
  const dir = folder(t);
  await publish(await open(dir), "exec_create: mysql -pold");
  const files = new EventFiles({ dir, logger: silentLogger });
  const strict = await EventBus.open(systemClock, files);
  for (const action of ["exec_start: mysql\n-pnew x", "health_status: healthy"]) await publish(strict, action);
  const later = ["exec_start: mysql", "health_status: healthy"];
  assert.deepEqual(actions(strict), ["exec_create: mysql", ...later]);
  assert.deepEqual(actions(await open(dir)).slice(1), later);
});

test("event files are limited in size, and dropped events are reported as forgotten", async (t) => {
  const dir = folder(t);
  const first = await open(dir);
  for (const action of "abcde") await publish(first, action, { label: "x".repeat(EVENT_FILE_BYTES / 3) });
  assert.ok(readdirSync(dir).every((name) => statSync(join(dir, name)).size <= EVENT_FILE_BYTES));
  const next = await open(dir);
  assert.deepEqual([actions(next), next.hasForgotten], [["c", "d", "e"], true]);
});

test("events that cannot be written are still delivered, and writing resumes when possible", async (t) => {
  const dir = folder(t);
  writeFileSync(dir, "");
  const bus = await open(dir);
  await publish(bus, "start");
  rmSync(dir);
  await publish(bus, "die");
  assert.deepEqual([actions(bus), actions(await open(dir))], [["start", "die"], ["die"]]);
});

test("a request is the author of its own events, but not of later ones", async () => {
  const bus = new EventBus(systemClock);
  const later = Promise.withResolvers<string>();
  const [restart] = await attributeEventsTo("ann", async () => {
    await publish(bus, "start");
    await publish(bus, "die");
    return [later.promise.then((action) => publish(bus, action))];
  });
  later.resolve("start");
  await restart;
  assert.deepEqual(
    bus.recent().map(({ attributes }) => attributes["by"]),
    ["ann", undefined, undefined],
  );
});

test("a label cannot spoof the author", () => {
  const bus = new EventBus(systemClock);
  bus.publish({ type: "container", action: "kill", id: "c", attributes: { by: "ann", name: "web" } });
  assert.deepEqual(bus.recent()[0]?.attributes, { name: "web" });
});
