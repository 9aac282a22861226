// Security features on Debian 12's kernel and systemd: the kernel's WireGuard, wireguard-go when the module is blocked,
// user namespaces and autolock. The tests build on each other in order.

import assert from "node:assert/strict";
import { afterEach, before, test } from "node:test";
import { DEFAULT_ID_MAP } from "../../agent/container/userns/range.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { type Hosts, capture } from "../security/support/encryption-hosts.ts";
import { encryptionScenario } from "../security/support/encryption-scenario.ts";
import { encryptionHost } from "./support/encryption-host.ts";
import { type Machine, PATIENCE_MS } from "./support/machine.ts";
import { bootPair, formCluster, installDeb, synchronizeClocks } from "./support/pair.ts";

const DEMO = "tsswarm/demo:1";
const ROOT = DEFAULT_ID_MAP.uid;
/** The scenario's connections outlive the commands that open them. */
const KEEP_BACKGROUND_JOBS = `mkdir -p /run/systemd/system/shell@.service.d && cd $_ &&
  printf '[Service]\\nKillMode=process\\n' > keep.conf && systemctl daemon-reload`;
const SLOWLY = { boundMs: PATIENCE_MS, stepMs: 1000 };

const pair = await bootPair("debian-12-security");
const { net, first: manager, second: worker, both } = pair;
const hosts: Hosts = {
  manager: encryptionHost(manager),
  worker: encryptionHost(worker),
  implementation: "kernel",
  onLink: (words) => net.within(words),
};

const implementations = (): Promise<string[]> =>
  both(
    async ({ name }) =>
      /WireGuard:\s*(\S+)/.exec(await manager.tsswarm("node", "inspect", "--pretty", name))?.[1] ?? "",
  );

/** Creates a service with one task on the machine, and returns its container. */
async function start(machine: Machine, name: string, ...flags: string[]): Promise<{ id: string; pid: string }> {
  const place = ["--constraint", `node.hostname==${machine.name}`];
  await manager.tsswarm("service", "create", "--quiet", "--name", name, ...place, ...flags, DEMO);
  const container = `$(tsswarm ps -q -f label=com.docker.swarm.service.name=${name})`;
  const [id = "", pid = ""] = (await machine.must(`tsswarm inspect -f '{{.Id}} {{.State.Pid}}' ${container}`)).split(
    /\s/,
  );
  return { id, pid };
}

before(async () => {
  await both(async (machine) => {
    await installDeb(machine);
    await machine.must(KEEP_BACKGROUND_JOBS);
    await machine.tsswarm("image", "load", "--demo");
  });
  // The host's own VPN usually has the name of the tunnel's device, and another link may have that of the overlays'.
  await manager.must("ip link add wg0 type wireguard && ip link add vx0 type bridge");
  await synchronizeClocks(pair);
  await formCluster(pair);
});

afterEach(async (t) => {
  if (t.passed) return;
  const log = "journalctl --unit 'tsswarm*' --output cat --lines 40";
  for (const lines of await both((machine) => machine.must(log))) console.log(lines);
});

test("the nodes report the kernel's WireGuard, although wireguard-go is installed", async () => {
  assert.deepEqual(await implementations(), ["kernel", "kernel"]);
});

encryptionScenario(hosts);

test("the host's own WireGuard device is untouched", async () => {
  assert.match(await manager.must("ip -o link show type wireguard"), /^\d+: wg0: .* mtu 1420 .* DOWN .*\n$/);
});

test("without the module, wireguard-go talks to the other node's kernel and survives a restart of the daemon", async () => {
  await hosts.worker.startDaemon();
  await worker.tsswarm("swarm", "leave", "--force");
  await worker.must(`echo 'install wireguard /bin/false' > /etc/modprobe.d/no-wireguard.conf &&
    rmmod wireguard && systemctl restart tsswarmd`);
  await formCluster(pair);
  assert.deepEqual(await implementations(), ["kernel", "wireguard-go"]);
  await manager.tsswarm("network", "create", "--opt", "encrypted", "secret");
  const client = await start(manager, "client", "--network", "secret");
  await start(worker, "server", "--network", "secret");
  const request = (): Promise<string> =>
    manager.must(`nsenter -t ${client.pid} -n -m timeout 30 wget -qO- "http://server/bytes?n=20000&marker"`);
  await eventually(() => request().catch(() => undefined), undefined, SLOWLY);
  const pid = await worker.must("pgrep -x wireguard-go");
  await worker.must("systemctl stop tsswarmd.socket tsswarmd");
  assert.ok(!(await capture(hosts, request)).includes("marker"));
  await worker.must("systemctl start tsswarmd && systemctl restart tsswarmd");
  // A new task starts only after the daemon has adopted the tunnel.
  await start(worker, "later", "--network", "secret");
  await request();
  assert.equal(await worker.must("pgrep -x wireguard-go"), pid);
});

test("a task in a user namespace has the right owners in its volume, its secret, exec and cp", async () => {
  await manager.must("echo hidden > /root/file");
  await manager.must("tsswarm secret create key /root/file");
  const mounts = ["--mount", "source=data,target=/data", "--secret", "source=key,uid=999,gid=998,mode=0400"];
  const { id, pid } = await start(manager, "private", "--userns", "private", ...mounts);
  const exec = (user: string, script: string): Promise<string> =>
    manager.must(`tsswarm exec -u ${user} ${id} sh -c '${script}'`);
  assert.equal(await manager.must(`stat -c %u /proc/${pid}`), `${ROOT}\n`);
  assert.equal(await exec("0", "id -u; touch /data/root; chmod 777 /data"), "0\n");
  assert.equal(await exec("999:998", "touch /data/user; cat /run/secrets/key"), "hidden\n");
  await manager.must(`tsswarm cp /root/file ${id}:/data/copied && tsswarm cp /root/file ${id}:/etc/copied`);
  const owners = "stat -c %u:%g root user copied";
  const inside = await exec("0", `cd /data; ${owners} /etc/copied /run/secrets/key /bin/sh`);
  assert.deepEqual(inside.trim().split("\n"), ["0:0", "999:998", "0:0", "0:0", "999:998", "0:0"]);
  const dir = (await manager.tsswarm("volume", "inspect", "--format", "{{.Mountpoint}}", "data")).trim();
  assert.equal(await manager.must(`cd ${dir}; ${owners}`), "0:0\n999:998\n0:0\n");
  assert.match(await manager.must(`tsswarm cp ${id}:/data/user - | tar -tv --numeric-owner`), / 999\/998 /);
  await manager.tsswarm("service", "rm", "private");
});

test("a systemd credential unlocks the manager when its daemon restarts", async () => {
  const untilState = (state: string): Promise<string> =>
    eventually(
      async () => new RegExp(`Swarm: *${state}`).exec(await manager.tsswarm("info"))?.[0],
      () => `the manager is ${state}`,
      SLOWLY,
    );
  await manager.tsswarm("swarm", "update", "--autolock");
  // These are the guide's steps, except that the machine has no TPM.
  await manager.must(`mkdir -p /etc/tsswarm && tsswarm swarm unlock-key -q |
    systemd-creds encrypt --with-key=host --name=tsswarm-unlock-key - /etc/tsswarm/unlock-key.cred`);
  await manager.must("systemctl restart tsswarmd");
  await untilState("locked");
  await manager.must(`mkdir -p /etc/systemd/system/tsswarmd.service.d && cd $_ &&
    printf '[Service]\\nLoadCredentialEncrypted=tsswarm-unlock-key:/etc/tsswarm/unlock-key.cred\\n' > override.conf &&
    systemctl daemon-reload && systemctl restart tsswarmd`);
  await untilState("active");
  assert.match(
    await eventually(() => manager.tsswarm("secret", "ls").catch(() => undefined), undefined, SLOWLY),
    / key /,
  );
});
