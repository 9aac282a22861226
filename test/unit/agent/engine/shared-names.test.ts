// Compose's container names lead to a service's current task, and never to another service's.

import assert from "node:assert/strict";
import { test } from "node:test";
import { SharedNames } from "../../../../agent/engine/shared-names.ts";

test("a name belongs to the newest running task, or else to the newest, until all are gone", () => {
  const names = new SharedNames();
  const running = new Set(["old"]);
  const claims = ["old", "new"].map((id, createdAtMs) =>
    names.claim("db", { id, serviceName: "shop_db", createdAtMs, isRunning: () => running.has(id) }),
  );
  assert.equal(names.find("db"), "old");
  running.add("new");
  assert.equal(names.find("db"), "new");
  running.clear();
  assert.equal(names.find("db"), "new");
  for (const claim of claims) claim[Symbol.dispose]();
  assert.equal(names.find("db"), undefined);
});

test("a name that two services have is ambiguous", () => {
  const names = new SharedNames();
  for (const id of ["shop_db", "bank_db"])
    names.claim("db", { id, serviceName: id, createdAtMs: 0, isRunning: () => id === "shop_db" });
  assert.throws(() => names.find("db"), /bank_db, shop_db all have the container name db/);
});
