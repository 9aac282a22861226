// Tests published ports that a host process is already using.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { MeshPort } from "../../../../agent/network/mesh/plan.ts";
import { blocksRemoteClients, withoutPortConflicts } from "../../../../agent/network/mesh/port-conflicts.ts";

function port(number: number): MeshPort {
  return { protocol: "tcp", port: number, backends: [] };
}

test("skips a port that a process uses on all addresses, and excludes only its addresses otherwise", () => {
  const programs = new Map<string, readonly string[] | "all">([
    ["tcp_22", "all"],
    ["tcp_53", ["127.0.0.53"]],
  ]);
  assert.deepEqual(withoutPortConflicts([port(22), port(53), port(80)], programs), [
    { ...port(53), kept: ["127.0.0.53"] },
    port(80),
  ]);
});

test("tells users what remote clients cannot reach", () => {
  assert.deepEqual(
    [undefined, [], ["127.0.0.53", "::1"], ["127.0.0.53", "10.0.0.1"], "all" as const].map(blocksRemoteClients),
    [...[false, false, false], ...[true, true]],
  );
});
