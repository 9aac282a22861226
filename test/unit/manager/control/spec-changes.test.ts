// Checks that test/network/spec-fields.test.ts, which changes a service under traffic, has a correct change for every
// field of ServiceSpec in proto/specs.proto.

import assert from "node:assert/strict";
import { test } from "node:test";
import { checkSidecars } from "../../../../manager/lifecycle/services/sidecars.ts";
import { withSpec } from "../../../../manager/lifecycle/services/update-service.ts";
import { validateServiceSpec } from "../../../../manager/mechanisms/validation/service.ts";
import { Service } from "../../../../proto/gen/objects.ts";
import { normalizeService } from "../../../../proto/model/objects.ts";
import { FIRST_VERSION, specChanges } from "../../../network/support/spec-changes.ts";
import { type Step, specWith, stepsOf, valueAt } from "../../../network/support/spec-steps.ts";
import { memoryStore } from "../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { protoFields } from "../../../support/proto-fields.ts";

const messages = protoFields();
const steps = stepsOf(
  specWith(FIRST_VERSION),
  specChanges({
    digests: { 1: `sha256:${"a".repeat(64)}`, 2: `sha256:${"b".repeat(64)}` },
    platform: { os: "linux", architecture: "amd64" },
    filesDigest: `sha256:${"c".repeat(64)}`,
    directory: "/srv/files",
    fileIds: { secrets: "s".repeat(25), configs: "c".repeat(25) },
  }),
);

/** Returns the paths of all leaf fields. */
function leavesOf(message: string, prefix = ""): readonly string[] {
  return (messages.get(message) ?? []).flatMap((field) => {
    const path = prefix + field.steps.join(".").replace("?", "");
    const below = leavesOf(field.type, `${path}.`);
    return below.length > 0 ? below : [path];
  });
}

/** Returns the path without list indexes and with the mode's name. */
function fieldOf({ after, path }: Step): string {
  return path.replace(/\.\d+/g, "").replace(/^mode(\.value)?/, `mode.${after.mode.$case}`);
}

test("every field of the service specification is changed under traffic, or cannot be changed", () => {
  const leaves = leavesOf("ServiceSpec");
  assert.ok(leaves.includes("task.container.mounts.volumeSubpath") && leaves.includes("mode.replicated.replicas"));
  const changed = new Set(steps.map(fieldOf));
  const refused = steps.filter(({ isRefused }) => isRefused === true).map((step) => `${fieldOf(step)}.`);
  const missing = leaves.filter((leaf) => !changed.has(leaf) && !refused.some((prefix) => leaf.startsWith(prefix)));
  assert.deepEqual(missing, [], `add a change of ${missing.join(", ")} to test/network/support/spec-changes.ts`);
});

test("each change gives its field another value, and is valid unless it is listed as rejected", () => {
  for (const { after, before, isRefused, path } of steps) {
    assert.notDeepEqual(valueAt(after, path), valueAt(before, path), path);
    const update = (): void => {
      const view = { ...memoryStore(new ManualClock()).view(), atMs: 0 };
      validateServiceSpec(after);
      checkSidecars(view, after, before);
      withSpec(view, normalizeService({ ...Service.create(), spec: before }), after);
    };
    if (isRefused === true) assert.throws(update, { code: "InvalidArgument" }, path);
    else assert.doesNotThrow(update, path);
  }
});
