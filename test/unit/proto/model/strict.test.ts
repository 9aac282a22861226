// The strict checks: their parser, the daemon's flag and their page.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parseDaemonOptions } from "../../../../deploy/daemon/settings/options.ts";
import { STRICT_CHECKS, parseStrict } from "../../../../proto/model/strict.ts";
import { ROOT } from "../../../support/source-tree.ts";

const ALL = Object.keys(STRICT_CHECKS).sort();

test("checks are named in lists, or all at once", () => {
  assert.deepEqual([...parseStrict([""])], []);
  assert.deepEqual([...parseStrict(["pids-limit, link-local", "pids-limit"])], ["link-local", "pids-limit"]);
  assert.deepEqual([...parseStrict(["all"])], ALL);
  for (const name of ["pids", "constructor"])
    assert.throws(() => parseStrict(["all", name]), new RegExp(`invalid strict check "${name}": .*pids-limit`));
});

test("the daemon has no check on unless --strict names it", () => {
  assert.deepEqual([...parseDaemonOptions([]).strict], []);
  const { strict } = parseDaemonOptions(["--strict", "pids-limit", "--strict", "link-local"]);
  assert.deepEqual([...strict], ["link-local", "pids-limit"]);
});

test("the daemon does not claim the checks that only the CLI applies", () => {
  const { strict } = parseDaemonOptions(["--strict", "all"]);
  const left = [...parseStrict(["all"])].filter((name) => !strict.has(name));
  assert.deepEqual(left, ["build-privileges", "compose-paths"]);
  assert.throws(() => parseDaemonOptions(["--strict", "all,compose-paths"]), /"compose-paths" .*TSSWARM_STRICT/);
});

test("the reference has a row for each check", () => {
  const page = readFileSync(join(ROOT, "docs/reference/strict.md"), "utf8");
  assert.deepEqual([...page.matchAll(/^\| `([a-z-]+)` \|/gm)].map(([, name]) => name).sort(), ALL);
});

test("the name of a check that has become the default is still accepted", () => {
  assert.deepEqual([...parseStrict(["backup-encryption,link-local"])], ["link-local"]);
});
