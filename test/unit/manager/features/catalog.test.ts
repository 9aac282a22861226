// Tests what the compiler cannot know about the features' registrations.

import assert from "node:assert/strict";
import { test } from "node:test";
import { operationHandlers } from "../../../../manager/control/operations.ts";
import { CATALOG, MANAGER_FEATURES, leaderPasses } from "../../../../manager/features/catalog.ts";
import { ControlService } from "../../../../proto/gen/control.ts";
import { OPERATION_KINDS } from "../../../../proto/model/operation.ts";
import { leaderDefaults } from "../../../support/clusters/leader-defaults.ts";
import { readSources } from "../../../support/source-tree.ts";

test("index.ts lists every feature.ts", () => {
  const [index] = readSources(/^manager\/features\/index\.ts$/);
  const files = readSources(/^manager\/(?!mechanisms\/registration\/).*\/feature\.ts$/).map(({ path }) => path);
  assert.deepEqual(index?.imports.toSorted(), files.toSorted());
});

test("a feature exports nothing that the leader would ignore", () => {
  const parts = ["passes", "workers", "handlers", "operations", "alerts", "beforeDemotion"];
  assert.deepEqual(
    MANAGER_FEATURES.flatMap((feature) => Object.keys(feature)).filter((name) => !parts.includes(name)),
    [],
  );
});

test("every call of the cluster API has exactly one handler", () => {
  const deps = leaderDefaults();
  const handlers = [...MANAGER_FEATURES.map((feature) => feature.handlers?.(deps) ?? {}), operationHandlers(deps)];
  const names = [...handlers.flatMap((each) => Object.keys(each)), "getQuotaUse"];
  assert.deepEqual(names.toSorted(), Object.keys(ControlService).toSorted());
});

test("every kind of operation has exactly one source", () => {
  assert.deepEqual(
    CATALOG.operations.map(({ kind }) => kind),
    OPERATION_KINDS,
  );
});

test("passes have unique names, because logs and simulations identify them by name", () => {
  const names = leaderPasses(() => "").map(({ name }) => name);
  assert.deepEqual([...new Set(names)], names);
});
