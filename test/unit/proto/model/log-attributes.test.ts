// Tests the patterns that select a container's labels and variables for its log.

import assert from "node:assert/strict";
import { test } from "node:test";
import { logAttributes } from "../../../../proto/model/task/log-attributes.ts";
import { logWarnings } from "../../../../proto/model/task/log-warnings.ts";

function warningOf(options: Record<string, string>): string {
  return logWarnings({ driver: "", options })[0]?.warning ?? "";
}

test("a pattern has Go's meaning, or gets a warning", () => {
  for (const pattern of [
    "^\\pL+$",
    "\\QFOO\\E",
    "^[^[:^upper:]]",
    "\\x{46}",
    "^[[:upper:]]+$",
    "\\AFOO\\z",
    "(?i)^foo",
    "^[^[:punct:][:space:]]{3}$",
  ]) {
    const options = { "env-regex": pattern };
    assert.deepEqual(logAttributes(options, { labels: {}, env: ["FOO=1", "a_b=2"] }), { FOO: "1" }, pattern);
    assert.equal(warningOf(options), "");
  }
  for (const pattern of ["(?=a)", "(a)\\1", "a{1001}", "[[:none:]]"])
    assert.match(warningOf({ "env-regex": pattern }), /env-regex is ignored: invalid or unsupported/);
});

test("nested repetition is matched, and a pattern that is too much work is ignored with a warning", () => {
  const labels = { "org.opencontainers.image.documentation": "a", team: "b", app_log: "c" };
  const nested = { "labels-regex": "^([a-z.]+)*_log$", labels: "team" };
  assert.deepEqual(logAttributes(nested, { labels, env: [] }), { team: "b", app_log: "c" });
  assert.equal(warningOf(nested), "");

  const options = { "labels-regex": "a{1000}".repeat(20), labels: "team" };
  const warnings: string[] = [];
  const attributes = logAttributes(options, { labels, env: [] }, (warning) => warnings.push(warning));
  assert.deepEqual(attributes, { team: "b" });
  assert.match(warnings.join(), /^log option labels-regex is ignored: the pattern is too complex/);
  assert.match(warningOf(options), /^log option labels-regex is ignored: the pattern is too complex/);
});

test("a small pattern is ignored if the labels are too long for it", () => {
  const warnings: string[] = [];
  const container = { labels: { ["a".repeat(10_000)]: "1" }, env: [] };
  assert.deepEqual(
    logAttributes({ "labels-regex": "a{1000}" }, container, (warning) => warnings.push(warning)),
    {},
  );
  assert.match(warnings.join(), /too complex/);
});

test("a pattern that is slow to compile is ignored, and one with many small counts is not", () => {
  for (const pattern of ["\\pL".repeat(300), ".".repeat(20_000), "(abcdefghij){1000}", "(abcdefghij)\\Q\\E{1000}"])
    assert.match(warningOf({ "env-regex": pattern }), /too complex/, pattern.slice(0, 30));
  const uuid = "[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}";
  const options = { "labels-regex": `^${uuid}$|^tenant\\.${uuid}$|^(\\pL{1,63}\\.){3}id$` };
  const labels = { "tenant.01234567-89ab-cdef-0123-456789abcdef": "a", "a.b.c.id": "b" };
  assert.equal(warningOf(options), "");
  assert.deepEqual(logAttributes(options, { labels: { ...labels, other: "c" }, env: [] }), labels);
});
