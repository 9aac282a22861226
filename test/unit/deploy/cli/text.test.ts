// Tests reading user-supplied text: the same result however a file was saved, or an error with the line and encoding.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { test } from "node:test";
import { linesOf } from "../../../../deploy/client/small-files.ts";

const CLEAN = ["A=Grüße", "B=2", ""];
const TEXT = CLEAN.join("\n");

test("byte order marks and line endings do not change the text", () => {
  for (const text of [TEXT, `\uFEFF${TEXT}`, TEXT.replaceAll("\n", "\r\n"), TEXT.replaceAll("\n", "\r")])
    assert.deepEqual(linesOf(Buffer.from(text), "x"), CLEAN);
  const utf16 = (): Buffer => Buffer.from(`\uFEFF${TEXT.replaceAll("\n", "\r\n")}`, "utf16le");
  for (const bytes of [utf16(), utf16().swap16()]) assert.deepEqual(linesOf(bytes, "x"), CLEAN);
  assert.deepEqual(linesOf(Buffer.alloc(0), "x"), [""]);
  assert.deepEqual(linesOf(Buffer.from("A=\uFFFD"), "x"), ["A=\uFFFD"], "the letter itself is text");
});

test("rejects undecodable bytes with the file and the line", () => {
  const refused = (bytes: Buffer, words: RegExp): void =>
    assert.throws(() => linesOf(bytes, "--env-file env"), { code: "InvalidArgument", message: words });
  refused(Buffer.from(`B=2\n${TEXT}`, "latin1"), /^--env-file env: line 2 is not UTF-8: save the file as UTF-8/);
  refused(Buffer.from(TEXT, "utf16le"), /line 1 .*UTF-16 without a byte order mark/);
  refused(Buffer.from("\uFEFFA=1\nB=\uD800", "utf16le"), /line 2 is not UTF-8/);
  refused(Buffer.from("\uFEFFA=1", "utf16le").subarray(0, -1), /line 1 is not UTF-8/);
  refused(Buffer.from("A=1\nB=\0"), /line 2 has a NUL byte/);
});

test("rejects an argument that is not UTF-8 instead of garbling it", () => {
  const program = fileURLToPath(new URL("../../../../deploy/cli/main.ts", import.meta.url));
  const run = (letter: string): string => {
    const script = `exec "$0" "$1" service create --env "X=$(printf 'Gr${letter}n')" --name`;
    return spawnSync("sh", ["-c", script, process.execPath, program], { encoding: "utf8" }).stderr;
  };
  assert.match(run("\\374"), /^"X=Gr\uFFFDn" is not UTF-8: /);
  assert.doesNotMatch(run("\\303\\274"), /UTF-8/);
});
