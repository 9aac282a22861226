// The documented firewall recipes, with Debian's iptables, ufw and firewalld on a manager: the cluster works with only
// its ports open, and a published port can be restricted, also after a reload.

import assert from "node:assert/strict";
import { rmSync, symlinkSync } from "node:fs";
import { test } from "node:test";
import { labDir } from "../../deploy/lab/lab.ts";
import { DEMO, NetworkProbes, urlOf } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { cachePath } from "../support/setup-cache.ts";
import { HostPrograms } from "./support/host-programs.ts";
import { TRUSTED, publishPorts, restrictions, shareImage, untilOpenTo } from "./support/restricted-ports.ts";

/** Becomes a link to the system bus of m1. */
const BUS = `${labDir(`t${process.pid}-walls`)}/bus`;
/** Leaves no rule of one firewall to the next test. */
const RESET = "nft delete table ip filter || :; nft delete table ip6 filter || :";

// The daemons create DOCKER-USER only if they find iptables.
process.env["PATH"] = `${process.env["PATH"]}:${cachePath("firewalls")}/usr/sbin`;
process.env["DBUS_SYSTEM_BUS_ADDRESS"] = `unix:path=${BUS}`;
const lab = await openTestLab({ name: "walls", workers: 1 });
const probes = await NetworkProbes.open(lab, "app");
await publishPorts(lab);

async function withPrograms(body: (m1: HostPrograms) => Promise<void>): Promise<void> {
  const m1 = await HostPrograms.open(lab, "m1");
  try {
    await body(m1);
  } finally {
    await m1.close();
    await lab.on("m1", ["sh", "-c", RESET]);
  }
}

const each = (items: readonly string[], line: (item: string) => string): string => items.map(line).join("\n");

async function answers(port: number, host = "any"): Promise<boolean> {
  const curl = ["curl", "-sf", "--noproxy", "*", "-m", "2", "-H", `Host: ${host}`];
  return (await lab.on("w1", [...curl, urlOf(lab.address("m1"), port)])).code === 0;
}

function untilOpen(port: number, host?: string): Promise<true> {
  return eventually(
    async () => (await answers(port, host)) || undefined,
    () => `port ${port} opens`,
  );
}

/** A new port is closed until the user runs the command that was printed. One that bypasses the firewall is open. */
async function checkAdvice(m1: HostPrograms, firewall: string): Promise<void> {
  const first = firewall === "ufw" ? 8090 : 8190;
  await eventually(
    async () =>
      (await lab.tsswarm("m1", ["run", "--rm", "-p", "8300:80", DEMO, "true"])).stderr.includes(firewall) || undefined,
    () => `the node notices ${firewall}`,
  );
  for (const [at, command] of [
    ["run", "-d"],
    ["service", "create", "-q", "--constraint=node.hostname==m1"],
  ].entries()) {
    const [closed, open] = [first + at * 2, first + at * 2 + 1];
    const bypassing = await lab.tsswarm("m1", [...command, "--bypass-firewall", "-p", `${open}:80`, DEMO]);
    assert.doesNotMatch(bypassing.stderr, /blocks/);
    await untilOpen(open);
    const { stderr } = await lab.tsswarm("m1", [...command, "-p", `${closed}:80`, DEMO]);
    assert.equal(await answers(closed), false);
    await m1.sh(/run there: (.*)/.exec(stderr)?.[1] ?? assert.fail(stderr));
    await untilOpen(closed);
  }
}

/** The command has the number of a port that is chosen only after the request. */
async function checkDynamicPorts(m1: HostPrograms): Promise<void> {
  const service = ["service", "create", "-q", "--constraint=node.hostname==m1", "--update-monitor=1ms"];
  const input = JSON.stringify({ services: { web: { image: DEMO, ports: ["80"] } } });
  for (const command of [
    ["run", "-d", "-p", "80", DEMO],
    [...service, "-d", "-p", "80", DEMO],
    [...service, "-p", "target=80,mode=host", DEMO],
    ["stack", "deploy", "-c", "-", "dynamic"],
  ]) {
    const { stderr } = await lab.tsswarm("m1", command, { input });
    const [, step = "", port] = /run there: (ufw allow (\d+)\/tcp)$/m.exec(stderr) ?? assert.fail(stderr);
    assert.equal(await answers(Number(port)), false);
    await m1.sh(step);
    await untilOpen(Number(port));
  }
}

/** A route needs no rule. */
async function checkRoute(name: string): Promise<void> {
  await lab.create(`${name}-route`, "--update-monitor=1ms", "--route", `host=${name}.test,port=80,tls=none`, DEMO);
  await untilOpen(80, `${name}.test`);
}

/** `boot` starts the firewall and allows the cluster's ports. Of the published ones, it allows only 8080. */
async function checkReboot(name: string, boot: (m1: HostPrograms) => Promise<void>): Promise<void> {
  const [first, own] = name === "ufw" ? [8090, 8400] : [8190, 8401];
  await lab.run("run", "-d", "--restart=always", "-p", `${own}:80`, DEMO);
  await lab.powerOff("m1");
  // The node's namespace outlives the power-off, but a kernel's rules do not.
  assert.equal((await lab.on("m1", ["nft", "flush", "ruleset"])).code, 0);
  await withPrograms(async (m1) => {
    await boot(m1);
    const closed = [8081, first + 2, own];
    const leaked = new Set<number>();
    const booted = new AbortController();
    const watching = closed.map(async (port) => {
      while (!booted.signal.aborted) if (await answers(port)) leaked.add(port);
    });
    try {
      await lab.start("m1");
      for (const port of [8080, first + 3]) await untilOpen(port);
      await untilOpen(80, `${name}.test`);
      for (const port of closed) await eventually(() => lab.http("m1", urlOf("127.0.0.1", port)));
    } finally {
      booted.abort();
      await Promise.all(watching);
    }
    for (const port of closed) if (await answers(port)) leaked.add(port);
    assert.deepEqual([...leaked], []);
  });
}

function startUfw(m1: HostPrograms): Promise<string> {
  return m1.sh(`ufw allow from 10.77.0.0/24 to any port 2377,7946,7947 proto tcp
    ufw allow from 10.77.0.0/24 to any port 4789 proto udp; ufw --force enable`);
}

async function startFirewalld(m1: HostPrograms, ready: string): Promise<void> {
  rmSync(BUS, { force: true });
  symlinkSync(m1.bus, BUS);
  await m1.start("dbus-daemon --system --nofork --nopidfile", { ready: "test -S /run/dbus/system_bus_socket" });
  await m1.start("firewalld --nofork --nopid", { ready });
}

async function checkCluster(image: string): Promise<void> {
  // The worker has to connect again, through the firewall.
  await lab.stop("w1");
  await lab.start("w1");
  await shareImage(lab, image);
  let found: readonly string[] = [];
  await eventually(
    async () => (found = await probes.differences([{ service: "eye-app" }])).length === 0 || undefined,
    () => found.join("\n"),
  );
  await untilOpenTo(lab, "everyone");
}

test("iptables: DOCKER-USER works without Docker, also if FORWARD ends with REJECT", () =>
  withPrograms(async (m1) => {
    await untilOpenTo(lab, "everyone");
    for (const rule of restrictions("v4")) await m1.sh(`iptables -I DOCKER-USER ${rule}`);
    for (const rule of restrictions("v6")) await m1.sh(`ip6tables -I DOCKER-USER ${rule}`);
    await untilOpenTo(lab, "trusted");
    await m1.sh("iptables -A FORWARD -j REJECT; ip6tables -A FORWARD -j REJECT");
    await untilOpenTo(lab, "trusted");
    assert.match(await m1.sh("iptables -S FORWARD"), /^-P FORWARD ACCEPT\n-A FORWARD -j DOCKER-USER\n.*tsswarm/);
  }));

test("ufw", () =>
  withPrograms(async (m1) => {
    await startUfw(m1);
    assert.match(await m1.sh("ufw status verbose"), /deny \(incoming\), allow \(outgoing\), deny \(routed\)/);
    await m1.sh(each(Object.values(TRUSTED), (address) => `ufw allow from ${address} to any port 8080:8082 proto tcp`));
    await untilOpenTo(lab, "trusted");
    await checkAdvice(m1, "ufw");
    await checkDynamicPorts(m1);
    await checkRoute("ufw");
    await m1.sh("ufw allow 8080:8082/tcp");
    await checkCluster("ufw");
    for (const [family, file] of [
      ["v4", "after.rules"],
      ["v6", "after6.rules"],
    ] as const) {
      const rules = restrictions(family).map((rule) => `-A DOCKER-USER ${rule}`);
      await m1.sh(`echo '${["*filter", ":DOCKER-USER - [0:0]", ...rules, "COMMIT"].join("\n")}' >> /etc/ufw/${file}`);
    }
    for (let reloads = 0; reloads < 2; reloads += 1) {
      await m1.sh("ufw reload");
      await untilOpenTo(lab, "trusted");
    }
  }));

test("firewalld", () =>
  withPrograms(async (m1) => {
    await startFirewalld(m1, "test -s /etc/firewalld/services/tsswarm.xml");
    const rule = "rule family=ipv4 source address=10.77.0.0/24 service name=tsswarm accept";
    await m1.sh(`firewall-cmd --permanent --add-rich-rule '${rule}'; firewall-cmd --reload`);
    await checkAdvice(m1, "firewalld");
    await checkRoute("firewalld");
    await m1.sh("firewall-cmd --permanent --add-port 8080-8082/tcp; firewall-cmd --reload");
    await checkCluster("firewalld");
    for (const family of ["v4", "v6"] as const) {
      const direct = (option: string, rest: string): Promise<string> =>
        m1.sh(`firewall-cmd --permanent --direct ${option} ip${family} filter ${rest}`);
      await direct("--add-chain", "DOCKER-USER");
      await direct("--add-rule", "FORWARD 0 -j DOCKER-USER");
      for (const rule of restrictions(family)) await direct("--add-rule", `DOCKER-USER 0 ${rule}`);
    }
    for (let reloads = 0; reloads < 2; reloads += 1) {
      await m1.sh("firewall-cmd --reload");
      await untilOpenTo(lab, "trusted");
    }
  }));

test("ufw: after a reboot, exactly the same ports and routes are open", () =>
  checkReboot("ufw", async (m1) => {
    await startUfw(m1);
    await m1.sh("ufw allow 8080/tcp");
  }));

test("firewalld: after a reboot, exactly the same ports and routes are open", () =>
  checkReboot("firewalld", async (m1) => {
    await startFirewalld(m1, "firewall-cmd -q --state");
    const ports = ["2377/tcp", "7946-7947/tcp", "4789/udp", "8080/tcp"].map((port) => `--add-port ${port}`);
    await m1.sh(`firewall-cmd --permanent ${ports.join(" ")}; firewall-cmd --reload`);
  }));
