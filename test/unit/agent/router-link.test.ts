// Tests what the agent passes between the leader and its router, and how a routed task's withdrawal finds a leader.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Withdrawals } from "../../../agent/network/withdrawals.ts";
import { RouterLink } from "../../../agent/router-link.ts";
import type { PortsListener, RoutingTable, SendReport } from "../../../agent/router/types.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import { RouterReport } from "../../../proto/gen/routes.ts";
import { ManualClock, settled } from "../../support/time/manual-clock.ts";
import { RoutingCluster } from "../../support/clusters/routing-cluster.ts";

const done = (): Promise<void> => Promise.resolve();

test("a table of an earlier stream is never reported as served, and later messages do not change it", async () => {
  const cluster = await RoutingCluster.open();
  const tables: RoutingTable[] = [];
  const sent: number[] = [];
  let send: SendReport = () => assert.fail("the router is not open");
  const link = new RouterLink((given) => {
    send = given;
    return { update: (table) => tables.push(table), checkHealth: done, drain: done, stop: done };
  });
  const leader: SendReport = (report) => Promise.resolve(void sent.push(report.appliedSequence));
  const report = (): Promise<void> =>
    send(RouterReport.create({ appliedSequence: tables.at(-1)?.sequence ?? 0 }), cluster.signal);

  link.connect(leader);
  link.take((await cluster.follow("n1")).table);
  await report();
  link.connect(undefined);
  await assert.rejects(report, /no manager is connected/);
  link.connect(leader);
  await report();
  const { table } = await cluster.follow("n1");
  link.take(table);
  await report();
  assert.deepEqual(sent, [1, 0, 1]);

  await cluster.setRoutes([]);
  assert.equal(tables.at(-1)?.routes.size, 1);
  link.take(table);
  link.take(table);
  assert.deepEqual(
    tables.map(({ router }) => router !== undefined),
    [true, true, false],
  );
});

test("the firewall opens only the ports that the router could take, and only while the leader says so", async () => {
  const cluster = await RoutingCluster.open();
  const opened: string[] = [];
  let onPorts: PortsListener = () => assert.fail("the router is not open");
  const link = new RouterLink(
    (_send, given) => {
      onPorts = given;
      return { update: () => undefined, checkHealth: done, drain: done, stop: done };
    },
    (ports) => opened.push(ports.join()),
  );
  const { table } = await cluster.follow("n1");
  const take = (opensFirewall: boolean): void => {
    const router = new Map(table.routing.router.entries().map(([id, entry]) => [id, { ...entry, opensFirewall }]));
    const { endpoints, networks, routing, sequence } = table;
    link.take({ endpoints, networks, sequence, routing: { ...routing, router } });
  };
  take(true);
  assert.deepEqual(opened, [], "a previous daemon's rules stay");
  onPorts([]);
  onPorts([80, 443]);
  take(false);
  onPorts([80, 443]);
  take(true);
  await link.stop({ remove: true }, cluster.signal);
  assert.deepEqual(opened, ["", "80,443", "", "", "80,443", ""]);
});

test("a drain continues with the next leader, and happens once", async () => {
  const clock = new ManualClock();
  const { signal } = new AbortController();
  const withdrawals = new Withdrawals(clock);
  const calls: (number | undefined)[] = [];
  withdrawals.connect(async (_taskId, until, routed) => {
    calls.push(routed?.waitedMs);
    await clock.sleep(20_000, until);
    throw new SwarmError("Unavailable", "the manager is stopping");
  });
  const draining = withdrawals.drain("t1", signal);
  await clock.advance(20_000);
  withdrawals.connect(undefined);
  await clock.advance(5_000);
  withdrawals.connect((_taskId, _until, routed) => Promise.resolve(void calls.push(routed?.waitedMs)));
  await draining;
  await withdrawals.drain("t1", signal);
  assert.deepEqual(calls, [0, 25_000]);
});

test("a node that has had no leader for a while does not delay its stops", async () => {
  const clock = new ManualClock();
  const { signal } = new AbortController();
  const withdrawals = new Withdrawals(clock);
  let hasFailed = false;
  void withdrawals.drain("t1", signal).catch(() => (hasFailed = true));
  await clock.advance(14_000);
  assert.equal(hasFailed, false);
  await clock.advance(1_000);
  await settled();
  assert.equal(hasFailed, true);
  await assert.rejects(withdrawals.drain("t2", signal), /no leader confirmed the withdrawal/);
});
