// Tests the exit status of `system backup`.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { runCommand } from "../../../../support/cli/run-command.ts";

test("a backup that lacks project files is written, and the command exits with 1", async () => {
  const whole = { chunk: Buffer.from("tsswarm backup\n") };
  const lacking = { chunk: new Uint8Array(), warning: "project files are NOT in this backup" };
  const backUp = (...pieces: readonly object[]) =>
    runCommand(["system", "backup", "-o", "-", "--passphrase-file", "-"], {
      stdin: Readable.from([Buffer.from("open sesame")]),
      local: { backup: () => Readable.from(pieces) },
    });
  assert.partialDeepStrictEqual(await backUp(whole), { code: 0, out: "tsswarm backup\n", err: "" });
  assert.partialDeepStrictEqual(await backUp(whole, lacking), {
    code: 1,
    out: "tsswarm backup\n",
    err: "WARNING: project files are NOT in this backup.\n",
  });
});

test("no backup is written without a passphrase", async () => {
  const local = { backup: () => Readable.from([{ chunk: Buffer.from("tsswarm backup\n") }]) };
  const { code, err, out } = await runCommand(["system", "backup", "-o", "-"], { local });
  assert.deepEqual([code, out], [1, ""]);
  assert.match(err, /must be encrypted: .*--passphrase-file FILE/);
});
