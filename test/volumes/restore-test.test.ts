// Restore tests on a real node: what the command's container can reach, and that nothing remains.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";

const lab = await openTestLab({ name: "rtest", managers: 1, workers: 0 });
const { stateDir } = labNodePaths(lab.lab.name, "m1");

const STACK = `services:
  db:
    image: tsswarm/demo:1
    command: [sh, -c, "printf x >> /db/rows; printf y > /logs/log; exec sleep 1000"]
    environment: {SLOT: "{{.Task.Slot}}"}
    userns_mode: private
    stop_grace_period: 100ms
    volumes: [data:/db, logs:/logs]
volumes:
  logs:
    driver_opts: {size: 256M}
  data:
    x-tsswarm:
      backup:
        destination: disk
        schedule: "@yearly"
        test: {schedule: "@yearly", command: "test -s /db/rows", timeout: 1m}
`;

const testOf = (volume: string, ...words: string[]): string[] => ["volume", "restore", volume, "--test", ...words];
const remains = (): string[] => ["volumes/.staged", "engine"].flatMap((dir) => readdirSync(`${stateDir}/${dir}`));

/** A removed container's directory is deleted in the background. */
async function untilClean(): Promise<void> {
  await eventually(
    () => Promise.resolve(remains().length === 0 || undefined),
    () => `the removal of ${remains().join()}`,
  );
}

async function fails(words: readonly string[], expected: RegExp): Promise<void> {
  const { code, stderr } = await lab.tsswarm("m1", words);
  assert.match(stderr, expected);
  assert.equal(code, 1);
  await untilClean();
}

/** Returns the ID of the running container of a test. */
function untilCommandRuns(except = ""): Promise<string> {
  const find = async (): Promise<string | undefined> =>
    (await lab.run("ps", "-q", "--no-trunc")).split("\n").find((id) => id !== except && remains().includes(id));
  return eventually(find, () => "the command to run", { stepMs: 500 });
}

test("the command gets the backup's files in the service's user namespace, and nothing else", async () => {
  const { scratch } = lab;
  mkdirSync(`${scratch}/disk`);
  writeFileSync(`${scratch}/passphrase`, "correct horse battery staple");
  writeFileSync(`${scratch}/stack.yml`, STACK);
  await lab.run(
    "volume",
    "destination",
    "add",
    "disk",
    `${scratch}/disk`,
    "--passphrase-file",
    `${scratch}/passphrase`,
  );
  await lab.run("stack", "deploy", "-c", `${scratch}/stack.yml`, "shop");
  await Promise.all(["shop_data", "shop_logs"].map((name) => lab.run("volume", "backup", name)));
  const checks = [
    'test "$(cat /db/rows) $SLOT" = "x 1"',
    "test ! -e /logs/log",
    "test ! -e /sys/class/net/eth0",
    'test -z "$(grep 4294967295 /proc/self/uid_map)"',
    "echo changed > /db/rows",
  ];
  assert.match(await lab.run(...testOf("shop_data", "--", "sh", "-exc", checks.join("\n"))), /passed/);
  assert.equal(readFileSync(`${stateDir}/volumes/shop_data/_data/rows`, "utf8"), "x");
  await untilClean();
  assert.match(await lab.run("volume", "backups", "--tests"), /shop_data +disk +@yearly +.* ago +in .* passed/);
});

test("a failure and a timeout report the end of the output", async () => {
  await fails(testOf("shop_data", "--", "sh", "-c", "seq 100000; exit 3"), /exited with code 3: .*99999 \| 100000\n/);
  await fails(
    testOf("shop_logs", "--timeout", "3s", "--", "sh", "-c", "cat /logs/log; sleep 1000"),
    /timeout of 3s: y\n/,
  );
  await fails(testOf("shop_data", "--", "absent"), /absent.*not found/);
});

test("a killed daemon starts the test again, and cancelling removes everything", async () => {
  await lab.run(...testOf("shop_logs", "--detach", "--", "sleep", "1000"));
  const first = await untilCommandRuns();
  await lab.kill("m1");
  await lab.start("m1");
  await untilCommandRuns(first);
  await lab.run(...testOf("shop_logs", "--cancel"));
  await untilClean();
  assert.equal(readFileSync(`${stateDir}/volumes/shop_data/_data/rows`, "utf8"), "x", "the task was never restarted");
});
