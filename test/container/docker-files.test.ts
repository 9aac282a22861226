// The files that Docker adds to every container's root besides mounts, which some programs look for.

import assert from "node:assert/strict";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";

import { Harness } from "./support/harness.ts";

const harness = new Harness();
after(() => harness.close());

const LOOK = ["sh", "-c", "readlink /etc/mtab; grep -c ' / ' /etc/mtab; stat -c '%F %s %a' /.dockerenv"];

test("a container has /etc/mtab and the container marker file, also with a read-only root", async () => {
  for (const readonlyRoot of [false, true]) {
    const { stdout } = await harness.run({ args: LOOK, readonlyRoot });
    assert.equal(stdout, "/proc/mounts\n1\nregular empty file 0 755\n");
  }
});

test("keeps what an image or a mount has at those paths", async () => {
  const own = join(harness.bed.base, "own");
  mkdirSync(join(own, "etc"), { recursive: true });
  symlinkSync("/own/list", join(own, "etc/mtab"));
  const layers = [own, harness.bed.layer];
  assert.equal((await harness.run({ args: ["readlink", "/etc/mtab"], layers })).stdout, "/own/list\n");
  const source = join(harness.bed.base, "list");
  writeFileSync(source, "mine\n");
  const mount = { destination: "/etc/mtab", type: "bind", source, options: ["rbind"] };
  assert.equal((await harness.run({ args: ["cat", "/etc/mtab"], mounts: [mount] })).stdout, "mine\n");
  // Nothing is written to a host directory that is mounted over /etc.
  const etc = join(harness.bed.base, "etc");
  mkdirSync(etc);
  const over = { destination: "/etc", type: "bind", source: etc, options: ["rbind"] };
  assert.equal((await harness.run({ args: ["ls", "-A", "/etc"], mounts: [over] })).stdout, "");
});
