// A database that a failed create or first deploy has initialized is gone when the corrected one starts.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { Project } from "./support/project.ts";

const lab = await openTestLab({ name: "first", workers: 0 });
/** Stores the password at the first start only, and fails with a wrong one. */
const SCRIPT = "[ -e /db/password ] || env | grep PASSWORD >/db/password; grep right /db/password && exec /httpd";

test("up succeeds after a first up that was rolled back", async () => {
  const files = (PASSWORD: string): Readonly<Record<string, string>> => {
    const deploy = { update_config: { monitor: "1s" }, restart_policy: { delay: "100ms" } };
    const db = {
      image: "tsswarm/demo:1",
      entrypoint: ["sh", "-c", SCRIPT],
      volumes: ["/db"],
      environment: { PASSWORD },
    };
    return { "compose.yml": JSON.stringify({ services: { db: { ...db, deploy } } }) };
  };
  const shop = new Project(lab, "shop", files("wrong"));
  assert.match((await shop.tsswarm(["up"])).stderr, /rolled back/);
  shop.write(files("right"));
  await shop.run("up");
  assert.equal(await shop.exec("db", "cat /db/password"), "PASSWORD=right\n");
});

test("service create succeeds after one that failed, and a later failure keeps the data", async () => {
  const create = async (password: string, script = SCRIPT): Promise<number | null> => {
    const flags = ["--name", "db", "--mount", "dst=/db", "--restart-delay", "100ms", "-e", `PASSWORD=${password}`];
    const words = ["service", "create", ...flags, "--entrypoint", "sh", "tsswarm/demo:1", "-c", script];
    return (await lab.tsswarm("m1", words)).code;
  };
  assert.deepEqual([await create("wrong"), await create("right")], [1, 0]);
  await lab.run("service", "rm", "db");
  assert.deepEqual([await create("wrong", "false"), await create("wrong")], [1, 0]);
});
