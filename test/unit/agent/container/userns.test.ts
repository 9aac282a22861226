// Which containers get a user namespace, and with which range of IDs.

import assert from "node:assert/strict";
import { test } from "node:test";
import { idMapFor } from "../../../../agent/container/userns/node.ts";
import { DEFAULT_ID_MAP, remapRange } from "../../../../agent/container/userns/range.ts";

const FILES: Readonly<Record<string, string>> = {
  "/etc/passwd": "root:x:0:0::/:/bin/sh\nann:x:1000:1000::/:/bin/sh\n",
  "/etc/group": "staff:x:50:\n",
  "/etc/subuid":
    "1000:100000:70000\nann:900000:65536\nlow:0:65536\nfew:200000:1000\nlone:300000:65536\nfar:4294967000:65536",
  "/etc/subgid": "ann:200000:65536\n50:500000:80000\n",
};

const rangeOf = (remap: string, files = FILES): Promise<unknown> =>
  remapRange(remap, (path) => Promise.resolve(files[path] ?? ""));

test("--userns-remap takes the first range of a user and a group, by name or ID", async () => {
  for (const user of ["ann", "1000"])
    assert.deepEqual(await rangeOf(user), { uid: 100_000, gid: 200_000, size: 65_536 });
  assert.deepEqual(await rangeOf("ann:staff"), { uid: 100_000, gid: 500_000, size: 70_000 });
});

test("default is dockerd's range if there is one, and otherwise the built-in one", async () => {
  assert.deepEqual(await rangeOf("default"), DEFAULT_ID_MAP);
  const line = "dockremap:231072:65536\n";
  const docker = { "/etc/subuid": line, "/etc/subgid": line };
  assert.deepEqual(await rangeOf("default", docker), { uid: 231_072, gid: 231_072, size: 65_536 });
});

test("rejects a range that is missing, too small or overlaps the host's accounts", async () => {
  await assert.rejects(rangeOf("bob"), /\/etc\/subuid has no range for bob/);
  await assert.rejects(rangeOf("lone"), /\/etc\/subgid has no range for lone/);
  for (const user of ["low", "few", "far"]) await assert.rejects(rangeOf(`${user}:staff`), /at least 65536 IDs/);
  for (const text of ["a:b:c", ":a", "a:"]) await assert.rejects(rangeOf(text), /default, USER or USER:GROUP/);
});

test("a container's mode overrides the node's default", () => {
  const idMap = { uid: 100_000, gid: 100_000, size: 65_536 };
  const mapsOn = (isDefault: boolean): unknown =>
    ["", "private", "host"].map((mode) => idMapFor(mode, { idMap, isDefault, obstacle: undefined }));
  assert.deepEqual(mapsOn(false), [undefined, idMap, undefined]);
  assert.deepEqual(mapsOn(true), [idMap, idMap, undefined]);
  assert.throws(() => idMapFor("auto", undefined), /invalid user namespace mode "auto"/);
});
