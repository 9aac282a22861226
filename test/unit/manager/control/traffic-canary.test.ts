// Tests which updates may have a traffic canary, and what a plan shows.

import assert from "node:assert/strict";
import { test } from "node:test";
import { planService } from "../../../../manager/features/simulation/plan.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { PlannedTask_Action } from "../../../../proto/gen/control.ts";
import { Mount_Type } from "../../../../proto/gen/specs.ts";
import { CanaryCluster, mounting, routed } from "../../../support/clusters/canary-cluster.ts";
import { LOCAL } from "../../../support/clusters/network-control.ts";
import { type Change, globally, image, replicas } from "../../../support/clusters/update-cluster.ts";
import { leaderDefaults } from "../../../support/clusters/leader-defaults.ts";

const trafficCanary = { share: 0.05 };
const next = image("good:2");

interface Rejection {
  readonly created: readonly Change[];
  readonly changes?: readonly Change[];
  readonly request?: Parameters<CanaryCluster["update"]>[1];
  readonly message: RegExp;
}

const REJECTIONS: Readonly<Record<string, Rejection>> = {
  "no route": { created: [], message: /both versions need one: first add it with --route-add/ },
  "a route that only the new version has": { created: [], changes: [next, routed], message: /both versions need one/ },
  "no change": { created: [routed], changes: [], message: /nothing to compare: omit --canary-traffic, or add --force/ },
  "only scaling": { created: [routed], changes: [replicas(5)], message: /nothing to compare/ },
  "global mode": { created: [routed, globally], message: /its mode is global.*use --canary N/ },
  "no replicas": { created: [routed, replicas(0)], message: /no task of the old version would be running/ },
  "no running task": { created: [routed, image("stuck:1")], message: /no task of the old version/ },
  "a named volume": { created: [routed, mounting({ source: "data" })], message: /volume data: .*multi-writer/ },
  "a volume that only the new version shares": {
    created: [routed, mounting({ source: "data" })],
    changes: [next, mounting({ source: "data", volumeShared: true })],
    message: /make that change first, without a canary$/,
  },
  "one replica with a per-slot volume": {
    created: [routed, replicas(1), mounting({ source: "data-{{.Task.Slot}}" })],
    message: /the canary takes over a replica, and there is only one: scale to 2/,
  },
  "one replica with a writable bind mount": {
    created: [routed, replicas(1), mounting({ source: "/srv/data", type: Mount_Type.BIND })],
    message: /must be the only writer of \/srv\/data: .*multi-writer.*single-copy/,
  },
  "more tasks than replicas": { created: [routed], request: { canary: 4 }, message: /--canary 4: use at most 3/ },
  "all requests": { created: [routed], request: { trafficCanary: { share: 1 } }, message: /between 1% and 99%/ },
  "no number": { created: [routed], request: { trafficCanary: { share: NaN } }, message: /between 1% and 99%/ },
  "no duration": {
    created: [routed],
    request: { trafficCanary: { ...trafficCanary, durationMs: 0 } },
    message: /between 1s and 24h/,
  },
};

for (const [name, { changes = [next], created, message, request }] of Object.entries(REJECTIONS))
  test(`a traffic canary is rejected with ${name}`, async () => {
    const cluster = new CanaryCluster();
    await cluster.create(...created);
    const before = cluster.web;
    await assert.rejects(cluster.update(changes, { trafficCanary, ...request }), { message });
    assert.equal(cluster.web, before);
  });

test("a traffic canary is rejected while the tasks have two versions for another reason", async () => {
  const cluster = new CanaryCluster();
  await cluster.create(routed);
  await cluster.update([next], { canary: 1 });
  cluster.serve(10);
  await assert.rejects(cluster.canary("good:3"), { message: /its last update has not finished/ });
});

test("a plan shows the tasks during the canary", async () => {
  const cluster = new CanaryCluster();
  await cluster.create(routed, replicas(2));
  const { fake, web } = cluster;
  const random = seededRandom(2);
  const options = { view: fake.view, clock: systemClock, random, logger: silentLogger };
  const { tasks } = await planService(
    { ...leaderDefaults(), ...options, store: fake.store, random },
    { id: web.id, spec: next(web.spec), trafficCanary },
    LOCAL,
  );
  const { CREATE, KEEP } = PlannedTask_Action;
  assert.deepEqual(
    tasks.map(({ action }) => action),
    [KEEP, KEEP, CREATE],
  );
});
