// The safe defaults on stock Debian 12: Linux 6.1, its WireGuard, cgroup v2, AppArmor and ufw. A lab node is the VM's
// peer. The tests build on each other in order.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { writeFileSync } from "node:fs";
import { afterEach, test } from "node:test";
import { DEFAULT_ID_MAP } from "../../agent/container/userns/range.ts";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import type { Ran } from "../cluster/support/program.ts";
import { type TestLab, openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { framesOf } from "../security/support/frames.ts";
import { must, writePackages } from "./support/disks.ts";
import { PEER, connectPeer } from "./support/lab-peer.ts";
import { PATIENCE_MS } from "./support/machine.ts";
import { bootMachines } from "./support/pair.ts";
import { RECIPES } from "./support/systems.ts";
import { DEMO } from "./support/web-service.ts";

const SLOWLY = { boundMs: PATIENCE_MS / 5, stepMs: 1000 };
const INIT = "swarm init --dispatcher-heartbeat 60s --advertise-addr";
const TOOL = "--mount type=bind,src=/opt/send-as,dst=/send-as,readonly";
const OTHER = { mac: "02:00:00:00:00:09", v4: "198.51.100.9", v6: "2001:db8::9" };
const MOCK = "169.254.201.9";
const BLOCKED = /4797\/udp is blocked/;
const STACK = `
services:
  app:
    image: ${DEMO}
    user: "1000"
    command: [sleep, "9999"]
    secrets: [key]
    deploy: { placement: { constraints: [node.role==worker] } }
secrets:
  key: { file: ./key }
`;

const opened = Promise.withResolvers<TestLab>();
const { machines, net } = await bootMachines("debian-12-ufw", 1, async ([vm = assert.fail()], dir) => {
  await writePackages(`${dir}/packages`, RECIPES["debian-12-ufw"]);
  await must(["gcc", "-static", "-o", `${dir}/send-as`, `${import.meta.dirname}/../security/support/send-as.c`]);
  // Opening a lab blocks downloads, which the system and the package may need.
  opened.resolve(await openTestLab({ name: "stock", workers: 0 }));
  const images = `${labNodePaths((await opened.promise).lab.name, "m1").stateDir}/images`;
  await eventually(async () => (await must(["ls", `${images}/content/incoming`])).stdout === "" || undefined);
  await vm.editDisk(`install -d -m 700 var/lib/tsswarm; cp --archive ${images} var/lib/tsswarm; cp ${dir}/send-as opt
    cp ${dir}/packages/tsswarm_*_amd64.deb root/tsswarm.deb; chroot . dpkg -i /root/tsswarm.deb`);
});
const [machine = assert.fail()] = machines;
const lab = await opened.promise;
await connectPeer(lab, net);
// The first ports are those on which tests reach the VM.
await machine.must(`ufw allow 1024:1026,2377,7946,7947/tcp && ufw --force enable && systemctl start tsswarmd`);
await machine.forwardDockerApi();

afterEach(async (t) => {
  if (!t.passed) console.log(await machine.must("journalctl --unit 'tsswarm*' --output cat --lines 40; dmesg | tail"));
});

const onVm = (line: string, ...more: readonly string[]): Promise<string> =>
  machine.tsswarm(...line.split(" "), ...more);
const tryOnPeer = (line: string, ...more: readonly string[]): Promise<Ran> =>
  lab.tsswarm("m1", [...line.split(" "), ...more], {
    env: { TSSWARM_CONFIG_DIR: lab.scratch },
    timeoutMs: PATIENCE_MS,
  });
/** Runs a script in the VM's only container whose name starts like this. */
const inside = async (name: string, script: string): Promise<string> => onVm(`exec ${await idOf(name)} sh -ec`, script);
const idOf = async (name: string): Promise<string> => (await onVm(`ps -q -f name=^${name}`)).trim();
const pidOf = async (name: string): Promise<number> =>
  Number(await onVm(`inspect -f {{.State.Pid}} ${await idOf(name)}`));

async function onPeer(line: string, ...more: readonly string[]): Promise<string> {
  const { code, stderr, stdout } = await tryOnPeer(line, ...more);
  assert.equal(code, 0, `${line}: ${stdout}${stderr}`);
  return stdout.trim();
}

/** The ports of the VM that respond to a client outside the cluster. */
async function openPorts(): Promise<readonly number[]> {
  const ports = [8080, 8081, 8082, 8083];
  const results = await Promise.all(
    ports.map((port) => net.run(["curl", "-sf", "--noproxy", "*", "-m", "5", `http://${machine.address}:${port}/`])),
  );
  return ports.filter((_, at) => results[at]?.code === 0);
}

/** The VM itself reaches every port, which shows that only the firewall closes the others. */
async function untilOpen(...ports: readonly number[]): Promise<void> {
  const fetchAll = `for port in 8080 8081 8082 8083; do
    exec 3<>/dev/tcp/${machine.address}/$port && printf 'GET / HTTP/1.0\\r\\n\\r\\n' >&3 && grep -q 200 <&3 || exit 1; done`;
  await machine.until(`timeout 30 bash <<'END'\n${fetchAll}\nEND`, () => true);
  await eventually(
    async () => (await openPorts()).includes(ports[0] ?? 0) || ports.length === 0 || undefined,
    undefined,
    SLOWLY,
  );
  assert.deepEqual(await openPorts(), ports);
}

/** Each of the container's interfaces must send ordinary frames, and no forged one. */
async function assertFiltered(name: string, interfaces: number): Promise<void> {
  const listing = await inside(name, "ip -o link; ip -o addr");
  const links = [...listing.matchAll(/^\d+: (\w+)@.* link\/ether (\S+)/gm)];
  assert.equal(links.length, interfaces, listing);
  const checks = links.map(([, device = "", mac = ""]) => {
    const of = (family: string) => new RegExp(` ${device} +${family} ([^/]+)/.* global`).exec(listing)?.[1];
    const own = { mac, v4: of("inet") ?? assert.fail(listing), v6: of("inet6") ?? "::" };
    const frames = framesOf({ own, victim: OTHER, peer: { ...OTHER, mac: "02:00:00:00:00:08" } });
    const ordinary = [frames.own["IPv4"], frames.own["ARP"], frames.own["IPv6"]];
    const count = (list: readonly unknown[]): string =>
      `$(/send-as frames ${device} ${list.join(" ")} | grep -cx sent)`;
    return `echo ${count(ordinary)} ${count(Object.values(frames.forged))}`;
  });
  assert.equal(await inside(name, checks.join("\n")), "3 0\n".repeat(interfaces));
}

test("swarm init encrypts with the kernel's WireGuard, and a node joins once ufw allows the port", async (t) => {
  t.diagnostic(await machine.must("uname -rv"));
  await onVm(`${INIT} ${machine.address}`);
  assert.equal(await onVm("network inspect -f {{.Encrypted}} ingress"), "true\n");
  assert.match(await onVm("node inspect --pretty self"), /WireGuard:\s*kernel/);
  const token = (await onVm("swarm join-token -q worker")).trim();
  const join = `swarm join --advertise-addr ${PEER.v4} --token ${token} ${machine.address}:2377`;
  assert.match((await tryOnPeer(join)).stderr, BLOCKED);
  await machine.must("ufw allow 4797/udp");
  await onPeer(join);
  await onPeer("swarm leave");
  await onVm("swarm leave --force");
  await machine.must("ufw delete allow 4797/udp");
});

test("the VM joins once ufw allows the port", async () => {
  await onPeer(`${INIT} ${PEER.v4}`);
  const join = `swarm join --token ${await onPeer("swarm join-token -q worker")} ${PEER.v4}:2377`;
  await assert.rejects(onVm(join), BLOCKED);
  await machine.must("ufw allow 4797/udp");
  await onVm(join);
});

test("containers start on every kind of network, and ping", async () => {
  await onPeer("network create --driver overlay --attachable --ipv6 over");
  await onVm("network create --scope local --ipv6 own");
  const create = (name: string, flags: string): Promise<string> =>
    onPeer(`service create -q --name ${name} --network over ${flags} ${DEMO}`);
  await create("far", "--constraint node.role==manager -p 8083:80");
  await create("near", `--constraint node.role==worker -p 8080:80 -p published=8081,target=80,mode=host ${TOOL}`);
  await onVm(`run -d --name usual --restart always -p 8082:80 ${TOOL} ${DEMO}`);
  await onVm(`run -d --name alone --network own ${TOOL} ${DEMO}`);
  for (const name of ["usual", "alone"]) await inside(name, `ping -c 1 ${net.address}`);
  await inside("near", "ping -c 1 -4 tasks.far; ping -c 1 -6 tasks.far; wget -qO- http://far");
});

test("no interface sends forged frames", async () => {
  await assertFiltered("usual", 1);
  await assertFiltered("alone", 1);
  await assertFiltered("near", 3);
});

// Linux 6.1 deletes a chain together with its interface, and later kernels keep it.
test("an interface that is removed and added again is filtered", async () => {
  for (const step of ["connect over", "disconnect own", "connect own", "disconnect over", "connect over"])
    await onVm(`network ${step} alone`);
  await assertFiltered("alone", 2);
  await inside("alone", `ping -c 1 ${net.address}; ping -c 1 tasks.far`);
});

test("an interface that the daemon repairs is filtered", async () => {
  const ip = `nsenter -t ${await pidOf("near")} -n ip`;
  // The overlay's interface, and that of the routing mesh.
  await machine.must(`${ip} link del eth0 && ${ip} link del eth1`);
  const isRepaired = async () => (await machine.must(`${ip} -o -4 addr show up`)).match(/ eth\d /g)?.length === 3;
  await eventually(async () => (await isRepaired()) || undefined, undefined, SLOWLY);
  await assertFiltered("near", 3);
  await inside("near", "wget -qO- http://far");
});

test("containers have the AppArmor profile and the default process limit", async (t) => {
  const [threads = 0, pids = 0] = (await machine.must("cat /proc/sys/kernel/{threads-max,pid_max}"))
    .split("\n")
    .map(Number);
  const limit = Math.floor(Math.min(threads, pids) * 0.4);
  t.diagnostic(`${limit} of ${threads} threads`);
  const script = "cat /proc/self/attr/current /sys/fs/cgroup/pids.max; /send-as xdp";
  for (const name of ["usual", "near"])
    assert.equal(await inside(name, script), `tsswarm-default (enforce)\n${limit}\ndenied\n`);
});

// The mock has an address of the VM's gateway, whose namespace has no route to any other network.
test("containers on a bridge and on macvlan reach only the DNS port of a metadata service", async (t) => {
  await must(net.within(["ip", "address", "add", `${MOCK}/32`, "dev", "lo"]));
  const serve = `for (const port of [53, 80]) require("http").createServer((_, r) => r.end(port + " ")).listen(port, "${MOCK}")`;
  const [program, ...args] = net.within([process.execPath, "-e", serve]);
  const mock = spawn(program, args);
  t.after(() => mock.kill());
  const addresses = `--subnet 10.99.0.0/24 --ip-range 10.99.0.128/28 --gateway ${net.address}`;
  await onPeer(`network create -d macvlan -o parent=eth0 ${addresses} --attachable lan`);
  await onVm(`run -d --name wired --network lan ${DEMO}`);
  assert.match(await inside("wired", `ip route get ${MOCK}`), / src 10\.99\.0\./);
  const script = `for port in 53 80; do timeout 10 wget -qO- http://${MOCK}:$port || true; done 2>/dev/null`;
  for (const name of ["usual", "near", "wired"]) assert.equal(await inside(name, script), "53 ", name);
  assert.equal(await onVm(`run --rm --allow-metadata ${DEMO} sh -c`, script), "53 80 ");
  await onVm("rm -f wired");
});

test("a read-only bind of / cannot write to the host's mounts", async () => {
  await machine.must("mkdir /srv/early /srv/late && mount -t tmpfs none /srv/early && touch /srv/early/file");
  await onVm(`run -d --name reader --network none -v /:/host:ro ${DEMO} sleep 9999`);
  await machine.must("mount -t tmpfs none /srv/late");
  const script =
    "ls /host/srv/early; for dir in etc run srv/early srv/late; do ! touch /host/$dir/new || echo $dir; done";
  assert.equal(await inside("reader", script), "file\n");
  await onVm("rm -f reader");
});

test("a deployer's service runs in a user namespace, and only its user reads the private secret", async () => {
  writeFileSync(`${lab.scratch}/key`, "hidden\n", { mode: 0o600 });
  writeFileSync(`${lab.scratch}/compose.yml`, STACK);
  writeFileSync(`${lab.scratch}/context`, await onPeer("user create --role deployer --stack shop alice"));
  await onPeer(`context import alice ${lab.scratch}/context`);
  await onPeer(`--context alice stack deploy -c ${lab.scratch}/compose.yml shop`);
  assert.equal(await machine.must(`stat -c %u /proc/${await pidOf("shop_app")}`), `${DEFAULT_ID_MAP.uid + 1000}\n`);
  const script = "stat -c '%u %a' /run/secrets/key; cat /run/secrets/key";
  assert.equal(await inside("shop_app", script), "1000 600\nhidden\n");
  await assert.rejects(onVm(`exec -u 1001 ${await idOf("shop_app")} cat /run/secrets/key`), /Permission denied/);
  // BusyBox's ping needs a raw socket.
  await onVm(`exec -u 0 ${await idOf("shop_app")} ping -c 1 app`);
  await onPeer("stack rm shop");
});

test("a published port is closed until ufw allows it", async () => {
  await untilOpen();
  await machine.must("ufw allow 8080/tcp");
  await untilOpen(8080);
  // If the kernel rejected a rule of the copy, the table would only close the ports.
  assert.match(await machine.must("nft list chain ip6 tsswarm-gate ufw6-user-input"), /dport 8080 accept/);
});

test("a reboot keeps the WireGuard key, and opens no port at any time", async () => {
  const key = "sha256sum /run/tsswarm/tunnel/key";
  const before = await machine.must(key);
  const seen = new Set<number>();
  const rebooted = new AbortController();
  const watch = async (): Promise<void> => {
    while (!rebooted.signal.aborted) for (const port of await openPorts()) seen.add(port);
  };
  const reboot = async (): Promise<void> => {
    await machine.reboot();
    await untilOpen(8080);
  };
  await Promise.all([watch(), reboot().finally(() => rebooted.abort())]);
  assert.deepEqual([...seen], [8080]);
  assert.equal(await machine.must(key), before);
});
