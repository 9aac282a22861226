// Tests that a new leader reads the published ports of a large cluster in several runs, and assigns none until it has.

import assert from "node:assert/strict";
import { test } from "node:test";
import { AllocatePass } from "../../../../../manager/mechanisms/allocator/allocate.ts";
import { PortBook } from "../../../../../manager/mechanisms/allocator/ports.ts";
import { DYNAMIC } from "../../../../../proto/model/network/port.ts";
import { createdEvent } from "../../../../../manager/persistence/store/events.ts";
import { Tables } from "../../../../../manager/persistence/store/tables.ts";
import { Transactions } from "../../../../../manager/persistence/store/transaction.ts";
import { Service } from "../../../../../proto/gen/objects.ts";
import { PortConfig } from "../../../../../proto/gen/specs.ts";
import { normalizeService } from "../../../../../proto/model/objects.ts";

function ports(publishedPort: number): readonly PortConfig[] {
  return [PortConfig.create({ targetPort: 80, publishedPort })];
}

test("a port of the last of many services is not assigned again", () => {
  const tables = new Tables();
  const plain = normalizeService(Service.create());
  for (let index = 0; index < 5_000; index += 1) tables.rows.service.put(`s${index}`, { ...plain, id: `s${index}` });
  const endpoint = { ports: ports(DYNAMIC.first) };
  tables.rows.service.put("last", normalizeService(Service.create({ id: "last", endpoint })));
  const added = normalizeService(Service.create({ id: "new", spec: { endpoint: { ports: ports(0) } } }));
  tables.rows.service.put(added.id, added);
  const tx = new Transactions(tables).begin({ version: 1, atMs: 0 });
  assert.equal(new PortBook().sync(tx), false);

  const pass = new AllocatePass(() => "network");
  pass.observe(createdEvent("service", added));
  for (let run = 0; run < 20; run += 1) pass.run(tx, 0, 100);
  assert.equal(tx.services.get(added.id)?.endpoint?.ports[0]?.publishedPort, DYNAMIC.first + 1);
});
