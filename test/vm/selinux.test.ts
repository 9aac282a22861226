// A Debian 13 VM whose SELinux policy is enforcing, as the worker of a lab's manager, which has no labels. Each test
// needs the ones before it.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { defined } from "../../proto/base/assert.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { setXattrOf, xattrsOf } from "../container/support/xattr.ts";
import { serveS3 } from "../volumes/support/rclone.ts";
import { must } from "./support/disks.ts";
import { PATIENCE_MS } from "./support/machine.ts";
import { INSTALL, bootMachines } from "./support/pair.ts";
import { asRoot, denials, enforce } from "./support/selinux.ts";
import { DEMO } from "./support/web-service.ts";

const UNKNOWN_LABEL = { name: "security.selinux", value: Buffer.from("system_u:object_r:foreign_t:s0\0") };

const [lab, { machines, net }] = await Promise.all([
  openTestLab({ name: "label", workers: 0, heartbeatPeriodMs: 60_000 }),
  bootMachines("debian-13-selinux", 1),
]);
const machine = defined(machines[0], "the machine");
const { netns, stateDir } = labNodePaths(lab.lab.name, "m1");
const manager = lab.address("m1");
const s3 = await serveS3({ dir: `${lab.scratch}/s3`, namespace: netns, address: `${manager}:9000` });
after(() => s3.stop());

const connect = `ip link add lab type veth peer name vm netns ${netns}; ip link set lab master br0 up
  ip -n ${netns} link set vm up; ip -n ${netns} route add ${machine.address} dev vm src ${manager}`;
await must(net.within(["sh", "-ec", connect]));
await machine.must(`ip route add ${manager} dev eth0 && mount /dev/vdb /mnt`);
await enforce(machine);

async function tsswarm(line: string): Promise<string> {
  const { code, stderr, stdout } = await lab.tsswarm("m1", line.split(" "), { timeoutMs: PATIENCE_MS });
  assert.equal(code, 0, `${line}: ${stdout}${stderr}`);
  return stdout.trim();
}

const onManager = (volume: string): string => `${stateDir}/volumes/${volume}/_data`;

/** Only one of the two files has a label. */
async function createOnManager(volume: string, options = ""): Promise<void> {
  await tsswarm(`run --rm --mount src=${volume},dst=/d${options} ${DEMO} touch /d/bare /d/foreign`);
  setXattrOf(`${onManager(volume)}/foreign`, UNKNOWN_LABEL);
}

async function checkOnMachine(volume: string): Promise<void> {
  await asRoot(machine, `tsswarm run --rm -v ${volume}:/d:Z ${DEMO} cp /d/foreign /d/new`);
  const types = `cd /var/lib/tsswarm/volumes/${volume}/_data && stat -c %C bare foreign new`;
  assert.equal(new Set((await machine.must(types)).match(/\w+_t\b/g)).size, 1);
}

test("the archive installs from root's home directory", async () => {
  assert.match(await asRoot(machine, `tar -C /root -xzf /mnt/tsswarm-*.tar.gz && ${INSTALL}`), /The daemon is running/);
  await machine.tsswarm("swarm", "join", "--token", await tsswarm("swarm join-token -q worker"), `${manager}:2377`);
});

test("a service gets its route and its published port", async () => {
  await tsswarm(`service create -q --name web --constraint node.role==worker -p 8080:80 --route a.test:80 ${DEMO}`);
  const curl = ["curl", "-fsSm10", "--noproxy", "*", "--retry", "6", "--retry-all-errors", "-H", "Host: a.test"];
  for (const port of [80, 8080])
    assert.match((await must(net.within([...curl, `http://${machine.address}:${port}/`]))).stdout, /task: web\.1/);
});

test("a built image runs in the daemon's domain, with the host's files", async () => {
  await machine.tsswarm("image", "load", "--demo");
  const output = await machine.must(`set -e
    printf 'FROM ${DEMO}\\nRUN echo built > /file' | tsswarm build -q -t built - > /dev/null
    tsswarm run --rm -v /etc:/host:ro,z built cat /file /host/debian_version /proc/self/attr/current`);
  assert.match(output, /^built\n13\..*\n.*:unconfined_execmem_t:/);
});

for (const [volume, options] of Object.entries({ plain: "", sized: ",volume-opt=size=128M" }))
  test(`a ${volume} volume moves there and back without its labels`, async () => {
    await createOnManager(volume, options);
    await tsswarm(`volume move ${volume} n1`);
    await checkOnMachine(volume);
    await tsswarm(`volume move ${volume} m1`);
    await tsswarm(`run --rm -v ${volume}:/d ${DEMO} test -e /d/new`);
    assert.deepEqual(xattrsOf(`${onManager(volume)}/new`), []);
  });

test("each node restores the other's backup without its labels", async () => {
  const secret = `${lab.scratch}/secret`;
  writeFileSync(secret, s3.secretAccessKey);
  const keys = `--access-key-id ${s3.accessKeyId} --secret-access-key-file ${secret} --passphrase-file ${secret}`;
  await tsswarm(`volume destination add bucket s3://${s3.bucket} --endpoint ${s3.endpoint} ${keys}`);
  await createOnManager("saved");
  await tsswarm("volume backup saved");
  await tsswarm("volume restore saved --as there --node n1");
  await checkOnMachine("there");
  await tsswarm("volume backup there");
  await tsswarm("volume restore there --as back --node m1");
  assert.deepEqual(xattrsOf(`${onManager("back")}/new`), []);
});

test("the Debian package takes over the running task", async () => {
  const running = await asRoot(machine, "tsswarm ps -q");
  assert.notEqual(running, "");
  await asRoot(machine, `systemctl stop tsswarmd && ${INSTALL} --remove && dpkg -i /mnt/tsswarm_*.deb`);
  assert.equal(await asRoot(machine, "tsswarm ps -q"), running);
});

test("the policy denied nothing", async () => {
  assert.deepEqual(await denials(machine), []);
});
