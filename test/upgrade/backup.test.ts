// This version restores an earlier release's backup. The earlier release rejects one of a migrated cluster.

import assert from "node:assert/strict";
import { test } from "node:test";
import { VERSION } from "../../proto/model/levels.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { assertOnlyIndexesRose, untilOldBehaviorIsRecorded } from "./support/migrated.ts";
import { type Command, MixedLab } from "./support/mixed-lab.ts";
import { passphraseFlag } from "../cluster/support/passphrase.ts";

const mixed = await MixedLab.open({ name: "back", managers: 1, workers: 1 });
const file = (of: string): string => `${mixed.lab.scratch}/${of}.backup`;
const LEAVE = ["swarm", "leave", "--force"];

function services(by: Command, node: string): Promise<string> {
  return by(node, "service", "inspect", "web", "nightly");
}

await mixed.earlier("m1", "network", "create", "-d", "overlay", "app");
const web = ["--name", "web", "--replicas", "2", "--network", "app", "--publish", "8080:80", DEMO];
await mixed.earlier("m1", "service", "create", "-d", ...web);
const nightly = ["--name", "nightly", "--mode", "replicated-job", "--schedule", "@daily", DEMO, "true"];
await mixed.earlier("m1", "service", "create", "-d", ...nightly);
await mixed.lab.untilRunning("web", 2);
const before = await services(mixed.earlier, "m1");

test("an unencrypted backup of the earlier release is restored by this version, which lists what it lacks", async () => {
  await mixed.earlier("m1", "secret", "create", "db", import.meta.filename);
  await mixed.earlier("m1", "system", "backup", "--output", file("earlier"));
  await mixed.earlier("w1", ...LEAVE);
  await mixed.replace("w1", "current");
  const { code, stderr } = await mixed.lab.tsswarm("w1", ["system", "restore", file("earlier")]);
  assert.equal(code, 0, stderr);
  assert.match(stderr, /did not include the contents of these secrets: db\./);
  mixed.lab.entryNode = "w1";
  await untilOldBehaviorIsRecorded(mixed.lab, ["web", "nightly"]);
  assertOnlyIndexesRose(await services(mixed.current, "w1"), before);
});

test("a backup of this version is rejected by the earlier release, which names the version to install", async () => {
  await mixed.current("w1", "system", "backup", "--output", file("current"), passphraseFlag(mixed.lab));
  await mixed.earlier("m1", ...LEAVE);
  await assert.rejects(
    mixed.earlier("m1", "system", "restore", file("current"), passphraseFlag(mixed.lab)),
    new RegExp(`install ${VERSION} or later`),
  );
});
