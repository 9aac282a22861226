// What an outside client of a published port sees when the node of one task goes silent and nothing withdraws it.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { MeshLab, inside, sh } from "./support/mesh-lab.ts";
import { inOwnNetwork } from "./support/own-network.ts";

function tests(): void {
  test("a retransmitted SYN reaches the other task over IPv4 and IPv6, and idle connections stay", async (t) => {
    const dir = mkdtempSync(join(tmpdir(), "tsswarm-mesh-"));
    const lab = await MeshLab.start({ nodes: 2, dir });
    t.after(async () => {
      await lab.stop();
      rmSync(dir, { recursive: true, force: true });
    });
    const entry = lab.node(1);
    lab.publish("web", "8080");
    const live = await lab.addTask("web", entry);
    await lab.apply();
    const idle = await lab.client.open({ host: entry.address.v4, port: 8080 });
    await lab.addTask("web", lab.node(2));
    await lab.apply();
    sh("ip link set node2 nomaster");

    const callTwice = async (host: string): Promise<readonly (string | undefined)[]> => {
      const call = async () => (await lab.client.call({ host, port: 8080, withinMs: 6_000 })).split(" ")[0];
      return [await call(), await call()];
    };
    const names = await Promise.all(Object.values(entry.address).map(callTwice));
    assert.deepEqual(names.flat(), [live.name, live.name, live.name, live.name]);
    assert.equal(await lab.client.say({ connection: idle.connection, text: "still here" }), "still here");
    assert.match(inside(entry.host, "nft list table inet tsm"), /syn_sent : 2s?\b/);
    assert.deepEqual(await lab.repair(entry), []);
  });
}

await inOwnNetwork({ url: import.meta.url, mounts: true }, tests);
