// Control characters in what the daemon returns are escaped on a terminal, and unchanged in a pipe.

import assert from "node:assert/strict";
import { PassThrough, Readable } from "node:stream";
import { test } from "node:test";
import { CapsulesMessage } from "../../../../proto/gen/control.ts";
import { runCommand } from "../../../support/cli/run-command.ts";
import { bufferedText } from "../../../support/buffered-text.ts";

const TEXT = "a\x1b]0;title\x07\x1b[8m\x9bb";
const ESCAPED = String.raw`a\x1b]0;title\x07\x1b[8m\u009bb`;
const CAPSULE = { taskId: "t1", taskName: TEXT, error: TEXT, log: [{ data: Buffer.from(`${TEXT}\r`) }] };

async function output(words: readonly string[], isTTY: boolean): Promise<string> {
  const stdout = Object.assign(new PassThrough(), { isTTY });
  const capsules = () => Readable.from([CapsulesMessage.fromPartial({ capsules: [{ capsule: CAPSULE }] })]);
  const { code, err } = await runCommand(["capsule", ...words], { stdout, control: { capsules } });
  assert.equal(code, 0, err);
  return bufferedText(stdout);
}

for (const line of ["inspect --pretty t1", "inspect --format {{.Err}} t1", "ls --format {{.Name}}"])
  test(`capsule ${line}`, async () => {
    const [shown, piped] = [await output(line.split(" "), true), await output(line.split(" "), false)];
    assert.ok(piped.includes(TEXT));
    assert.equal(shown, piped.replaceAll(TEXT, ESCAPED));
  });

test("JSON on a terminal has no control character, and the same value", async () => {
  const shown = await output(["inspect", "t1"], true);
  assert.ok(!shown.includes("\x9b"));
  assert.deepEqual(JSON.parse(shown), JSON.parse(await output(["inspect", "t1"], false)));
});

test("a template with colors keeps them, and nothing else", async () => {
  for (const format of ["\x1b[32m{{.Name}}", String.raw`{{printf "\x1b[32m%s" .Name}}`])
    assert.equal(await output(["ls", "--format", format], true), "\x1b[32ma\\x1b]0;title\\x07\x1b[8m\\u009bb\n");
});
