// Tests splitting a stream into lines of limited length.

import assert from "node:assert/strict";
import { test } from "node:test";
import { LineSplitter } from "../../../../proto/base/line-splitter.ts";

test("lines do not depend on where chunks end, even inside a character", () => {
  const splitter = new LineSplitter({ lengthMax: 100, onExcess: "drop" });
  const lines = [...Buffer.from("Grüße\n\n東京\nrest")].flatMap((byte) => splitter.write(Buffer.of(byte)));
  assert.deepEqual(lines, ["Grüße", "", "東京"]);
  assert.equal(splitter.rest, "rest");
});

test("an unfinished line over the limit is cut or broken", () => {
  const split = (onExcess: "drop" | "break"): readonly string[] => {
    const splitter = new LineSplitter({ lengthMax: 3, onExcess });
    return ["abcde", "fg", "\nh\n"].flatMap((chunk) => splitter.write(chunk));
  };
  assert.deepEqual(split("drop"), ["abc", "h"]);
  assert.deepEqual(split("break"), ["abcde", "fg", "h"]);
});
