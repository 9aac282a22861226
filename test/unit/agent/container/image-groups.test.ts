// Tests that group names resolve in the image, never on the host.

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { groupIds } from "../../../../agent/container/spec/image-groups.ts";

const dir = mkdtempSync(join(tmpdir(), "tsswarm-groups-"));
after(() => rmSync(dir, { recursive: true, force: true }));

function layer(name: string, groups?: string): string {
  const path = join(dir, name);
  mkdirSync(join(path, "etc"), { recursive: true });
  if (groups !== undefined) writeFileSync(join(path, "etc", "group"), groups);
  return path;
}

test("keeps numeric groups, and looks up names in the topmost layer that has a group file", async () => {
  const layers = [layer("top"), layer("middle", "audio:x:29:\nvideo:x:44:root\n"), layer("bottom", "audio:x:1:\n")];
  assert.deepEqual(await groupIds(["7", "audio", "video"], { ref: "web:1", layers }), ["7", "29", "44"]);
  assert.deepEqual(await groupIds(["7"], { ref: "web:1", layers: [] }), ["7"]);
  await assert.rejects(groupIds(["disk"], { ref: "web:1", layers }), {
    code: "InvalidArgument",
    message: /^Unable to find group disk: no matching entries in the group file of image web:1/,
  });
});

test("does not follow a symlink, which could point outside the image", async () => {
  const linked = join(dir, "linked");
  mkdirSync(join(linked, "etc"), { recursive: true });
  symlinkSync("/etc/group", join(linked, "etc", "group"));
  await assert.rejects(groupIds(["root"], { ref: "web:1", layers: [linked] }), { code: "InvalidArgument" });
  const outer = join(dir, "outer");
  mkdirSync(outer);
  symlinkSync("/etc", join(outer, "etc"));
  await assert.rejects(groupIds(["root"], { ref: "web:1", layers: [outer] }), { code: "InvalidArgument" });
});
