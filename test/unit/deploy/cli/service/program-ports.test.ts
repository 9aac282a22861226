// Tests ports that are in use on nodes, which fail a command only if no node publishes them.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Context } from "../../../../../deploy/cli/context.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { ListNodesResponse } from "../../../../../proto/gen/control.ts";
import { NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import {
  portConflictWarnings,
  untilPublished,
} from "../../../../../deploy/client/operations/service/port-conflicts.ts";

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

test("a port that stays in use on every node is a failure", async () => {
  const published = (
    nodesAt: (nowMs: number) => readonly string[],
    unlistedNodes?: number,
  ): ReturnType<typeof untilPublished> => {
    let nowMs = 0;
    const clock = { monotonicMs: () => nowMs, sleep: (ms: number) => Promise.resolve(void (nowMs += ms)) };
    const nodes = [NodeStatus_State.READY, NodeStatus_State.READY, NodeStatus_State.DOWN].map((state) => ({
      status: { state },
    }));
    const listNodes = async function* (): AsyncGenerator<ListNodesResponse> {
      const programPorts = [
        { serviceId: "s1", serviceName: "web", port: "80/tcp", nodes: nodesAt(nowMs), unlistedNodes },
      ];
      yield await Promise.resolve(ListNodesResponse.create({ nodes, programPorts }));
    };
    const context = { clock, control: () => Promise.resolve({ listNodes }), signal: new AbortController().signal };
    return untilPublished(context as unknown as Context, new Set(["s1"]));
  };
  const { failure = "" } = await published(() => ["m1", "w1"]);
  assert.match(failure, /port 80\/tcp is already in use on m1, w1.*stop the program/);
  assert.match((await published(() => ["m1"], 1)).failure ?? "", /in use on m1 and 1 more,/);
  const [warning] = (await published((nowMs) => (nowMs < 5_000 ? ["m1", "w1"] : ["w1"]))).warnings;
  assert.match(warning ?? "", /already in use on w1,/);
});
