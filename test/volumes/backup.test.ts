// Backups and restores through the CLI, on real nodes with restic, a directory and an S3 server.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { serveS3 } from "./support/rclone.ts";

const lab = await openTestLab({ name: "backup", managers: 3, workers: 1 });
const { netns } = labNodePaths(lab.lab.name, "m1");
const s3 = await serveS3({ dir: `${lab.scratch}/s3`, namespace: netns, address: `${lab.address("m1")}:9000` });
after(() => s3.stop());

const PASSPHRASE = "correct horse battery staple";
const ALERTS = `${lab.scratch}/alerts`;
const RECEIVER = `require("node:http").createServer((request, response) => request
  .on("data", (data) => require("node:fs").appendFileSync(process.argv[1], data))
  .on("end", () => response.end())).listen(9001)`;
const receiver = spawn("nsenter", [`--net=/run/netns/${netns}`, "--", process.execPath, "-e", RECEIVER, ALERTS]);
after(() => receiver.kill());

const STACK = `services:
  db:
    image: tsswarm/demo:1
    command: [sh, -c, "printf x >> /db/rows; exec sleep 1000"]
    stop_grace_period: 100ms
    volumes: [data:/db]
    deploy: {placement: {constraints: [node.labels.db==yes]}}
volumes:
  data:
`;
const SCHEDULE = '    x-tsswarm: {backup: {destination: bucket, schedule: "* * * * *", keep: {last: 1}}}\n';

/** The backup that retention must keep. */
let manualId = "";

function file(name: string, text: string): string {
  writeFileSync(`${lab.scratch}/${name}`, text);
  return `${lab.scratch}/${name}`;
}

const read = (path: string): string => (existsSync(path) ? readFileSync(path, "utf8") : "");
const rowsFile = (node: string, volume = "shop_data"): string =>
  `${labNodePaths(lab.lab.name, node).stateDir}/volumes/${volume}/_data/rows`;
const volume = (line: string): Promise<string> => lab.run("volume", ...line.split(" "));
const deploy = (text: string, ...flags: readonly string[]): Promise<string> =>
  lab.run("stack", "deploy", ...flags, "-c", file("stack.yml", text), "shop");

async function until(look: () => Promise<string> | string, expected: RegExp): Promise<void> {
  let seen = "";
  await eventually(
    async () => (expected.test((seen = await look())) ? true : undefined),
    () => `${expected} in: ${seen}`,
    { stepMs: 500 },
  );
}

async function fails(line: string, expected: RegExp): Promise<void> {
  const { code, stderr } = await lab.tsswarm(lab.entryNode, ["volume", ...line.split(" ")]);
  assert.match(stderr, expected);
  assert.equal(code, 1);
}

test("destinations are opened before they are stored", async () => {
  mkdirSync(`${lab.scratch}/disk`);
  const passphrase = `--passphrase-file ${file("passphrase", `${PASSPHRASE}\n`)}`;
  const bucket = `bucket s3://${s3.bucket}/prod --endpoint ${s3.endpoint} --access-key-id ${s3.accessKeyId} ${passphrase}`;
  await fails(`destination add ${bucket} --secret-access-key-file ${file("wrong", "wrong")}`, /credentials|access/i);
  await Promise.all([
    volume(`destination add ${bucket} --secret-access-key-file ${file("secret", s3.secretAccessKey)}`),
    volume(`destination add disk ${lab.scratch}/disk ${passphrase}`),
  ]);
  assert.equal(await volume("destination ls -q"), "bucket\ndisk\n");
});

test("a backup to a directory can be restored beside the running service", async () => {
  await lab.run("node", "update", "--label-add", "db=yes", "w1");
  await deploy(STACK);
  await until(() => read(rowsFile("w1")), /^x$/);
  const id = await volume("backup shop_data --to disk -q");
  assert.equal(await volume("backups shop_data -q --from disk"), id);
  await fails("restore shop_data --from disk --overwrite", /task shop_db\.1 uses volume shop_data/);
  const asCopy = "restore shop_data --from disk --as copy --node m2";
  await fails(asCopy, /placement of service shop_db, which excludes node m2/);
  await lab.run("node", "update", "--label-add", "db=yes", "m2");
  await volume(asCopy);
  await lab.run("node", "update", "--label-rm", "db", "m2");
  assert.equal(read(rowsFile("m2", "copy")), "x");
});

test("a stack file adds a schedule without restarting the task, and the leader is killed", async () => {
  const [task] = await lab.untilRunning("shop_db", 1);
  manualId = (await volume("backup shop_data --to bucket -q")).trim();
  writeFileSync(rowsFile("w1"), "new");
  await deploy(STACK + SCHEDULE);
  assert.equal((await lab.untilRunning("shop_db", 1))[0]?.id, task?.id);
  await fails("destination rm bucket", /remove the schedules of shop_db/);
  await lab.kill("m1");
  lab.entryNode = "m2";
  await until(async () => (await lab.tsswarm("m2", ["node", "ls"])).stdout, /m[23] .*Leader/);
});

test("a failed backup raises an alert, and the next success clears the failure", async () => {
  await lab.run("swarm", "update", "--webhook", `http://${lab.address("m1")}:9001/`);
  renameSync(`${lab.scratch}/disk`, `${lab.scratch}/unmounted`);
  await fails("backup shop_data --to disk", /the backup of volume shop_data failed: on node w1: /);
  await until(() => read(ALERTS), /backup-failed/);
  renameSync(`${lab.scratch}/unmounted`, `${lab.scratch}/disk`);
  await volume("backup shop_data --to disk");
  assert.equal(await volume("backups --schedules --from disk --format {{.Status}}"), "ok\n");
});

test("the cluster's state is backed up, and no event shows a secret", async () => {
  const id = await volume("backup --cluster-state --to bucket -q");
  assert.equal(await volume("backups --cluster-state -q --from bucket"), id);
  const events = await lab.run("events", "--since", "1h", "--until", "0s", "--format", "json");
  assert.match(events, /backup_destination/);
  for (const secret of [PASSPHRASE, s3.secretAccessKey]) assert.ok(!events.includes(secret));
});

test("the schedule runs under the new leader, and retention follows", async () => {
  const newer = new RegExp(`^(?!${manualId})\\w+\\n$`);
  await until(() => volume("backups shop_data --schedules --from bucket --format {{.LastBackupID}}"), newer);
  const first = (await volume("backups shop_data --schedules --from bucket --format {{.LastBackupID}}")).trim();
  await until(
    () => volume("backups shop_data --from bucket -q"),
    new RegExp(`^(?!${first})\\w+\\n${manualId.trim()}\\n$`),
  );
  await deploy(STACK, "--yes");
  await until(() => volume("backups shop_data --schedules --from bucket --format {{.Schedule}}"), /^(none\n)?$/);
});

test("after its node is lost, the volume is restored where the waiting task then starts", async () => {
  await lab.powerOff("w1");
  await lab.run("node", "update", "--label-add", "db=yes", "m3");
  await lab.run("node", "rm", "--force", "w1");
  assert.match(await volume("restore shop_data"), /Restored volume shop_data on m3\. It is the home of shop_db\./);
  await until(() => read(rowsFile("m3")), /^newx$/);
});
