// Tests --on-volume-unavailable through the CLI, stack files and Docker's API, and the effective policy in `inspect`.

import assert from "node:assert/strict";
import { test } from "node:test";
import { createSpec } from "../../../../../deploy/cli/service/create.ts";
import { prettyService } from "../../../../../deploy/client/describe/service/pretty.ts";
import { Fields } from "../../../../../deploy/docker/json/fields.ts";
import { effectiveSettingsJson } from "../../../../../deploy/docker/json/objects.ts";
import { apiSpecJson } from "../../../../../deploy/docker/json/swarm/api-spec.ts";
import { readClusterSpec } from "../../../../../deploy/docker/json/swarm/read-cluster.ts";
import { readServiceSpec } from "../../../../../deploy/docker/json/swarm/read-service.ts";
import { changedSpec } from "../../../../../deploy/daemon/http/swarm/changed-spec.ts";
import { Service } from "../../../../../proto/gen/objects.ts";
import { ClusterSpec, VolumePolicy } from "../../../../../proto/gen/specs.ts";
import {
  type NormalizedServiceSpec,
  normalizeService,
  normalizeServiceSpec,
} from "../../../../../proto/model/objects.ts";
import { specDifferences } from "../../../../../proto/model/service/spec-diff.ts";
import { LOCAL, refusal, set } from "../../../../support/clusters/network-control.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";
import { printedWeb, shop, web } from "../../docker/compose/support/project.ts";

const { DEFAULT, EMPTY, WAIT } = VolumePolicy;
const DATA = { mount: ["src=data,dst=/data"] };
const WAITING_FILE = web("x-tsswarm: {on_volume_unavailable: wait}");

function spec(given: Record<string, unknown>): NormalizedServiceSpec {
  return normalizeServiceSpec(createSpec({ image: "db:1", args: [], given: { name: "db", ...given }, shell: {} }));
}

test("an update keeps a service's policy unless it names one, and default is stored as absent", async () => {
  const { control } = await set();
  await control.createService({ spec: spec({ onVolumeUnavailable: "empty" }) }, LOCAL);
  const update = async (given: Record<string, unknown>): Promise<VolumePolicy | undefined> => {
    const { id, meta } = await control.getService({ ref: "db" }, LOCAL);
    const { service } = await control.updateService({ id, version: meta?.version ?? 0, spec: spec(given) }, LOCAL);
    return service?.spec?.onVolumeUnavailable;
  };
  assert.equal(await update({ replicas: "0" }), EMPTY);
  assert.equal(await update({ onVolumeUnavailable: "WAIT" }), WAIT);
  const { differences } = await control.planService({ id: "db", spec: spec({}) }, LOCAL);
  assert.deepEqual(differences, []);
  assert.equal(await update({ onVolumeUnavailable: "default" }), undefined);
  const { service } = await control.createService({ spec: spec({ name: "b", onVolumeUnavailable: "default" }) }, LOCAL);
  assert.equal(service?.spec?.onVolumeUnavailable, undefined);
  await assert.rejects(
    control.createService({ spec: { ...spec({ name: "c" }), onVolumeUnavailable: 7 as VolumePolicy } }, LOCAL),
    refusal("InvalidArgument", /on_volume_unavailable.*default, wait, empty/),
  );
  assert.throws(
    () => spec({ onVolumeUnavailable: "move" }),
    /"move" for --on-volume-unavailable: it must be one of wait, empty, default/,
  );
});

test("an update keeps the cluster's policy unless it names one", async () => {
  const { control } = await set();
  const update = async (onVolumeUnavailable: VolumePolicy | undefined): Promise<VolumePolicy | undefined> => {
    const { meta, spec: before = ClusterSpec.create() } = await control.getCluster({}, LOCAL);
    const kept = { version: meta?.version ?? 0, rotateWorkerToken: false, rotateManagerToken: false };
    const after = await control.updateCluster({ ...kept, spec: { ...before, onVolumeUnavailable } }, LOCAL);
    return after.spec?.onVolumeUnavailable;
  };
  assert.equal(await update(WAIT), WAIT);
  assert.equal(await update(undefined), WAIT);
  assert.equal(await update(EMPTY), EMPTY);
  await assert.rejects(update(DEFAULT), refusal("InvalidArgument", /on_volume_unavailable.*wait, empty/));
});

test("updates through Docker's API keep both policies", () => {
  const stored = spec({ onVolumeUnavailable: "empty" });
  assert.match(JSON.stringify(apiSpecJson(stored)), /"OnVolumeUnavailable":"empty"/);
  const asked = readServiceSpec(Fields.of(apiSpecJson(spec({ replicas: "0" }))));
  assert.equal(changedSpec({ stored, requested: asked }).onVolumeUnavailable, EMPTY);
  assert.equal(
    readClusterSpec(Fields.of({}), ClusterSpec.create({ onVolumeUnavailable: WAIT })).onVolumeUnavailable,
    WAIT,
  );
});

test("a stack file sets the policy, returns to the cluster's without the key, and an older command keeps it", async () => {
  const cluster = new StackCluster();
  const stored = (): VolumePolicy | undefined => cluster.service("shop_web").spec.onVolumeUnavailable;
  await cluster.deploy(shop(WAITING_FILE).spec);
  assert.equal(stored(), WAIT);
  const plain = shop(web()).spec;
  const services = plain.services.map((each) => ({
    ...each,
    spec: each.spec && { ...each.spec, onVolumeUnavailable: undefined },
  }));
  await cluster.deploy({ ...plain, services });
  assert.equal(stored(), WAIT);
  const { steps } = await cluster.send(plain, { dryRun: true });
  assert.deepEqual(
    steps.flatMap(({ differences }) => differences),
    ["- on_volume_unavailable: wait"],
  );
  await cluster.deploy(plain);
  assert.equal(stored(), undefined);
});

test("x-tsswarm is printed, and a mistake in it is an error", () => {
  assert.deepEqual(printedWeb(WAITING_FILE), { "x-tsswarm": { on_volume_unavailable: "wait" } });
  assert.throws(
    () => shop(web("x-tsswarm: {on_volume_unavailable: move}")),
    /"move" for on_volume_unavailable: it must be one of wait, empty, default/,
  );
  assert.throws(() => shop(web("x-tsswarm: {on-volume: wait}")), /Additional property on-volume is not allowed/);
  assert.throws(() => shop(web("deploy: {x-tsswarm: {on_volume_unavailable: wait}}")), /must be a key of the service/);
});

test("inspect shows the effective policy and orders", () => {
  const cluster = ClusterSpec.create({ onVolumeUnavailable: WAIT });
  const service = (given: Record<string, unknown>): ReturnType<typeof normalizeService> =>
    normalizeService(Service.create({ spec: spec(given) }));
  const json = (given: Record<string, unknown>): string =>
    Object.values((effectiveSettingsJson(service(given), cluster) as { InForce: Record<string, string> }).InForce).join(
      " ",
    );
  assert.equal(json({}), "stop-first stop-first start-first wait");
  assert.equal(json(DATA), "stop-first stop-first stop-first wait");
  assert.equal(json({ ...DATA, replicas: "2" }), "stop-first stop-first start-first wait");
  assert.equal(
    json({ ...DATA, updateOrder: "start-first", onVolumeUnavailable: "empty" }),
    "stop-first stop-first stop-first empty",
  );
  assert.equal(
    json({ updateOrder: "start-first", network: ["name=lan,ip=10.0.0.5"] }),
    "stop-first stop-first stop-first wait",
  );
  assert.equal(json({ mode: "global" }), "stop-first stop-first wait");
  const text = prettyService(service(DATA), 0, cluster);
  assert.match(text, /^On volume unavailable: wait \(cluster default\)\nDrain order: +stop-first$/m);
  assert.match(prettyService(service({ onVolumeUnavailable: "empty" }), 0, cluster), /^On volume unavailable: empty$/m);
  assert.deepEqual(specDifferences(spec({ onVolumeUnavailable: "wait" }), spec({ onVolumeUnavailable: "empty" })), [
    "~ on_volume_unavailable: wait -> empty",
  ]);
});
