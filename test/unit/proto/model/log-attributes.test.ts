// Tests the patterns that select a container's labels and variables for its log.

import assert from "node:assert/strict";
import { test } from "node:test";
import { logAttributes } from "../../../../proto/model/task/log-attributes.ts";
import { logWarnings } from "../../../../proto/model/task/log-warnings.ts";

function warningOf(options: Record<string, string>): string {
  return logWarnings({ driver: "", options })[0]?.warning ?? "";
}

test("a pattern has Go's meaning, or gets a warning", () => {
  for (const pattern of ["^[[:upper:]]+$", "\\AFOO\\z", "(?i)^foo", "^[^[:punct:][:space:]]{3}$"]) {
    const options = { "env-regex": pattern };
    assert.deepEqual(logAttributes(options, { labels: {}, env: ["FOO=1", "a_b=2"] }), { FOO: "1" }, pattern);
    assert.equal(warningOf(options), "");
  }
  for (const pattern of ["\\pL", "\\Qa.b\\E", "[[:^upper:]]", "\\x{41}"])
    assert.match(warningOf({ "env-regex": pattern }), /env-regex is ignored: invalid or unsupported/);
});

test("a pattern that backtracks without end is ignored, with a warning", () => {
  const options = { "labels-regex": "^([a-z.]+)*_log$", labels: "team" };
  const labels = { "org.opencontainers.image.documentation": "a", team: "b" };
  const warnings: string[] = [];
  const attributes = logAttributes(options, { labels, env: [] }, (warning) => warnings.push(warning));
  assert.deepEqual(attributes, { team: "b" });
  assert.match(warnings.join(), /^log option labels-regex is ignored: matching timed out/);
  assert.match(warningOf(options), /^log option labels-regex is ignored: matching timed out/);
});
