// Tests that Redis URLs round-trip, and that even a mistyped URL never leaks its password.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../support/fast-check.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import { parseRedisUrl, redisAddress } from "../../../../proto/model/redis/url.ts";

const RUNS = { numRuns: 500 };

test("ports have defaults, and passwords need little escaping", () => {
  for (const [text, address, password] of [
    ["REDIS://cache/", "redis://cache:6379", ""],
    ["redis://pw@cache", "redis://cache:6379", "pw"],
    ["rediss://u:a/b+c=:@#@[::1]:7/2", "rediss://[::1]:7/2", "a/b+c=:@#"],
    ["redis+sentinel://a,b:1/main", "redis+sentinel://a:26379,b:1/main", ""],
  ] as const) {
    const url = parseRedisUrl(text);
    assert.deepEqual([redisAddress(url), url.password], [address, password]);
  }
});

test("explains why a URL is invalid", () => {
  for (const [text, message] of [
    ["cache:6379", /must start with redis:/],
    ["redis://a\nredis://b", /one line/],
    ["redis://fd00::1", /IPv6 address in/],
    ["redis://a:65536", /the port must be/],
    ["redis://a/main", /must be a number/],
    ["redis://a,b", /require Sentinel/],
    ["redis://a?ssl=true", /use rediss/],
    ["redis://:100%@a", /%25/],
    ["redis://:why?@a", /%3F/],
    ["redis+sentinel://a", /master name is missing/],
    ["redis+sentinel://a/m?password=x", /sentinelPassword/],
  ] as const)
    assert.throws(() => parseRedisUrl(text), { code: "InvalidArgument", message });
});

test("any escaped credentials round-trip", async () => {
  const word = fc.string({ unit: fc.integer({ min: 0, max: 255 }).map((code) => String.fromCodePoint(code)) });
  const check = fc.property(word, word, word, (username, password, other) => {
    const [user = "", first = "", second = ""] = [username, password, other].map(encodeURIComponent);
    const url = parseRedisUrl(`rediss+sentinel://${user}:${first}@a,[::1]:2/m/3?sentinelPassword=${second}`);
    assert.partialDeepStrictEqual(url, { username, password, sentinel: { password: other } });
    assert.equal(redisAddress(url), "rediss+sentinel://a:26379,[::1]:2/m/3");
  });
  await fc.assert(check, RUNS);
});

test("an unescaped password appears in no address and no error", async () => {
  const password = fc.string({ unit: fc.constantFrom("hush", "hush", ..."@:/?&,%#=[]1".split("")) });
  const check = fc.property(password, (word) => {
    for (const text of [`redis://u:${word}@a`, `redis+sentinel://:${word}@a/m?sentinelPassword=${word}`]) {
      try {
        assert.doesNotMatch(redisAddress(parseRedisUrl(text)), /hush/);
      } catch (error) {
        if (!isSwarmError(error)) throw error;
        assert.doesNotMatch(error.message, /hush/);
      }
    }
  });
  await fc.assert(check, RUNS);
});
