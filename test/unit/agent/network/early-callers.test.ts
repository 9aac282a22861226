// A DNS answer has a replica's own address only at the first lookup, and only if it is connected.

import assert from "node:assert/strict";
import { test } from "node:test";
import { withTasks } from "../../../../agent/network/dns/answer.ts";
import { EarlyCallers } from "../../../../agent/network/vip/early-callers.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

const flow = (protocol: number, source: string, { seenAs = source, isOpen = false } = {}) => ({
  original: { protocol, source, destination: "10.0.0.9", sourcePort: 1, destinationPort: 80 },
  reply: { protocol, source: "10.0.0.9", destination: seenAs, sourcePort: 80, destinationPort: 1 },
  isTranslated: false,
  ...(isOpen && { isOpen }),
});

test("open connections are answered for two seconds, and untranslated UDP flows are deleted", async () => {
  const clock = new ManualClock();
  const udp = flow(17, "10.0.0.4");
  const tracked = [
    flow(6, "10.0.0.3", { isOpen: true }),
    flow(6, "10.0.0.4"),
    flow(6, "10.0.0.5", { isOpen: true, seenAs: "10.0.0.2" }),
    flow(6, "10.0.0.6", { isOpen: true }),
    flow(17, "10.0.0.6"),
    udp,
  ];
  const forgotten: unknown[] = [];
  const forget = (each: unknown) => Promise.resolve(void forgotten.push(each));
  const callers = new EarlyCallers({ clock, space: { connections: () => Promise.resolve(tracked), forget } });
  callers.note(
    { virtual: "10.0.0.2", tasks: ["10.0.0.3", "10.0.0.4", "10.0.0.5"], isSingle: false },
    Promise.resolve(),
  );
  assert.deepEqual(await callers.behind(["10.0.0.2"]), ["10.0.0.3"]);
  assert.deepEqual(forgotten, [udp]);
  assert.deepEqual(await callers.behind(["10.0.0.7"]), []);
  await clock.advance(2_000);
  assert.deepEqual(await callers.behind(["10.0.0.2"]), []);
});

test("an answer with a caller's address keeps its family and is not cached", () => {
  const virtual = { type: "A", name: "web", ttl: 5, data: "10.0.0.2" } as const;
  assert.deepEqual(withTasks({ answers: [virtual] }, ["fd00::3"]).answers, [virtual]);
  assert.deepEqual(withTasks({ answers: [virtual] }, ["fd00::3", "10.0.0.3"]).answers, [
    { ...virtual, ttl: 0 },
    { ...virtual, ttl: 0, data: "10.0.0.3" },
  ]);
});
