// Tests the daemon's flags for container defaults and the image sharing port.

import assert from "node:assert/strict";
import { test } from "node:test";
import { parseDaemonOptions } from "../../../../deploy/daemon/options.ts";

test("parses default ulimits as docker does, with the last of a name winning, and rejects invalid ones", () => {
  const flags = (...texts: readonly string[]): readonly string[] => texts.flatMap((text) => ["--default-ulimit", text]);
  assert.deepEqual(parseDaemonOptions([]).defaultUlimits, []);
  assert.deepEqual(parseDaemonOptions(flags("nofile=1:2", "core=-1", "nofile=1024:524288")).defaultUlimits, [
    { name: "nofile", soft: 1024, hard: 524_288 },
    { name: "core", soft: -1, hard: -1 },
  ]);
  assert.throws(() => parseDaemonOptions(flags("files=1")), /invalid ulimit "files": it must be one of .*nofile/);
  assert.throws(() => parseDaemonOptions(flags("nofile=3:2")), /soft limit 3 is above the hard limit 2/);
  assert.throws(() => parseDaemonOptions(flags("nofile")), /NAME=SOFT\[:HARD\]/);
});

test("the image port defaults to 7946, and can be changed or disabled", () => {
  assert.equal(parseDaemonOptions([]).imagePort, 7_946);
  assert.equal(parseDaemonOptions(["--image-port", "0"]).imagePort, 0);
  assert.throws(() => parseDaemonOptions(["--image-port", "70000"]), /invalid --image-port "70000"/);
});
