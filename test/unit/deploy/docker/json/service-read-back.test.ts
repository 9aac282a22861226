// Tests how services and tasks read back through Docker's API. test/docker/services-read-back.test.ts compares the
// same with dockerd.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Fields } from "../../../../../deploy/docker/json/fields.ts";
import { serviceSpecJson } from "../../../../../deploy/docker/json/spec.ts";
import { apiTaskJson } from "../../../../../deploy/docker/json/swarm/api-json.ts";
import { apiSpecJson, withDockerForm, withInsertedDefaults } from "../../../../../deploy/docker/json/swarm/api-spec.ts";
import { decodeForm } from "../../../../../deploy/docker/json/swarm/docker-form.ts";
import { mergeJson, valueAt } from "../../../../../deploy/docker/json/swarm/json-paths.ts";
import { readServiceSpec } from "../../../../../deploy/docker/json/swarm/read-service.ts";
import type { Json } from "../../../../../deploy/docker/json/value.ts";
import { CONTAINER } from "../../../../../proto/fields/container.ts";
import { PLACEMENT } from "../../../../../proto/fields/placement.ts";
import { Network, Task } from "../../../../../proto/gen/objects.ts";
import { Placement_Strategy } from "../../../../../proto/gen/specs.ts";
import { withPinnedImage } from "../../../../../proto/model/image/service-image.ts";
import { type NormalizedServiceSpec, normalizeNetwork, normalizeTask } from "../../../../../proto/model/objects.ts";

const BARE = { Name: "web", TaskTemplate: { ContainerSpec: { Image: "web" } } };
const AMD64 = { architecture: "amd64", os: "linux" };

/** `change` stands for what the daemon decides beyond the request. */
function stored(more: Json, change = (spec: NormalizedServiceSpec) => spec): NormalizedServiceSpec {
  const body = Fields.of(mergeJson(BARE, more));
  return withDockerForm(change(readServiceSpec(body)), body);
}

const shown = (spec: NormalizedServiceSpec, path: string): unknown => valueAt(apiSpecJson(spec), path.split("."));

test("a service has only what was sent, and what dockerd always adds", () => {
  assert.deepEqual(apiSpecJson(stored({})), {
    Name: "web",
    Labels: {},
    TaskTemplate: { ContainerSpec: { Image: "web", Isolation: "default" }, ForceUpdate: 0, Runtime: "container" },
    Mode: { Replicated: { Replicas: 1 } },
  });
});

test("inserted defaults fill only what is unset", () => {
  const spec = stored({ UpdateConfig: {}, TaskTemplate: { ContainerSpec: { StopGracePeriod: 0 } } });
  const config = { FailureAction: "pause", Monitor: 5e9, MaxFailureRatio: 0, Order: "stop-first" };
  assert.partialDeepStrictEqual(withInsertedDefaults(apiSpecJson(spec)), {
    TaskTemplate: { ContainerSpec: { StopGracePeriod: 0 }, RestartPolicy: { Condition: "any", Delay: 5e9 } },
    UpdateConfig: { ...config, Parallelism: 0 },
    RollbackConfig: { ...config, Parallelism: 1 },
  });
});

test("zeros, explicit defaults and settings without effect read back, but are no part of the task", () => {
  const TaskTemplate = {
    ContainerSpec: { Init: false, StopGracePeriod: 1e10, Privileges: { SELinuxContext: { Disable: true } } },
    RestartPolicy: { Delay: 5e9, Window: 0 },
  };
  assert.partialDeepStrictEqual(apiSpecJson(stored({ TaskTemplate })), { TaskTemplate });
  assert.deepEqual(stored({ TaskTemplate }).task, stored({}).task);
  assert.deepEqual(serviceSpecJson(stored({ TaskTemplate })), serviceSpecJson(stored({})));
});

test("a process limit of -1 reads back, and is part of the task", () => {
  const TaskTemplate = { Resources: { Limits: { Pids: -1 } } };
  assert.partialDeepStrictEqual(apiSpecJson(stored({ TaskTemplate })), { TaskTemplate });
  assert.equal(stored({ TaskTemplate }).task.limits.pids, -1);
});

test("a later change through another front end shows, and the rest stays as sent", () => {
  const sent = stored({ TaskTemplate: { ContainerSpec: { Init: false, StopGracePeriod: 7 } } });
  const changed = CONTAINER.set(sent, { image: "cache", stopGraceMs: 2 });
  const expected = { Image: "cache:latest", Init: false, StopGracePeriod: 2e6, Isolation: "default" };
  assert.deepEqual(shown(changed, "TaskTemplate.ContainerSpec"), expected);
});

test("a pinned image shows its digest, and no platforms that were not sent", () => {
  const digest = `sha256:${"a".repeat(64)}`;
  const spec = stored({}, (bare) => withPinnedImage(bare, { digest, platforms: [AMD64], local: undefined }));
  assert.equal(shown(spec, "TaskTemplate.ContainerSpec.Image"), `web:latest@${digest}`);
  assert.equal(shown(spec, "TaskTemplate.Placement"), undefined);
});

test("settings that an update keeps without being sent stay visible", () => {
  const placement = (change: Parameters<typeof PLACEMENT.set>[1]): unknown =>
    shown(
      stored({}, (spec) => PLACEMENT.set(spec, change)),
      "TaskTemplate.Placement",
    );
  assert.deepEqual(placement({ strategy: Placement_Strategy.BINPACK }), { Strategy: "binpack" });
  assert.deepEqual(placement({ platforms: [AMD64] }), { Platforms: [{ Architecture: "amd64", OS: "linux" }] });
});

test("networks that were sent next to the task template read back there", () => {
  const spec = stored({ Networks: [{ Target: "n1" }] });
  assert.deepEqual([shown(spec, "Networks"), shown(spec, "TaskTemplate.Networks")], [[{ Target: "n1" }], undefined]);
});

test("a ForceUpdate beyond the exact integers reads back as one that a client can increment", () => {
  assert.ok(
    Number.isSafeInteger(shown(stored({ TaskTemplate: { ForceUpdate: 2 ** 64 } }), "TaskTemplate.ForceUpdate")),
  );
});

test("a form does not add to a spec that is near the size limit", () => {
  assert.equal(stored({ Labels: { a: "x".repeat(120_000) } }).dockerForm, undefined);
});

test("a service without a usable form reads back as if the Docker CLI had created it", () => {
  for (const dockerForm of [undefined, "{", "null", '{"edits":[1,[2],[[3]]]}'])
    assert.deepEqual(apiSpecJson({ ...stored({}), dockerForm }), {
      Name: "web",
      Labels: {},
      TaskTemplate: {
        ContainerSpec: { Image: "web:latest", Init: false, DNSConfig: {}, Isolation: "default" },
        Resources: { Limits: {}, Reservations: {} },
        Placement: {},
        ForceUpdate: 0,
        Runtime: "container",
      },
      Mode: { Replicated: { Replicas: 1 } },
      EndpointSpec: { Mode: "vip" },
    });
});

test("a task has its service's form, and one address on the ingress network", () => {
  const { dockerForm, task: spec } = stored({});
  const addresses = ["10.0.0.2/24", "fd00::2/64"];
  const networks = new Map(
    ["ingress", "dual"].map((id) => [
      id,
      normalizeNetwork(Network.create({ id, spec: { ingress: id === "ingress" } })),
    ]),
  );
  const attachments = [...networks.keys()].map((networkId) => ({ networkId, addresses }));
  const task = normalizeTask({ ...Task.create({ serviceId: "s1" }), spec, networks: attachments });
  const json = apiTaskJson(task, { networks, forms: new Map([["s1", decodeForm(dockerForm)]]) });
  assert.deepEqual(valueAt(json, ["Spec"]), { ContainerSpec: { Image: "web", Isolation: "default" }, ForceUpdate: 0 });
  const listed = valueAt(json, ["NetworksAttachments"]) as readonly Json[];
  assert.deepEqual(
    listed.map((each) => valueAt(each, ["Addresses"])),
    [["10.0.0.2/24"], addresses],
  );
});
