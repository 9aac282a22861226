// Upgrades a router while slow requests are in flight. Each release brings its own HAProxy.

import assert from "node:assert/strict";
import { readlinkSync } from "node:fs";
import { test } from "node:test";
import { sendCommand, WORKER_SOCKET } from "../../agent/router/process/master-socket.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { bound, eventually } from "../cluster/support/timeouts.ts";
import { underLoad } from "../http/support/http-client.ts";
import { bundledHaproxyPath } from "../http/support/programs.ts";
import { routerDir, statusOf } from "../http/support/route-probes.ts";
import { MixedLab } from "./support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "hupg", managers: 1, workers: 0 });
const { current, earlier, lab } = mixed;
const directory = routerDir(lab, "m1");
const HEALTH = ["--health-cmd=wget -qO- http://127.0.0.1/health", "--health-interval=500ms", "--update-monitor=0s"];
const ROUTE = "--route=shop.test:80,tls=internal,http=allow";
await earlier("m1", "service", "create", "-q", "--no-resolve-image", "--name=shop", ROUTE, ...HEALTH, DEMO);
const earlierProgram = readlinkSync(`${directory}/haproxy`);

/** Undefined during a reload. */
async function worker(): Promise<string | undefined> {
  const info = await sendCommand({ directory, socket: WORKER_SOCKET, line: "show info" }, bound()).catch(() => "");
  return /^Pid: (\d+)$/m.exec(info)?.[1];
}

test("the new release's HAProxy takes over without a failed request, and follows an update", async () => {
  assert.notEqual(earlierProgram, bundledHaproxyPath());
  const old = await eventually(worker);
  await underLoad(
    async () => assert.equal(await statusOf(lab, { node: "m1", host: "shop.test", path: "/sleep?ms=300" }), "200"),
    async () => {
      await mixed.upgrade("m1");
      await eventually(async () => ((await worker()) ?? old) !== old || undefined);
      assert.equal(readlinkSync(`${directory}/haproxy`), bundledHaproxyPath());
      await current("m1", "service", "update", "-q", "--force", "shop");
    },
  );
});
