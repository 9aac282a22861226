// Generic resources in the forms that nodes, services and containers use.

import assert from "node:assert/strict";
import { test } from "node:test";
import { parseDaemonOptions } from "../../../../deploy/daemon/settings/options.ts";
import {
  parseRequestedResource,
  parseNodeResources,
  resourceVariables,
} from "../../../../proto/model/service/generic-resource.ts";

test("a node declares a number or names", () => {
  const declared = [
    { kind: "gpu", count: 0, names: ["UUID1", "UUID2"] },
    { kind: "license", count: 4, names: [] },
  ];
  assert.deepEqual(parseNodeResources(["gpu=UUID1", "license=4", "gpu=UUID2"]), declared);
  assert.deepEqual(parseNodeResources(["gpu=UUID1,gpu=UUID2,license=4"]), declared);
  const flags = ["--node-generic-resource", "gpu=UUID1", "--node-generic-resource", "gpu=UUID2,license=4"];
  assert.deepEqual(parseDaemonOptions(flags).genericResources, declared);
});

test("rejects an invalid declaration or request by name", () => {
  for (const [texts, message] of [
    [["gpu"], /"gpu": it must have the form KIND=NUMBER or KIND=NAME/],
    [["gpu=1", "gpu=UUID1"], /gpu is already declared as a number/],
    [["gpu=UUID1", "gpu=1"], /either one number or a list of names/],
    [["gpu=UUID1", "gpu=UUID1"], /UUID1 is declared twice/],
    [["gpu=0"], /the number must be from 1 to/],
    [["g!=1"], /"g!" is not a valid resource kind/],
    [["gpu=a$b"], /is not a valid name/],
  ] as const)
    assert.throws(() => parseNodeResources(texts), { code: "InvalidArgument", message });
  assert.throws(() => parseRequestedResource("gpu=UUID1"), { message: /a service must request a number/ });
});

test("a container sees its assigned resources in docker's format", () => {
  const given = [
    { kind: "gpu", count: 0, names: ["A", "B"] },
    { kind: "license", count: 2, names: [] },
  ];
  assert.deepEqual(resourceVariables(given), { DOCKER_RESOURCE_GPU: "A,B", DOCKER_RESOURCE_LICENSE: "2" });
});
