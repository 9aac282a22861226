// Checks that every stored field added since an earlier release is listed as a feature, so that managers of that
// release never receive it.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { FeatureFinder, type Feature, pathsOf } from "../../../../proto/model/feature-finder.ts";
import { FEATURES, levelForTask } from "../../../../proto/model/features.ts";
import { LEVEL, VERSION, levelOfVersion, firstReleaseOfLevel } from "../../../../proto/model/levels.ts";
import { RELEASES } from "../../../releases/releases.ts";
import { protoFields } from "../../../support/proto-fields.ts";

const messages = protoFields();
/** The level marker itself, which the store maintains. */
const MARK = "Cluster.needsLevel";

interface Way {
  readonly title: string;
  readonly steps: string;
}

/** The stored fields that the preceding release knows. */
const RELEASED = new Set(
  readFileSync(new URL("../../../releases/fields.txt", import.meta.url), "utf8")
    .trim()
    .split("\n"),
);

/** Returns the first field that a release does not know on each path into the stored objects. */
function newFields(known: ReadonlySet<string>): readonly Way[] {
  const kinds = messages.get("StoreChange")?.filter(({ steps }) => steps[0] === "object") ?? [];
  assert.ok(kinds.length >= 6, "the kinds of stored objects are found");
  return kinds.flatMap((kind) => {
    const steps = kind.steps.slice(1);
    return known.has(kind.title) ? below(known, kind.type, steps) : [{ title: kind.title, steps: steps.join(".") }];
  });
}

function below(known: ReadonlySet<string>, message: string, from: readonly string[]): readonly Way[] {
  return (messages.get(message) ?? []).flatMap((field) => {
    const steps = [...from, ...field.steps];
    // Messages are found by their short names, and these lists have a `Service` and a `Task` of their own.
    if (["Reboot.services", "NodeBaseline.tasks"].includes(field.title)) return [];
    // It is copied from a stored service, which has already raised the level.
    if (field.title === "RestoreTestCommand.container") return [];
    if (known.has(field.title))
      return below(
        known,
        field.type,
        steps.map((step) => step.replace("?", "")),
      );
    return field.title === MARK ? [] : [{ title: field.title, steps: steps.join(".") }];
  });
}

test("each stored field that the preceding release does not know is a feature, and no other field is", () => {
  const fields = newFields(RELEASED);
  const listed = new Set(
    FEATURES.flatMap((feature) => feature.fields.flatMap(pathsOf)).map((steps) => steps.join(".")),
  );
  for (const { title, steps } of fields)
    assert.ok(listed.has(steps), `${title} is new: list ${steps} in proto/model/features.ts`);
  const found = new Set(fields.map((field) => field.steps));
  // A feature of specs is also listed below a new field that holds a spec.
  const isNew = (steps: string): boolean =>
    found.has(steps) || [...found].some((field) => field.endsWith("Spec") && steps.startsWith(`${field}.`));
  for (const steps of listed) assert.ok(isNew(steps), `proto/model/features.ts lists ${steps}, which is no new field`);
});

test("each level but the current one has a release, and each feature the current level", () => {
  assert.deepEqual(
    RELEASES.map(({ level, version }) => [level, version]),
    Array.from({ length: LEVEL - 1 }, (_, index) => [index + 1, firstReleaseOfLevel(index + 1)]),
  );
  for (const { level, what } of FEATURES) assert.equal(level, LEVEL, `the level of ${what}`);
});

test("a feature is detected wherever it is set, and can be stripped", () => {
  const of = (...fields: readonly string[]): Feature => ({
    level: 2,
    what: fields.join(),
    otherwise: "refuse",
    fields,
  });
  const init = of("TaskSpec.container.init");
  const jobs = of("ServiceSpec.mode.replicatedJob.schedule.timeZone");
  const adjusted = of("TaskSpec.container.oomScoreAdj?");
  const finder = new FeatureFinder([init, jobs, adjusted, of("Secret")]);
  const task = (container: object): object => ({ id: "t", spec: { container } });
  const found = (kind: string, object: object): readonly string[] => finder.in(kind, object).map(({ what }) => what);
  assert.deepEqual(found("task", task({ init: true })), [init.what]);
  assert.deepEqual(found("task", task({ init: false, oomScoreAdj: undefined })), []);
  assert.deepEqual(found("task", task({ init: false, oomScoreAdj: 0 })), [adjusted.what]);
  assert.deepEqual(found("node", task({ init: true })), []);
  assert.deepEqual(found("secret", { id: "s" }), ["Secret"]);
  const schedule = (timeZone: string): object => ({ $case: "replicatedJob", value: { schedule: { timeZone } } });
  const revision = { spec: { mode: schedule("Europe/Zurich"), task: { container: { init: true } } } };
  assert.deepEqual(found("revision", revision), [init.what, jobs.what]);
  assert.deepEqual(found("revision", { spec: { mode: { $case: "replicated", value: { replicas: 1 } } } }), []);
  assert.deepEqual(finder.without("revision", revision, jobs), {
    spec: { mode: schedule(""), task: { container: { init: true } } },
  });
  assert.deepEqual(finder.without("task", task({ oomScoreAdj: 5 }), adjusted), task({ oomScoreAdj: undefined }));
});

test("a node accepts a task if its version supports all of the task's features", () => {
  const finder = new FeatureFinder([
    { level: 2, what: "init", otherwise: "refuse", fields: ["TaskSpec.container.init"], onNodes: true },
    { level: 2, what: "tty", otherwise: "refuse", fields: ["TaskSpec.container.tty"] },
  ]);
  assert.equal(levelForTask({ container: { init: true, tty: true } }, finder), 2);
  assert.equal(levelForTask({ container: { init: false, tty: true } }, finder), 1);
});

test("a version determines its level, and an unparsable one counts as the first release", () => {
  assert.equal(levelOfVersion(VERSION), LEVEL);
  const levels = {
    "0.1.0": 1,
    "0.1.9": 1,
    "0.2.0": 2,
    "0.3.0": 3,
    "0.2.0-rc.1": 2,
    "v0.2.1": 2,
    "1.0.0": LEVEL,
    "": 1,
    dev: 1,
  };
  for (const [version, level] of Object.entries(levels)) assert.equal(levelOfVersion(version), level, version);
});
