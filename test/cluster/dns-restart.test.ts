// Name resolution while daemons are down, as programs built with glibc and musl see it. Each test builds on the previous
// one, and the lookups run throughout.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { isIPv4 } from "node:net";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { hostDnsServers } from "../../agent/container/host-files.ts";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { NetworkContainers } from "./support/network-containers.ts";
import { DEMO } from "./support/network-probes.ts";
import { dnsStandIns } from "./support/processes.ts";
import { openTestLab } from "./support/test-lab.ts";
import { eventually } from "./support/timeouts.ts";
import { UPSTREAM_ANSWER, startUpstreamDns } from "./support/upstream-dns.ts";

const ABSENCE_MS = 10_000;
const NODES = ["m1", "w1"];
const lab = await openTestLab({ name: "dns", workers: 1 });
const dir = lab.scratch;

// The tasks use the host's first server. Inside the lab that address leads to the test's own.
const [hostServer = ""] = await hostDnsServers();
const OWN_SERVER = "192.0.2.53";
for (const node of NODES) {
  if (isIPv4(hostServer)) await startUpstreamDns(lab, node, hostServer);
  await startUpstreamDns(lab, node, OWN_SERVER);
}

function until(condition: () => boolean, what: string = String(condition)): Promise<true> {
  return eventually(
    () => condition() || undefined,
    () => what,
    { boundMs: 60_000 },
  );
}

/** Runs the lookup loops. Once the file "go" exists, it also calls a service that it has never resolved before. */
function probe(label: string, names: string): readonly string[] {
  const loops = { glibc: "/probe/glibc", musl: "/probe/musl", tcp: "RES_OPTIONS=use-vc /probe/glibc" };
  const starts = Object.entries(loops).map(([kind, loop]) => `${loop} ${names} > /probe/${label}-${kind}.lookups &`);
  const call = `until [ -e /probe/go ]; do sleep .2; done; until timeout 2 wget -qO /probe/${label}.page http://late/; do sleep .2; done`;
  return ["sh", "-c", `${starts.join(" ")} ${call}; wait`];
}

function lookups(): readonly (readonly string[])[] {
  const files = readdirSync(dir).filter((name) => name.endsWith(".lookups"));
  return files.map((name) =>
    readFileSync(`${dir}/${name}`, "utf8")
      .split("\n")
      .slice(0, -1)
      .map((line) => `${name} ${line}`),
  );
}

/** Waits until all 12 loops have made more lookups, and checks that no lookup so far has failed or changed its answer. */
async function assertResolving(): Promise<void> {
  const before = lookups();
  await until(() => lookups().filter((lines, at) => lines.length > (before[at]?.length ?? 0) + 10).length === 12);
  const results = [...new Set(lookups().flat())];
  assert.deepEqual(
    results.filter((line) => !isIPv4(line.split(" ")[2])),
    [],
  );
  assert.equal(new Set(results.map((line) => line.split(" ", 2).join())).size, results.length, results.join("\n"));
  for (const line of results.filter((each) => each.includes(".example")))
    assert.ok(line.endsWith(UPSTREAM_ANSWER), line);
}

function helpers(node: string, program: "node" | "sh"): readonly number[] {
  return dnsStandIns(labNodePaths(lab.lab.name, node).runDir, program);
}

/** Kills the only such process and waits for its successor. */
async function crash(node: string, program: "node" | "sh"): Promise<void> {
  await until(() => helpers(node, program).length === 1 && helpers(node, "sh").length === 1);
  const [pid] = helpers(node, program);
  process.kill(pid, "SIGKILL");
  await until(() => helpers(node, program).some((each) => each !== pid));
}

test("tasks and standalone containers resolve services, containers and external names", async () => {
  const source = `${import.meta.dirname}/support/lookup-loop.c`;
  for (const [name, compiler] of Object.entries({ glibc: "gcc", musl: "musl-gcc" }))
    execFileSync(compiler, ["-static", "-o", `${dir}/${name}`, source], { stdio: "pipe" });
  await lab.run("network", "create", "-d", "overlay", "--attachable", "app");
  await lab.create("web", "--network", "app", DEMO);
  await lab.untilRunning("web", 1);
  for (const node of NODES) {
    const flags = [
      "--network",
      "app",
      "--constraint",
      `node.hostname==${node}`,
      "--mount",
      `type=bind,src=${dir},dst=/probe`,
    ];
    if (!isIPv4(hostServer)) flags.push("--dns", OWN_SERVER);
    await lab.create(`on-${node}`, ...flags, DEMO, ...probe(`task-${node}`, "web tasks.web outside.example"));
    const containers = new NetworkContainers(lab, node);
    await containers.network("own");
    // Its alias must not hide the service.
    await containers.run("db", { on: { own: { Aliases: ["late"] } } });
    await containers.run(`both-${node}`, {
      on: { own: {}, app: {} },
      host: { Binds: [`${dir}:/probe`], Dns: [OWN_SERVER] },
      command: probe(`container-${node}`, "web db outside.example"),
    });
  }
  await assertResolving();
  for (const node of NODES) assert.deepEqual(helpers(node, "node"), [], "no stand-in runs beside a daemon");
});

test("no lookup fails while one daemon is stopped and another is killed, and new virtual IPs work", async () => {
  await crash("w1", "sh");
  await lab.create("late", "--network", "app", "--hostname", "service", DEMO);
  await lab.untilRunning("late", 1);
  await Promise.all([lab.stop("m1"), lab.kill("w1")]);
  const absence = sleep(ABSENCE_MS);
  writeFileSync(`${dir}/go`, "");
  for (const page of NODES.flatMap((node) => [`${dir}/task-${node}.page`, `${dir}/container-${node}.page`]))
    await until(() => existsSync(page) && readFileSync(page, "utf8").includes("hostname: service"), page);
  await crash("m1", "node");
  await absence;
  await assertResolving();
});

test("the next daemons take over without a failed lookup, and the stand-ins exit", async () => {
  await Promise.all(NODES.map((node) => lab.start(node)));
  for (const node of NODES) await until(() => helpers(node, "node").length === 0);
  await assertResolving();
});

test("a stand-in exits with the last container, and a power failure leaves none", async () => {
  const ids = (await lab.run("ps", "-q")).trim().split("\n");
  const pids = (await lab.run("inspect", "-f", "{{.State.Pid}}", ...ids)).trim().split("\n").map(Number);
  await Promise.all([lab.kill("m1"), lab.stop("w1")]);
  await assertResolving();
  for (const pid of pids.filter((each) => each > 1)) process.kill(pid, "SIGKILL");
  await lab.powerOff("w1");
  await until(() => NODES.every((node) => helpers(node, "node").length + helpers(node, "sh").length === 0));
});
