// A user's first day with a cluster on two VMs that run Debian 12's kernel, cgroup v2 only, and the daemon under
// systemd. The tests build on each other in order.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../cluster/support/timeouts.ts";
import { valuesOf } from "../support/docs/metrics.ts";
import { PATIENCE_MS } from "./support/machine.ts";
import { INSTALL, bootPair, formCluster, install } from "./support/pair.ts";
import { type Task, runOnBoth, tasksOf, untilTasks } from "./support/tasks.ts";

const DEMO = "tsswarm/demo:1";
const PORT = 8080;
const CALLS = 6;
const REMOVE = "/usr/local/lib/tsswarm/install.sh --remove";
/** The watchdog timeout for an emulated machine. */
const WATCHDOG_S = 30;
const CONTAINERS = "/sys/fs/cgroup/tsswarm";
/** Enables metrics on the first machine from its daemon's next start. */
const SERVE_METRICS = `mkdir -p /run/systemd/system/tsswarmd.service.d &&
  printf '[Service]\\nExecStart=\\nExecStart=/usr/local/lib/tsswarm/deploy/bin/tsswarmd --metrics-addr 0.0.0.0\\n' \\
    > /run/systemd/system/tsswarmd.service.d/metrics.conf && systemctl daemon-reload`;
/** Uses the disk, bypassing the page cache, until /stop exists. */
const USE_DISK = `until [ -e /stop ]; do
  dd if=/dev/zero of=/io bs=1M count=1 oflag=direct && dd if=/io of=/dev/null bs=1M iflag=direct && sleep 0.2 || exit 1
done 2>/dev/null`;
/** Lists the resources that containers, networks and clusters create on a machine. */
const TRACES = `ip -o link | cut -d: -f2 | cut -d@ -f1; nft list tables; lsns -nt net -o TYPE,COMMAND
  sed -n 's/^\\([^ ]* \\)\\{4\\}\\([^ ]*tsswarm[^ ]*\\) .*/mount \\2/p' /proc/self/mountinfo
  find /sys/fs/cgroup -path '*/tsswarm/*' -type d; pgrep -l tsswarm-
  find /var/lib/tsswarm/containers /run/tsswarm/s /run/tsswarm/netns -mindepth 1 2>/dev/null; true`;

const pair = await bootPair();
const { net, first, second, both } = pair;
let traces: readonly string[] = [];

test("install.sh installs the binaries and the service on a stock machine", async () => {
  await both(async (machine) => {
    assert.match(await machine.must("uname -r"), /^6\.1\..*-cloud-amd64/);
    assert.doesNotMatch(await machine.must("cat /proc/self/mountinfo"), / - cgroup /);
    assert.match(await install(machine), /The daemon is running. Next: /);
    const said = await machine.run("tsswarm doctor");
    assert.equal(said.code, 0, said.stdout);
    assert.match(said.stdout, /^ok +cgroups +v2$/m);
    assert.equal(await machine.must("systemctl show -P StatusText tsswarmd"), "Not in a cluster\n");
  });
});

test("a hung daemon is restarted", async () => {
  const override = "/run/systemd/system/tsswarmd.service.d/soon.conf";
  await second.must(`mkdir -p $(dirname ${override}) && printf '[Service]\\nWatchdogSec=${WATCHDOG_S}\\n' > ${override}
    systemctl daemon-reload && systemctl restart tsswarmd`);
  const pid = await second.must("systemctl show -P MainPID tsswarmd");
  await second.must("systemctl kill --kill-who=main -s STOP tsswarmd");
  await second.until("systemctl show -P MainPID tsswarmd", (now) => now !== pid && now?.trim() !== "0");
  await second.must(`rm ${override} && systemctl daemon-reload && systemctl restart tsswarmd`);
});

test("a standalone machine runs containers, which keep the Docker socket across a restart", async () => {
  await both(async (machine) => {
    await machine.must("tsswarm image load --demo");
    await machine.must(
      `tsswarm run -d --name own -m 64m --cpuset-cpus 0 --device /dev/kmsg:r -v /var/run/docker.sock:/api ${DEMO}`,
    );
  });
  await first.must(SERVE_METRICS);
  await first.must("tsswarm update -m 32m own && tsswarm pause own && systemctl restart tsswarmd");
  assert.equal(
    await first.must(`cd ${CONTAINERS}/*/ && cat memory.max cpuset.cpus cgroup.freeze`),
    `${32 * 2 ** 20}\n0\n1\n`,
  );
  assert.match(await first.must("tsswarm unpause own && tsswarm stats --no-stream"), / own .* \/ 32MiB /);
  const socket = await first.must("stat -c %i /run/tsswarm/docker.sock");
  assert.equal(await first.must("tsswarm exec own stat -c %i /api"), socket);
  assert.match((await second.run("tsswarm exec own sh -c 'echo > /dev/kmsg'")).stdout, /not permitted/);
  assert.match((await second.run(REMOVE)).stdout, /containers are running on this host/);
  await both((machine) => machine.must("tsswarm rm -f own"));
});

test("the second machine joins the first one's cluster with a token", async () => {
  traces = await both((machine) => machine.must(TRACES));
  await formCluster(pair);
});

test("tasks run on both machines, with limits enforced by cgroup v2", async () => {
  await first.tsswarm("network", "create", "app");
  const limits = ["--init", "--limit-memory", "64M", "--limit-cpu", "0.5", "--limit-pids", "50"];
  const places = ["--replicas", "2", "--replicas-max-per-node", "1", "--network", "app", "--publish", `${PORT}:80`];
  await first.tsswarm("service", "create", "-d", "--name", "web", ...places, ...limits, DEMO);
  await untilTasks(first, "web", runOnBoth);
  const files = ["memory.max", "cpu.max", "pids.max"].map((name) => `${CONTAINERS}/*/${name}`).join(" ");
  for (const said of await both((machine) => machine.must(`cat ${files}`)))
    assert.equal(said.trim(), `${64 * 2 ** 20}\n50000 100000\n50`);
  await first.tsswarm("exec", "web.1", "timeout", "3", "sh", "-c", "while :; do :; done").catch(() => undefined);
  await first.tsswarm("exec", "web.1", "sh", "-c", "for i in $(seq 60); do sleep 1 & done").catch(() => undefined);
  const counts = await both((machine) =>
    machine.must(`grep -h -e nr_throttled -e '^max' ${CONTAINERS}/*/cpu.stat ${CONTAINERS}/*/pids.events`),
  );
  assert.match(counts.join(""), /nr_throttled [1-9]\d*\nmax [1-9]/, "one task was held back in time and in processes");
});

test("a task over its memory limit is killed by the kernel and reports it", async () => {
  const words = ["--limit-memory", "16M", "--restart-condition", "none", DEMO];
  await first.tsswarm(
    "service",
    "create",
    "-d",
    "--name",
    "greedy",
    ...words,
    "dd",
    "if=/dev/zero",
    "of=/dev/null",
    "bs=64M",
    "count=1",
  );
  const [task] = await untilTasks(first, "greedy", ([only]) => only?.CurrentState.startsWith("Failed") === true);
  assert.match(task?.Error ?? "", /out of memory \(its limit is 16 MiB\)/);
  await first.tsswarm("service", "rm", "greedy");
});

test("exec and logs reach tasks on either machine", async () => {
  for (const { Name, Node } of await tasksOf(first, "web")) {
    const said = await first.tsswarm("exec", Name, "sh", "-c", "echo $TSSWARM_TASK_NAME; echo said >/proc/1/fd/1");
    assert.ok(said.startsWith(`${Name}.`), said);
    await eventually(
      async () => ((await first.tsswarm("service", "logs", "web")).includes(`@${Node}`) ? true : undefined),
      () => `logs of ${Name} on ${Node}`,
      { boundMs: PATIENCE_MS, stepMs: 1000 },
    );
  }
});

const answering = (said: string): readonly string[] =>
  [...new Set([...said.matchAll(/^task: (\w+\.\d+)\./gm)].map(([, name = ""]) => name))].sort();

test("tasks find each other by name, and the virtual IP routes to both machines", async () => {
  for (const name of ["web.1", "web.2"]) {
    const found = await first.tsswarm("exec", name, "nslookup", "tasks.web");
    assert.equal(found.match(/^Address: 10\./gm)?.length, 2, found);
    const calls = `for i in $(seq ${CALLS}); do wget -qO- http://web/; done`;
    assert.deepEqual(answering(await first.tsswarm("exec", name, "sh", "-c", calls)), ["web.1", "web.2"]);
  }
});

/** Calls each machine's published port from outside. Both tasks must answer on each and see the client's address. */
async function callPorts(): Promise<void> {
  for (const { address } of [first, second]) {
    const urls = Array.from({ length: CALLS }, () => `http://${address}:${PORT}/`);
    const { stdout, stderr } = await net.run(["curl", "-sS", "--max-time", "30", "-H", "Connection: close", ...urls]);
    assert.deepEqual(answering(stdout), ["web.1", "web.2"], `${address}: ${stdout}${stderr}`);
    const clients = [...stdout.matchAll(/^client: (.*):\d+$/gm)].map(([, client]) => client);
    assert.deepEqual(
      clients,
      Array.from({ length: CALLS }, () => net.address),
    );
  }
}

test("a published port answers on every machine, and tasks see the client's own address", callPorts);

/** Waits until `service stats web` shows usage in everything that it measures. */
async function untilUsed(): Promise<void> {
  const format =
    "{{.Name}} cpu {{.CPUPerc}} memory {{.MemPerc}} calls {{.Connections}} net {{.NetIO}} disk {{.BlockIO}}";
  const urls = Array.from({ length: CALLS }, () => `http://${first.address}:${PORT}/`);
  let last = "";
  await eventually(
    async () => {
      [last] = await Promise.all([
        first.tsswarm("service", "stats", "--no-stream", "--format", format, "web").catch(String),
        net.run(["curl", "-s", "--max-time", "5", "--rate", "2/s", "-H", "Connection: close", ...urls]),
      ]);
      const values = /^web cpu .*/m.exec(last)?.[0].match(/[\d.]+/g) ?? [];
      return values.filter((value) => Number(value) > 0).length === 7 || undefined;
    },
    () => last,
    { boundMs: PATIENCE_MS / 4, stepMs: 1000 },
  );
}

test("service stats and metrics show what a task uses, and the calls to its port", async () => {
  const isHere = ({ CurrentState, Node }: Task): boolean => Node === first.name && CurrentState.startsWith("Running");
  const { Name } = (await tasksOf(first, "web")).find(isHere) ?? assert.fail("no task on the first machine");
  const using = first.tsswarm("exec", Name, "sh", "-c", USE_DISK);
  try {
    await Promise.race([untilUsed(), using.then(() => assert.fail("the load ended early"))]);
  } finally {
    await first.tsswarm("exec", Name, "sh", "-c", ": > /stop");
    await using;
  }
  const { stdout, stderr } = await net.run(["curl", "-sS", `http://${first.address}:9323/metrics`], {
    timeoutMs: PATIENCE_MS,
  });
  const least = {
    container_cpu_usage_seconds_total: 0.001,
    container_cpu_cfs_periods_total: 1,
    container_memory_working_set_bytes: 4096,
    container_memory_rss: 4096,
    container_fs_reads_bytes_total: 2 ** 20,
    container_fs_writes_bytes_total: 2 ** 20,
    container_network_transmit_bytes_total: 100,
    tsswarm_port_connections_total: CALLS,
    tsswarm_port_receive_bytes_total: 100,
    tsswarm_port_transmit_bytes_total: 100,
  };
  for (const [name, value] of Object.entries(least))
    assert.ok(Math.max(...valuesOf(stdout, name, '="web"')) >= value, `${name} is under ${value}:\n${stdout}${stderr}`);
});

test("containers keep running while the daemon is killed, stopped, upgraded and reinstalled by another method", async () => {
  const processes = `cat ${CONTAINERS}/*/cgroup.procs`;
  const before = await both((machine) => machine.must(processes));
  const tasks = await tasksOf(first, "web");
  await both(async (machine) => {
    const pid = await machine.must("systemctl show -P MainPID tsswarmd");
    await machine.must("systemctl kill --kill-who=main -s KILL tsswarmd");
    await machine.until("systemctl show -P MainPID tsswarmd", (now) => now !== pid && now?.trim() !== "0");
    if (machine === first) {
      assert.match(await first.must(INSTALL), /Containers were not restarted/);
      return;
    }
    const refused = await second.run(REMOVE);
    assert.match(refused.stdout, /part of a cluster[^]*systemctl stop tsswarmd/);
    await second.must(`systemctl stop tsswarmd && ${REMOVE} && dpkg -i /mnt/tsswarm_*.deb`);
  });
  await both(async (machine) => {
    await machine.until("tsswarm info", (said) => said?.includes("Containers running:  1") === true);
    await machine.must("systemctl daemon-reload && systemctl restart systemd-networkd");
    // Its addresses may have been gone for a moment.
    await machine.until("true", (said) => said !== undefined);
  });
  await untilTasks(first, "web", runOnBoth);
  assert.deepEqual(
    (await tasksOf(first, "web")).map(({ ID }) => ID),
    tasks.map(({ ID }) => ID),
  );
  assert.deepEqual(await both((machine) => machine.must(processes)), before);
  let last = "";
  await eventually(
    () =>
      callPorts().then(
        () => true,
        (error: unknown) => void (last = String(error)),
      ),
    () => last,
    { boundMs: PATIENCE_MS, stepMs: 1000 },
  );
  assert.equal(await first.tsswarm("exec", "web.2", "echo", "there"), "there\n");
});

test("removing everything and leaving the cluster leaves nothing on the machines", async () => {
  for (const now of await both((machine) => machine.must(TRACES)))
    assert.match(now, /tsswarm0[\s\S]*\/sys\/fs\/cgroup\/tsswarm\/[\s\S]*tsswarm-shim/);
  await first.tsswarm("service", "rm", "web");
  await eventually(
    async () => ((await first.tsswarm("network", "rm", "app").catch(() => undefined)) === undefined ? undefined : true),
    () => "the network can be removed",
    { boundMs: PATIENCE_MS, stepMs: 1000 },
  );
  await second.must("tsswarm swarm leave");
  await first.must("tsswarm swarm leave --force");
  for (const [index, machine] of [first, second].entries()) await machine.until(TRACES, (now) => now === traces[index]);
});

test("the binaries can be uninstalled, and the daemon's state stays until a purge", async () => {
  assert.match(await first.must(REMOVE), /remain in \/var\/lib\/tsswarm/);
  assert.match(await first.must("ls /var/lib/tsswarm"), /^images$/m);
  assert.doesNotMatch(await first.must("find /usr/local -name '*tsswarm*'; systemctl list-unit-files"), /tsswarm/);
  await second.must("dpkg --purge tsswarm");
  assert.equal(await second.must("ls -d /var/lib/tsswarm /usr/lib/tsswarm 2>/dev/null; true"), "");
});
