// Tests the health check, init and memory flags, and the docker flags that are not supported.

import assert from "node:assert/strict";
import { Command } from "commander";
import { test } from "node:test";
import { createSpec } from "../../../../../deploy/cli/service/create.ts";
import type { FlagValues } from "../../../../../deploy/cli/service/flags/types.ts";
import { addContainerFlags } from "../../../../../deploy/cli/service/flags/container.ts";
import { addFlags } from "../../../../../deploy/cli/service/flags/flags.ts";
import { updatedSpec } from "../../../../../deploy/cli/service/update.ts";
import { healthcheckJson } from "../../../../../deploy/docker/json/health.ts";
import { taskSpecJson } from "../../../../../deploy/docker/json/spec.ts";
import { checkContainer } from "../../../../../manager/mechanisms/validation/container.ts";
import { validateServiceSpec } from "../../../../../manager/mechanisms/validation/service.ts";
import { checkTask } from "../../../../../manager/mechanisms/validation/task.ts";
import { CONTAINER } from "../../../../../proto/fields/container.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../../../proto/model/objects.ts";
import { specDifferences } from "../../../../../proto/model/service/spec-diff.ts";

/** Parses flag values from a command line. */
function given(...words: readonly string[]): FlagValues {
  const command = addFlags(new Command(), "create").exitOverride();
  return command.parse(words, { from: "user" }).opts();
}

function created(...words: readonly string[]): NormalizedServiceSpec {
  return normalizeServiceSpec(
    createSpec({ image: "web:1", args: [], given: { name: "web", ...given(...words) }, shell: {} }),
  );
}

function updated(spec: NormalizedServiceSpec, ...words: readonly string[]): NormalizedServiceSpec {
  return normalizeServiceSpec(updatedSpec(spec, given(...words), {}));
}

const WORDS = ["--health-cmd", "wget -q localhost", "--health-interval", "5s", "--health-retries", "2"];
const START = ["--health-timeout", "1s", "--health-start-period", "1m", "--health-start-interval", "500ms"];

test("health check fields can be set and updated individually", () => {
  const spec = created(...WORDS, ...START);
  assert.deepEqual(spec.task.container.healthcheck, {
    test: ["CMD-SHELL", "wget -q localhost"],
    intervalMs: 5_000,
    timeoutMs: 1_000,
    retries: 2,
    startPeriodMs: 60_000,
    startIntervalMs: 500,
  });
  const changed = updated(spec, "--health-retries", "7").task.container.healthcheck;
  assert.deepEqual(changed, { ...spec.task.container.healthcheck, retries: 7 });
  assert.deepEqual(healthcheckJson(created(...WORDS).task.container.healthcheck), {
    Test: ["CMD-SHELL", "wget -q localhost"],
    Interval: 5_000_000_000,
    Retries: 2,
  });
});

test("a cleared field falls back to the image's, and an unchanged spec stays the same", () => {
  const bare = created();
  assert.equal(bare.task.container.healthcheck, undefined);
  assert.deepEqual(updated(bare), bare);
  assert.deepEqual(
    specDifferences(
      bare,
      updated(created(...WORDS), "--health-cmd", "", "--health-interval", "0", "--health-retries", "0"),
    ),
    [],
  );
  const full = created(...WORDS, ...START, "--init", "--memory-swap", "2g", "--limit-memory", "1g");
  assert.deepEqual(updated(full, ...WORDS, ...START, "--init"), full);
});

test("--no-healthcheck disables the image's check, and must be used alone", () => {
  const none = created("--no-healthcheck");
  assert.deepEqual(none.task.container.healthcheck, { test: ["NONE"] });
  assert.deepEqual(updated(none, "--health-cmd", "true").task.container.healthcheck, { test: ["CMD-SHELL", "true"] });
  assert.throws(
    () => created("--no-healthcheck", "--health-cmd", "true"),
    /--no-healthcheck conflicts with --health-\*/,
  );
});

test("init, OOM score, swap and swappiness can be set and reset", () => {
  const spec = created(
    ...["--init", "--oom-score-adj", "-5", "--limit-memory", "64M", "--memory-swap", "-1"],
    ...["--memory-swappiness", "0"],
  );
  const { container, limits } = spec.task;
  assert.equal(container.init, true);
  assert.equal(container.oomScoreAdj, -5);
  assert.deepEqual([limits.memorySwapBytes, limits.memorySwappiness], [-1, 0]);
  const { task } = updated(spec, "--no-init", "--memory-swappiness", "-1");
  assert.equal(task.container.init, false);
  assert.equal(task.limits.memorySwappiness, undefined);
});

test("swap is set independently of the memory limit", () => {
  const MiB = 2 ** 20;
  const swaps = (spec: NormalizedServiceSpec): readonly unknown[] => {
    const { Resources } = taskSpecJson(spec.task) as { readonly Resources: { readonly SwapBytes?: number } };
    return [spec.task.limits.memorySwapBytes, Resources.SwapBytes];
  };
  const spec = created("--memory-swap", "64m", "--limit-memory", "128m");
  assert.deepEqual(swaps(spec), [192 * MiB, 64 * MiB]);
  assert.deepEqual(swaps(updated(spec, "--limit-memory", "32m")), [96 * MiB, 64 * MiB]);
  assert.deepEqual(swaps(updated(spec, "--memory-swap", "0")), [128 * MiB, 0]);
  assert.deepEqual(swaps(updated(spec, "--memory-swap", "-1", "--limit-memory", "32m")), [-1, -1]);
  assert.deepEqual(swaps(updated(spec, "--memory-swap", "5m", "--limit-memory", "32m")), [37 * MiB, 5 * MiB]);
  assert.deepEqual(swaps(updated(spec, "--limit-memory", "0")), [undefined, undefined]);
  assert.deepEqual(swaps(created("--limit-memory", "32m")), [undefined, undefined]);
});

test("rejects unsupported docker flags with the reason", () => {
  for (const flag of ["--credential-spec", "--isolation"]) {
    const command = addContainerFlags(new Command()).exitOverride();
    assert.throws(
      () => command.parse([flag, "x"], { from: "user" }),
      new RegExp(`^SwarmError: ${flag} is not supported: `),
    );
  }
});

test("rejects an invalid health check, OOM score or swap value by its field", () => {
  const bad = (words: readonly string[], message: RegExp): void => {
    const { task } = created(...words);
    assert.throws(() => checkTask({ path: "task", value: task }), message);
  };
  bad(["--memory-swap", "1g"], /task\.limits\.memory_swap_bytes 1073741824 is not valid: it requires a memory limit/);
  bad(["--memory-swap", "0"], /memory_swap_bytes 0 is not valid: it requires a memory limit/);
  const { container } = created().task;
  const check = (test: readonly string[]): void => {
    checkContainer({ path: "task.container", value: { ...container, healthcheck: { test } } });
  };
  for (const test of [["NONE"], ["CMD", "a", "b"], ["CMD-SHELL", "a b"], ["CMD-SHELL", "a", "b"], []]) check(test);
  // Docker accepts these too.
  for (const test of [["NONE", "x"], ["CMD"], ["CMD-SHELL"], ["wget"], ["CMD", ""]]) check(test);
  assert.throws(() => check(["CMD", "a\0b"]), /task\.container\.healthcheck\.test/);
  const range = /task\.container\.oom_score_adj 1001 is not valid/;
  assert.throws(() => validateServiceSpec(CONTAINER.set(created(), { oomScoreAdj: 1_001 })), range);
});
