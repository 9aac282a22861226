// A volume that the preceding release shared through `volumes_from` gets the files of the first image after the upgrade.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { DEMO } from "../cluster/support/network-probes.ts";
import { type Command, MixedLab } from "./support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "from", managers: 1, workers: 0 });
const dir = `${mixed.lab.scratch}/shop`;
const deploy = { update_config: { monitor: "100ms" } };
const services = {
  running: { build: { args: { DIR: "/a" } }, deploy },
  exited: { build: { args: { DIR: "/b" } }, command: "true", deploy },
  web: { image: DEMO, volumes_from: ["running", "exited"], deploy },
};

function up(by: Command, code: string): Promise<string> {
  writeFileSync(`${dir}/Dockerfile`, `FROM ${DEMO}\nARG DIR\nRUN mkdir $DIR && echo ${code} >$DIR/code\nVOLUME $DIR`);
  return by("m1", "up", "-f", `${dir}/compose.yml`);
}

test("a shared volume follows its owner's image, whether the owner runs or has exited", async () => {
  mkdirSync(dir);
  writeFileSync(`${dir}/compose.yml`, JSON.stringify({ services }));
  await up(mixed.earlier, "one");
  await mixed.earlier("m1", "exec", "shop_web.1", "sh", "-c", "echo saved >/a/upload");
  await mixed.upgrade("m1");
  await up(mixed.current, "two");
  const seen = await mixed.current("m1", "exec", "shop_web.1", "cat", "/a/code", "/b/code", "/a/upload");
  assert.equal(seen, "two\ntwo\nsaved\n");
});
