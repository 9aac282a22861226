// What the daemon warns about at startup.

import assert from "node:assert/strict";
import { test } from "node:test";
import { parseDaemonOptions } from "../../../../deploy/daemon/settings/options.ts";
import { securityWarnings } from "../../../../deploy/daemon/settings/security-warnings.ts";

const warnings = (line: string): string => securityWarnings(parseDaemonOptions(line.split(" "))).join("\n");

test("--strict is accepted with any check, and the defaults cause no warning", () => {
  assert.equal(warnings("--strict link-local,pids-limit --strict all"), "");
  const defaults = parseDaemonOptions([]);
  assert.deepEqual(parseDaemonOptions(["--strict", "pids-limit"]), defaults);
  assert.deepEqual(parseDaemonOptions(["--strict", "all"]), { ...defaults, blocksInheritedMetadata: true });
});

test("Docker's TLS listener is said to give root access", () => {
  assert.match(warnings("--strict all -H tcp://127.0.0.1:2376 --tlsverify"), /--tlscacert signed has root access/);
});
