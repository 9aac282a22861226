// Tests log drivers and their options: Docker's names, defaults and validation.

import assert from "node:assert/strict";
import { test } from "node:test";
import { logLimits } from "../../../../proto/model/task/log-driver.ts";

test("defaults to five files of ten megabytes, which options override", () => {
  assert.deepEqual(logLimits({ logDriver: "", logOptions: {} }), { maxBytes: 10_485_760, maxFiles: 5 });
  assert.deepEqual(logLimits({ logDriver: "local", logOptions: { "max-size": "1m", "max-file": "3" } }), {
    maxBytes: 1_048_576,
    maxFiles: 3,
  });
  assert.equal(logLimits({ logDriver: "none", logOptions: {} }), undefined);
});

test("the error for an unknown or invalid setting lists the valid ones", () => {
  const refused: readonly (readonly [string, Record<string, string>, RegExp])[] = [
    ["syslog", {}, /^unknown log driver "syslog": valid drivers are json-file, local, none, redis$/],
    [
      "json-file",
      { labels: "a" },
      /^unknown log opt "labels" for json-file log driver: valid options are max-size, max-file$/,
    ],
    ["json-file", { "max-size": "1k" }, /^invalid log opt max-size "1k": it must be from 64k to 1t/],
    ["json-file", { "max-file": "0" }, /^invalid log opt max-file "0": it must be an integer from 1 to 1000$/],
    ["none", { "max-size": "1m" }, /^log driver none takes no options, but "max-size" was given$/],
  ];
  for (const [logDriver, logOptions, message] of refused)
    assert.throws(() => logLimits({ logDriver, logOptions }), { code: "InvalidArgument", message });
});
