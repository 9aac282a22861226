// Every test file belongs to one part, and every file that a selection lists exists.

import assert from "node:assert/strict";
import { test } from "node:test";
import { PARTS } from "../parts.ts";
import { RELEASES } from "../releases/releases.ts";
import { projectFiles } from "../support/source-tree.ts";
import { type Job, jobsOf } from "./jobs.ts";
import { filesIn } from "./part.ts";

const parts = PARTS.filter((part) => "patterns" in part);

test("every test file runs in exactly one part", () => {
  const listed = parts.map((part) => ({ name: part.name, files: filesIn(part, "full") }));
  const wrong = projectFiles()
    .filter((file) => file.includes(".test."))
    .flatMap((file) => {
      const owners = listed.filter(({ files }) => files.includes(file)).map(({ name }) => name);
      return owners.length === 1 ? [] : [`${file} runs in ${owners.join(" and ") || "no part: see test/parts.ts"}`];
    });
  assert.deepEqual(wrong, []);
});

test("each listed name matches one file of its part", () => {
  const wrong = parts.flatMap((part) => {
    const names = [...Object.values(part.quick ?? {}), part.core, part.alone].flatMap((list) =>
      Object.keys(list ?? {}),
    );
    const files = filesIn(part, "full");
    return names.filter((name) => files.filter((file) => file.endsWith(`/${name}`)).length !== 1);
  });
  assert.deepEqual(wrong, []);
});

test("the quick selection and the rest together run every file of the core once", () => {
  for (const part of parts)
    assert.deepEqual([...filesIn(part, "quick"), ...filesIn(part, "rest")].sort(), filesIn(part, "core"));
});

test("the quick selection includes a container test and a cluster test", () => {
  const quick = parts.flatMap((part) => filesIn(part, "quick"));
  for (const folder of ["test/unit/", "test/container/", "test/cluster/"])
    assert.ok(
      quick.some((file) => file.startsWith(folder)),
      folder,
    );
});

test("every file of a part with variants runs in at least one of them", (t) => {
  t.mock.property(process, "env", {});
  for (const part of parts) {
    const variants = part.variants?.();
    const left = filesIn(part, "full").filter((file) => variants?.some(({ has }) => has(file, "full")) === false);
    assert.deepEqual(left, []);
  }
});

test("CI runs every suite except apps and vm, and upgrades from the latest release", (t) => {
  t.mock.property(process, "env", {});
  const omitted = parts.filter((part) => jobsOf(part, "core").length === 0).map(({ name }) => name);
  assert.deepEqual(omitted, ["apps", "vm"]);
  const suites = new Set(PARTS.flatMap((part) => jobsOf(part, "rest")).map(({ suite }) => suite));
  assert.deepEqual(
    [...suites].filter((suite) => suite.startsWith("upgrade")),
    [`upgrade-from-${RELEASES.at(-1)?.version}`],
  );
});

test("a full run has jobs of every part, under distinct names, and shortens none", () => {
  for (const part of PARTS) assert.notEqual(jobsOf(part, "full").length, 0, part.name);
  const jobs = PARTS.flatMap((part) => jobsOf(part, "full"));
  assert.equal(new Set(jobs.map(({ name }) => name)).size, jobs.length);
  const isShortened = ({ env, words }: Job) => "TSSWARM_TEST_OPERATIONS" in env || words.at(-1)?.startsWith("--seeds=");
  assert.deepEqual(jobs.filter(isShortened), []);
  const shortened = PARTS.filter((part) => jobsOf(part, "core").some(isShortened)).map(({ name }) => name);
  assert.deepEqual(shortened, ["sim", "sim-volumes", "sim-managers", "sim-whatif", "sim-failover", "stateful"]);
});
