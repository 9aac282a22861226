// A stack's volume fails over by itself when its home is cut off, and moves back without loss when a host shuts down.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { stringify } from "yaml";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { isAlive, running } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { untilPasses } from "../support/time/until-passes.ts";
import { valuesOf } from "../support/docs/metrics.ts";
import { isFrozen, untilProtected } from "./support/protection.ts";

const lab = await openTestLab({ name: "auto", managers: 3, workers: 0, metrics: true });
const WRITER =
  '/httpd & trap "echo stopped >> /data/rows; exit" TERM; while echo row >> /data/rows; do sleep 0.5; done';
const STACK = {
  services: {
    db: {
      image: "tsswarm/demo:1",
      command: ["sh", "-c", WRITER],
      ports: ["8080:80"],
      volumes: ["data:/data"],
      deploy: { placement: { constraints: ["node.hostname!=m1"] } },
    },
  },
  volumes: {
    data: { driver_opts: { size: "256M", replicas: 2, "replica-interval": "10s", "failover-max-loss": "1m" } },
  },
};
const CURL_REFUSED = 7;

const rowsOf = ({ status }: NormalizedTask) => readFileSync(`/proc/${status.container?.pid}/root/data/rows`, "utf8");

test("the standby takes over from a frozen home, whose last writes are kept in a snapshot", async () => {
  writeFileSync(`${lab.scratch}/stack.yml`, stringify(STACK));
  await lab.run("stack", "deploy", "-c", `${lab.scratch}/stack.yml`, "shop");
  const old = await running(lab, "shop_db");
  const { home, standby } = await untilProtected(lab, "shop_data");
  const connect = async () => (await lab.on(home, ["curl", "--max-time", "2", `${lab.address(home)}:8080`])).code;
  assert.equal(await connect(), 0);

  assert.match(await lab.run("volume", "ls", "--cluster"), /home +protected/);

  await lab.cut(home, "both");
  await eventually(() => isFrozen(lab, home) || undefined, undefined, { stepMs: 500 });
  const written = rowsOf(old);
  await eventually(async () => (await connect()) === CURL_REFUSED || undefined);
  const promoted = await running(lab, "shop_db", old);
  assert.equal(rowsOf(old), written);

  await lab.heal(home);
  const id = await lab.until(
    (view) => view.volumes("shop_data").find((copy) => copy.lostWrites)?.lostWrites?.snapshotId || undefined,
  );
  await eventually(async () => (await lab.run("alert", "ls")).includes(`Snapshot ${id} on ${home}`) || undefined);
  // The leader makes the list, and the node has only just been reconnected.
  let path = "";
  await untilPasses(async () => {
    const listed = await lab.tsswarm(home, ["volume", "snapshots", "shop_data", "--format", "{{.ID}} {{.Path}}"]);
    path = new RegExp(`^${id} (.*)`, "m").exec(listed.stdout)?.[1] ?? assert.fail(listed.stdout + listed.stderr);
  });
  assert.deepEqual([readFileSync(`${path}/rows`, "utf8"), isAlive(old)], [written, false]);
  assert.deepEqual(await untilProtected(lab, "shop_data"), { home: standby, standby: home });
  const pages = await Promise.all(
    ["m1", "m2", "m3"].map((node) => lab.http(node, `http://${lab.address(node)}:9323/metrics`)),
  );
  assert.deepEqual(valuesOf(pages.join(""), "tsswarm_volume_protected", standby), [1]);
  assert.equal(valuesOf(pages.join(""), "tsswarm_volume_failover_timestamp_seconds", home).length, 1);

  assert.equal((await lab.tsswarm(standby, ["system", "shutdown"])).code, 0);
  await lab.powerOff(standby);
  assert.match(rowsOf(await running(lab, "shop_db", promoted)), /^(row\n)+stopped\n(row\n)*$/);
});
