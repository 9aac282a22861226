// Which nodes are blamed for lost probes, given the peers that each node checks.

import assert from "node:assert/strict";
import { test } from "node:test";
import { checkedPeers } from "../../../../agent/network/path/tunnel-watch.ts";
import { pathHealth } from "../../../../manager/lifecycle/nodes/path-health.ts";
import { PathReports } from "../../../../manager/mechanisms/dispatcher/network/path-reports.ts";
import { Session } from "../../../../manager/mechanisms/dispatcher/session.ts";
import { NodeEntry } from "../../../../proto/gen/networks.ts";
import { Node, NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { normalizeNode } from "../../../../proto/model/objects.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

type Passes = (from: string, to: string) => boolean;

/** Judges the nodes n0, n1 and so on, with n0 as the leader. */
function judge(count: number, passes: Passes, { silent = "", down = "" } = {}) {
  const ids = Array.from({ length: count }, (_, at) => `n${at}`);
  const table = new Map(ids.map((id) => [id, NodeEntry.create({ id, ingressAddresses: ["10.0.0.2/16"] })]));
  const nodeOf = (id: string) => {
    const status = { state: id === down ? NodeStatus_State.DOWN : NodeStatus_State.READY };
    return normalizeNode(Node.create({ id, meta: {}, spec: {}, description: { hostname: id }, status }));
  };
  const reports = new Map(
    ids
      .filter((id) => id !== silent)
      .map((id) => {
        const peers = checkedPeers(table, id).map((peer) => peer.id);
        assert.equal(peers.length, Math.min(5, count - 1));
        const reachedNodeIds = peers.filter((peer) => passes(id, peer));
        return [id, { reachedNodeIds, missedNodeIds: peers.filter((peer) => !passes(id, peer)) }];
      }),
  );
  const { cutOff, warnings } = pathHealth(new Map(ids.map((id) => [id, nodeOf(id)])), { reports, leaderId: "n0" });
  return { cutOff: [...cutOff.keys()].sort(), warnings: warnings.map((text) => text.split(":")[0]) };
}

function without(...broken: readonly string[]): Passes {
  return (from, to) => !broken.includes(from) && !broken.includes(to);
}

test("only the broken nodes are blamed, whatever the size of the cluster", () => {
  for (const count of [2, 3, 7, 1_000])
    assert.deepEqual(judge(count, without("n1")), {
      cutOff: ["n1"],
      warnings: ["no overlay traffic gets through to or from n1"],
    });
  assert.deepEqual(judge(3, without("n0")).cutOff, ["n0"]);
  assert.deepEqual(judge(3, without("n1", "n2")).cutOff, ["n1", "n2"]);
  assert.deepEqual(judge(9, without("n2", "n3", "n4", "n5", "n6")).cutOff, ["n2", "n3", "n4", "n5", "n6"]);
});

test("a broken path between two connected nodes is only a warning", () => {
  assert.deepEqual(
    judge(3, (from, to) => from === "n0" || to === "n0"),
    { cutOff: [], warnings: ["no overlay traffic gets through between n1 and n2"] },
  );
});

test("probes to a node that is down or does not report prove nothing", () => {
  for (const absent of [{ silent: "n1" }, { down: "n1" }, { silent: "n0" }])
    assert.deepEqual(judge(2, without("n1"), absent), { cutOff: [], warnings: [] });
});

test("a path works if either end says so", () => {
  assert.deepEqual(
    judge(2, (from) => from === "n0"),
    { cutOff: [], warnings: [] },
  );
});

test("a session's reports count once they have settled, and are limited", async () => {
  const clock = new ManualClock();
  const reports = new PathReports(clock);
  const session = new Session({ id: "s1", nodeId: "n1" });
  reports.take(session, { reachedNodeIds: [], missedNodeIds: ["n2"] });
  assert.deepEqual([reports.isIsolated(session), reports.isIsolated(undefined)], [true, false]);
  await clock.advance(9_000);
  assert.equal(reports.of([session]).size, 0);
  await clock.advance(1_000);
  reports.take(session, { reachedNodeIds: "abcdefg".split(""), missedNodeIds: ["x".repeat(65)] });
  assert.deepEqual(reports.of([session]).get("n1"), { reachedNodeIds: "abcde".split(""), missedNodeIds: [] });
  reports.take(session, undefined);
  assert.equal(reports.of([session]).size, 0);
});
