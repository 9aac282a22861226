// A node that forwards for its tasks still accepts router advertisements, but never from a task. Runs in its own
// network namespace.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { MeshLab, inside } from "./support/mesh-lab.ts";
import { inOwnNetwork } from "./support/own-network.ts";

function tests(): void {
  test("a node still accepts router advertisements, except on task-facing devices", async (t) => {
    const dir = mkdtempSync(join(tmpdir(), "tsswarm-routers-"));
    const lab = await MeshLab.start({ nodes: 1, dir });
    t.after(async () => {
      await lab.stop();
      rmSync(dir, { recursive: true, force: true });
    });
    lab.publish("web", "8080");
    const { host } = lab.node(1);
    await lab.addTask("web", lab.node(1));
    await lab.apply();
    assert.equal(inside(host, "cat /proc/sys/net/ipv6/conf/default/accept_ra"), "2\n");
    assert.equal(inside(host, "cat /proc/sys/net/ipv6/conf/tsm0/accept_ra"), "0\n");
  });
}

await inOwnNetwork({ url: import.meta.url, mounts: true }, tests);
