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

test("events have an exec's program without its arguments, also those that an earlier release stored", async (t) => {
  const dir = folder(t);
  const files = new EventFiles({ dir, logger: silentLogger });
  files.add({ type: "container", action: "exec_create: mysql -pold", id: "c1", attributes: {}, atUs: 1 });
  await files.flush();
  const bus = await open(dir);
  for (const action of ["exec_start: mysql\n-pnew x", "exec_start: KEY=new", "health_status: healthy"])
    await publish(bus, action);
  assert.deepEqual(actions(bus), [
    "exec_create: mysql",
    "exec_start: mysql",
    "exec_start: KEY",
    "health_status: healthy",
  ]);
  assert.doesNotMatch(JSON.stringify(await files.load()), /new/);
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
