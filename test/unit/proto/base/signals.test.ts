// Tests parsing signals by name and number.

import assert from "node:assert/strict";
import { test } from "node:test";
import { signalName, signalNumber } from "../../../../proto/base/signals.ts";

test("a signal is read by its name with or without SIG, in any case, or by its number", () => {
  for (const text of ["SIGTERM", "TERM", "term", "sigterm", "15", " 15 "]) assert.equal(signalNumber(text), 15, text);
  assert.equal(signalNumber("KILL"), 9);
  assert.equal(signalNumber("RTMIN"), 34);
  assert.equal(signalNumber("SIGRTMIN+3"), 37);
  assert.equal(signalNumber("SIGRTMAX-1"), 63);
  assert.equal(signalName(15), "SIGTERM");
});

test("an invalid signal has no number", () => {
  for (const text of ["", "0", "65", "-9", "SIGFOO", "RTMIN+40", "15.0"])
    assert.equal(signalNumber(text), undefined, text);
});
