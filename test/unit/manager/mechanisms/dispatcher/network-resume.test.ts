// Tests how a node resumes with a large table, and with a router's entries.

import assert from "node:assert/strict";
import { test } from "node:test";
import { HeldTable } from "../../../../../agent/held-table.ts";
import { NetworkTableCopy } from "../../../../../agent/network/table/table.ts";
import { NetworkSubscription } from "../../../../../manager/mechanisms/dispatcher/network/subscription.ts";
import { EndpointEntry, NetworkTableMessage } from "../../../../../proto/gen/networks.ts";
import { CertificateEntry, RouteEntry, RouterEntry } from "../../../../../proto/gen/routes.ts";
import { type Entry, entryId } from "../../../../../proto/model/network/entry-id.ts";

function endpoints(from: number, count: number): Entry[] {
  return Array.from({ length: count }, (_, index) => ({
    $case: "endpoint",
    value: EndpointEntry.create({ taskId: `t${from + index}`, serving: true }),
  }));
}

/** Connects the node to a new leader that has these entries, and returns the messages as sent. */
function connect(table: NetworkTableCopy, entries: readonly Entry[]): NetworkTableMessage[] {
  const byKey = new Map(entries.map((entry) => [`${entry.$case}/${entryId(entry)}` as const, entry]));
  const source = { keysFor: () => [...byKey.keys()], entryFor: (_: string, key: never) => byKey.get(key) };
  const held = new HeldTable(table);
  const subscription = new NetworkSubscription("n1", source, { heldDigests: held.digests.words });
  const sent = [];
  for (let message = subscription.next(); message !== undefined; message = subscription.next()) {
    sent.push(message);
    table.take(held.fillIn(NetworkTableMessage.decode(NetworkTableMessage.encode(message).finish())));
  }
  return sent;
}

test("a node keeps the entries that it holds when the missing ones take several messages", () => {
  const table = new NetworkTableCopy();
  connect(table, endpoints(0, 10_000));
  const wanted = endpoints(300, 10_000);
  const sent = connect(table, wanted);
  assert.equal(sent.length, 2);
  assert.ok(sent.flatMap(({ changes }) => changes).length < 7_000, "the unchanged buckets are not sent");
  assert.deepEqual([...table.endpoints.keys()].sort(), wanted.map(entryId).sort());
});

test("a router that resumes gets its current routes and certificates, and no other entry", () => {
  const routing = (id: string): Entry[] => [
    { $case: "router", value: RouterEntry.create({ id: "n1" }) },
    { $case: "route", value: RouteEntry.create({ id }) },
    { $case: "certificate", value: CertificateEntry.create({ id }) },
  ];
  const table = new NetworkTableCopy();
  connect(table, [...endpoints(0, 50), ...routing("kept"), ...routing("removed")]);
  const sent = connect(table, [...endpoints(0, 50), ...routing("kept")]);
  assert.deepEqual(
    sent.flatMap(({ changes }) => changes.map(({ item }) => item?.$case)),
    ["router", "route", "certificate"],
  );
  const { certificate, route, router } = table.routing;
  assert.deepEqual([[...router.keys()], [...route.keys()], [...certificate.keys()]], [["n1"], ["kept"], ["kept"]]);
  assert.equal(table.endpoints.size, 50);
});
