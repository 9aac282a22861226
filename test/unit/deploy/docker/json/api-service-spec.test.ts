// Tests the round trip of a service spec through Docker's API format.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Fields } from "../../../../../deploy/docker/json/fields.ts";
import type { Json } from "../../../../../deploy/docker/json/value.ts";
import { apiSpecJson } from "../../../../../deploy/docker/json/swarm/api-spec.ts";
import { mergeJson } from "../../../../../deploy/docker/json/swarm/json-paths.ts";
import { readServiceSpec } from "../../../../../deploy/docker/json/swarm/read-service.ts";
import { changedSpec } from "../../../../../deploy/daemon/http/swarm/changed-spec.ts";
import { isSwarmError } from "../../../../../proto/base/errors.ts";
import {
  DisconnectPolicy_Action,
  Placement_Strategy,
  ServiceSpec,
  UpdateConfig_Order,
} from "../../../../../proto/gen/specs.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../../../proto/model/objects.ts";

const [DIGEST, NEWER] = [`sha256:${"a".repeat(64)}`, `sha256:${"b".repeat(64)}`];
const AMD64 = { architecture: "amd64", os: "linux" };
const UPDATE = {
  Parallelism: 0,
  Delay: 1e9,
  FailureAction: "continue",
  Monitor: 2e9,
  MaxFailureRatio: 0.25,
  Order: "start-first",
};

/** Sets every Docker field that is stored. */
const FULL = {
  Name: "web",
  Labels: { constructor: "a" },
  TaskTemplate: {
    ContainerSpec: {
      Image: `web:1@${DIGEST}`,
      Labels: { b: "" },
      Command: ["sh"],
      Args: ["-c", "x"],
      Hostname: "h",
      Env: ["B=1", "A=2"],
      Dir: "/d",
      User: "1:2",
      Groups: ["3"],
      TTY: true,
      Init: true,
      OomScoreAdj: -5,
      ReadOnly: true,
      StopSignal: "SIGINT",
      StopGracePeriod: 0,
      Hosts: ["10.0.0.1 db"],
      Mounts: [{ Type: "volume", Source: "data", Target: "/data", VolumeOptions: { NoCopy: true } }],
      Healthcheck: { Test: ["CMD", "true"], Interval: 1e9, Retries: 2 },
      DNSConfig: { Nameservers: ["10.0.0.2"], Search: ["a.example"], Options: ["ndots:2"] },
      CapabilityAdd: ["CAP_NET_ADMIN"],
      CapabilityDrop: ["CAP_CHOWN"],
      Ulimits: [{ Name: "nofile", Soft: 1, Hard: -1 }],
      Sysctls: { "net.core.somaxconn": "9" },
      Privileges: { NoNewPrivileges: true },
    },
    Resources: {
      Limits: { NanoCPUs: 5e8, MemoryBytes: 1e8, Pids: 9 },
      Reservations: { GenericResources: [{ DiscreteResourceSpec: { Kind: "gpu", Value: 1 } }] },
    },
    RestartPolicy: { Condition: "on-failure", Delay: 0, MaxAttempts: 3, Window: 6e10 },
    Placement: {
      Constraints: ["node.role==worker"],
      Preferences: [{ Spread: { SpreadDescriptor: "node.labels.zone" } }],
      MaxReplicas: 2,
      Platforms: [{ Architecture: "amd64", OS: "linux" }],
    },
    Networks: [{ Target: "n1", Aliases: ["w"] }],
    LogDriver: { Name: "local", Options: { "max-file": "2" } },
    ForceUpdate: 4,
  },
  Mode: { Replicated: { Replicas: 0 } },
  UpdateConfig: UPDATE,
  RollbackConfig: UPDATE,
  EndpointSpec: {
    Mode: "dnsrr",
    Ports: [{ Name: "p", Protocol: "udp", TargetPort: 53, PublishedPort: 54, PublishMode: "host" }],
  },
};

const list = <T>(...items: T[]): readonly T[] => items;

/** A spec as the CLI creates it, with settings that Docker lacks and with both explicit and implicit defaults. */
const OWN = normalizeServiceSpec(
  ServiceSpec.create({
    name: "web",
    labels: { a: "1", b: "2" },
    task: {
      container: {
        image: "docker.io/library/web",
        imageDigest: DIGEST,
        env: list("B=1", "A=2"),
        stopGraceMs: 10_000,
        mounts: list({ source: "/z", target: "/z" }, { source: "/a", target: "/a" }),
        logOptions: { "max-file": "2" },
      },
      limits: { memoryBytes: 100, memorySwapBytes: 150, memorySwappiness: 7 },
      restart: { maxDelayMs: 9_000 },
      placement: { strategy: Placement_Strategy.BINPACK, affinities: list("service==db"), imagePlatforms: list(AMD64) },
      networks: list({ target: "n2", addresses: list("10.0.0.9") }, { target: "n1", addresses: list<string>() }),
    },
    update: { progressDeadlineMs: 0 },
    onDisconnect: { action: DisconnectPolicy_Action.KEEP },
    rebalance: { automatic: true },
    minAvailable: 1,
  }),
);

const read = (json: unknown): NormalizedServiceSpec => readServiceSpec(Fields.of(json));

function changed(change: Json, stored = OWN): NormalizedServiceSpec {
  return changedSpec({ stored, requested: read(mergeJson(apiSpecJson(stored), change)) });
}

test("every field that a client sends comes back as it was sent", () => {
  assert.partialDeepStrictEqual(apiSpecJson(read(FULL)), FULL);
});

test("a spec that comes back unchanged, or only sorted and respelled, equals the stored one", () => {
  assert.deepEqual(changed({}), OWN);
  const Mounts = ["/a", "/z"].map((path) => ({ Type: "bind", Source: path, Target: path }));
  const ContainerSpec = { Image: `web:latest@${DIGEST}`, Env: ["A=2", "B=1"], Mounts, StopGracePeriod: null };
  const TaskTemplate = {
    ContainerSpec,
    Networks: [{ Target: "n1" }, { Target: "n2" }],
    RestartPolicy: null,
    Placement: null,
  };
  assert.deepEqual(changed({ TaskTemplate, UpdateConfig: null }), OWN);
});

test("an update changes the specified fields, and keeps tsswarm-only settings", () => {
  assert.deepEqual(changed({ Mode: { Replicated: { Replicas: 5 } } }), {
    ...OWN,
    mode: { $case: "replicated", value: { replicas: 5 } },
  });
  const { labels, rollback, task, update } = changed({
    Labels: null,
    TaskTemplate: {
      Resources: { Limits: { MemoryBytes: 200 } },
      RestartPolicy: { MaxAttempts: 2 },
      Placement: { Constraints: ["a==b"] },
      Networks: [{ Target: "n3" }, { Target: "n2", Aliases: ["x"] }],
    },
    UpdateConfig: { Order: "start-first" },
    RollbackConfig: { Parallelism: 1, Order: "stop-first" },
  });
  assert.deepEqual(labels, {});
  assert.deepEqual(task.limits, { ...OWN.task.limits, memoryBytes: 200, memorySwapBytes: 250 });
  assert.deepEqual(task.restart, { ...OWN.task.restart, maxAttempts: 2 });
  assert.deepEqual(task.placement, { ...OWN.task.placement, constraints: ["a==b"] });
  assert.deepEqual(
    task.networks.map(({ addresses, aliases, target }) => [target, ...aliases, ...addresses]),
    [["n2", "x", "10.0.0.9"], ["n3"]],
  );
  assert.deepEqual(update, { ...OWN.update, order: UpdateConfig_Order.START_FIRST });
  assert.deepEqual(rollback, { ...OWN.rollback, order: UpdateConfig_Order.STOP_FIRST });
});

test("Docker fields that a client omits are cleared", () => {
  const bare = read({ Name: "web", TaskTemplate: { ContainerSpec: { Image: "web:2" } } });
  assert.deepEqual(changedSpec({ stored: read(FULL), requested: bare }), bare);
});

test("digest and platforms are set and cleared with the image", () => {
  const after = (Image: string): unknown => {
    const { container, placement } = changed({ TaskTemplate: { ContainerSpec: { Image } } }).task;
    return [container.image, container.imageDigest, placement.imagePlatforms, placement.platforms];
  };
  assert.deepEqual(after(`web:2@${NEWER}`), ["web:2", NEWER, [AMD64], []]);
  assert.deepEqual(after(`web@${NEWER}`), [`web@${NEWER}`, NEWER, [AMD64], []]);
  assert.deepEqual(after("web:2"), ["web:2", "", [], []]);
});

test("a job keeps its schedule", () => {
  const value = { maxConcurrent: 1, totalCompletions: 1, schedule: { expression: "@daily" } };
  const job = normalizeServiceSpec(ServiceSpec.create({ mode: { $case: "replicatedJob", value } }));
  assert.partialDeepStrictEqual(changed({ Mode: { ReplicatedJob: { TotalCompletions: 3 } } }, job).mode.value, {
    ...value,
    totalCompletions: 3,
  });
});

test("rejects a value of the wrong type in any field, and names the field", () => {
  function* spoiled(json: unknown): Generator<readonly [string, unknown]> {
    if (typeof json !== "object" || json === null) return;
    for (const [key, value] of Object.entries(json))
      for (const [name, wrong] of [[key, typeof value === "string" ? 1 : "x"] as const, ...spoiled(value)])
        yield [name, Object.assign(structuredClone(json), { [key]: wrong })];
  }
  const cases = [...spoiled(FULL)];
  assert.ok(cases.length > 100);
  for (const [name, json] of cases)
    assert.throws(
      () => read(json),
      (error) => isSwarmError(error, "InvalidArgument") && error.message.includes(name),
      name,
    );
});

test("rejects unsupported settings", () => {
  assert.throws(() => read({ Mode: { Global: {}, Replicated: {} } }), /one mode/);
  assert.throws(() => read({ TaskTemplate: { Runtime: "plugin" } }), /Runtime/);
  assert.throws(
    () => read({ TaskTemplate: { ContainerSpec: { Privileges: { Seccomp: { Mode: "custom", Profile: "{}" } } } } }),
    /Profile.*base64/,
  );
});
