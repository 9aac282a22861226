// Tests warnings about ports in use on nodes, which must never make the command fail.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Context } from "../../../../../deploy/cli/context.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { ListNodesResponse } from "../../../../../proto/gen/control.ts";
import { portConflictWarnings } from "../../../../../deploy/client/operations/service/port-conflicts.ts";

/** Returns the warnings for service s1, given this node list. */
async function said(answer: () => Promise<ListNodesResponse>): Promise<string> {
  const listNodes = async function* (): AsyncGenerator<ListNodesResponse> {
    yield await answer();
  };
  const context = {
    control: () => Promise.resolve({ listNodes }),
    signal: new AbortController().signal,
  };
  return (await portConflictWarnings(context as unknown as Context, new Set(["s1"]))).join("\n");
}

test("reports ports that a host process uses, for the requested services", async () => {
  const port = { serviceName: "web", port: "22/tcp", nodes: ["w1"] };
  const programPorts = [
    { ...port, serviceId: "s1" },
    { ...port, serviceId: "s2", serviceName: "other" },
  ];
  const text = await said(() => Promise.resolve({ ...ListNodesResponse.create(), programPorts }));
  assert.match(text, /^WARNING: port 22\/tcp is already in use on w1, so service web is not published there$/);
});

test("a running service is not a failure if the leader is lost before its ports are checked", async () => {
  assert.equal(await said(() => Promise.reject(new SwarmError("Unavailable", "the cluster has no leader"))), "");
});
