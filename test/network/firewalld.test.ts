// Our zone in Debian 13's firewalld, with real packets. With Debian 12's nftables library it cannot own its table, so the
// bridge's check, which would insert rules there, never runs. test/vm/ has the owned table. The tests build on each other.

import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { ensureZone } from "../../agent/network/host/firewalld-config.ts";
import { reloadFirewalld } from "../../agent/network/host/firewalld-reload.ts";
import { Firewalld, firewallProblem } from "../../native/index.ts";
import { createLogger } from "../../proto/base/log.ts";
import { runProgram } from "../cluster/support/program.ts";
import { BridgeLab, FAMILIES, NODE, bound } from "../container/support/bridge-lab.ts";
import type { Peer } from "../container/support/network-peer.ts";
import { inOwnNetwork } from "../container/support/own-network.ts";
import { cachePath } from "../support/setup-cache.ts";
import { HostPrograms } from "./support/host-programs.ts";

const ROOT = join(import.meta.dirname, "../..");
const logger = createLogger({ component: "test", level: "warn", now: () => 0, write: (line) => assert.fail(line) });

let lab: BridgeLab;
let host: HostPrograms;

async function command(...lines: readonly string[]): Promise<string> {
  return (await host.sh(lines.map((line) => `firewall-cmd ${line}`).join("\n"))).trim();
}

/** Returns the node's ports that the firewall leaves open. Nothing listens on them. */
async function openPorts(from: Peer, ports: readonly number[]): Promise<readonly number[]> {
  const answers = await Promise.all(
    ports.map((port) => from.call({ protocol: "tcp", host: NODE, port, withinMs: 1500 })),
  );
  return ports.filter((_, at) => answers[at] === "ECONNREFUSED");
}

async function reloadWhileStopping(): Promise<void> {
  const stopping = new AbortController();
  const firewalld = await Firewalld.open(stopping.signal);
  const zones = await firewalld.activeZones();
  // The names are first read right after the reload.
  const keys = () => {
    stopping.abort();
    return zones.keys();
  };
  await reloadFirewalld(firewalld, Object.assign(new Map(zones), { keys }), logger);
  assert.ok(stopping.signal.aborted);
}

function tests(): void {
  before(async () => {
    lab = await BridgeLab.start();
    const netns = `/proc/${process.pid}/ns/net`;
    host = await HostPrograms.openIn({ netns, node: "node", scratch: lab.dir, firewalld: "debian-13" });
    process.env["DBUS_SYSTEM_BUS_ADDRESS"] = `unix:path=${host.bus}`;
    process.env["PATH"] = `${process.env["PATH"]}:${cachePath("firewalld")}/usr/sbin`;
    await host.start("dbus-daemon --system --nofork --nopidfile", { ready: "test -S /run/dbus/system_bus_socket" });
    await host.start("firewalld --nofork --nopid", { ready: "firewall-cmd -q --state" });
  });

  after(async () => {
    await host.close();
    await lab.stop();
  });

  test("the command that doctor prints opens the cluster's ports, and an open table gets no zone", async () => {
    await lab.network.firewalld.ensure(bound());
    assert.deepEqual(await openPorts(lab.outside, [22, 2377]), [22]);
    for (const port of [2377, 2378]) {
      const [, fix = ""] = (await firewallProblem({ port, defaultPort: 2377 }, bound()))?.split("run: ") ?? [];
      await host.sh(fix.replaceAll("SUBNET", "10.9.0.0/24"));
      assert.deepEqual(await openPorts(lab.outside, [port, 7946, 7947]), [port, 7946, 7947]);
      assert.equal(await firewallProblem({ port, defaultPort: 2377 }, bound()), undefined);
    }
    assert.doesNotMatch(await command("--get-zones"), /tsswarm/);
  });

  test("the zone lets containers through, keeps runtime settings, and outlasts a reload", async (t) => {
    const { id, peer } = await lab.container(t, "8080:80");
    assert.equal(await peer.call({ protocol: "tcp", host: FAMILIES[0].other, port: 7000 }), "EHOSTUNREACH");
    await command("--add-port 2222/tcp", "--zone home --add-interface moved0");
    await command("--permanent --zone dmz --add-interface moved0", "--permanent --zone home --add-port 3333/tcp");
    await ensureZone(await Firewalld.open(bound()), ["tsswarm+"], logger);
    assert.deepEqual(await openPorts(lab.outside, [2222]), [2222]);
    assert.equal(await command("--get-zone-of-interface moved0", "--zone home --list-ports"), "home");
    await command("--permanent --zone work --add-source 10.57.0.0/16", "--permanent --add-service https", "--reload");
    for (const { node, other } of FAMILIES) {
      assert.equal(await peer.call({ protocol: "tcp", host: other, port: 7000 }), `outside ${node}`);
      assert.equal(await lab.outside.call({ protocol: "tcp", host: node, port: 8080 }), `${id} ${other}`);
    }
  });

  test("our reload keeps bans and policies, even if the daemon stops during it", async () => {
    const rule = "ipv4 filter bans 7 -s 10.8.0.2 -j DROP";
    await command("--direct --add-chain ipv4 filter bans", `--direct --add-rule ${rule}`);
    await reloadWhileStopping();
    assert.equal(await command("--direct --get-all-rules"), rule);
    await command("--permanent --new-ipset banned --type hash:ip", "--reload");
    await command("--ipset banned --add-entry 10.8.0.1", "--policy allow-host-ipv6 --add-port 4444/tcp");
    await reloadWhileStopping();
    assert.equal(await command("--ipset banned --get-entries"), "10.8.0.1");
    assert.equal(await command("--policy allow-host-ipv6 --list-ports"), "4444/tcp");
  });

  test("containers reach only the host's ports that the default zone opens", async (t) => {
    const { peer } = await lab.container(t);
    const open = (): Promise<readonly number[]> => openPorts(peer, [22, 443, 2377, 5432]);
    await lab.network.firewalld.ensure(bound());
    assert.deepEqual(await open(), [22, 443]);
    await command("--remove-service ssh", "--add-port 5432/tcp");
    await lab.network.firewalld.ensure(bound());
    assert.deepEqual(await open(), [443, 5432]);
    await command("--permanent --add-rich-rule 'rule service name=ssh drop'", "--reload");
    assert.deepEqual(await open(), [443]);
    await lab.network.firewalld.ensure(bound());
    assert.deepEqual(await open(), [443]);
  });

  test("the zone follows bridges with custom names, except those in another zone", async () => {
    await command("--zone trusted --add-interface theirs0");
    for (const custom of [["mine0"], []]) {
      lab.network.host({ addresses: () => [], subnets: () => [], bridges: () => [...custom, "theirs0"] });
      await lab.network.firewalld.ensure(bound());
      const names = (await command("--zone tsswarm --list-interfaces")).split(" ").sort();
      assert.deepEqual(names, [...custom, "tsd+", "tsm0", "tsnet+", "tsswarm+"]);
    }
    assert.doesNotMatch(lab.logged.join(), /failed/);
  });

  test("a subnet or default bridge that the administrator trusts keeps its access to the host", async (t) => {
    const { peer } = await lab.container(t);
    for (const [change, open] of [
      ["--change-source 10.57.0.0/16", [5432]],
      ["--remove-source 10.57.0.0/16", []],
      ["--add-interface tsswarm0", [5432]],
    ] as const) {
      await command(`--zone trusted ${change}`);
      await lab.network.firewalld.ensure(bound());
      assert.deepEqual(await openPorts(peer, [5432]), open, change);
    }
  });

  test("a daemon in another network namespace leaves this firewalld alone", async () => {
    const script = `import { Firewalld } from "${ROOT}/native/firewall/firewalld.ts";
      await Firewalld.open(AbortSignal.timeout(60_000));`;
    const { stderr } = await runProgram(["unshare", "-n", process.execPath, "-e", script], {
      env: { DBUS_SYSTEM_BUS_ADDRESS: `unix:path=${host.bus}` },
    });
    assert.match(stderr, /belongs to another network namespace/);
  });

  test("uninstalling removes everything that the administrator's rules do not need", async () => {
    const uninstall = `. ${ROOT}/deploy/packaging/package/common.sh; clean_firewalld >&2
      firewall-cmd -q --reload; find /etc/firewalld -name 'tsswarm*'`;
    assert.equal(await host.sh(uninstall), "/etc/firewalld/services/tsswarm.xml\n");
    assert.equal(await host.sh(`rm /etc/firewalld/zones/public.xml; ${uninstall}`), "");
  });
}

await inOwnNetwork({ url: import.meta.url }, tests);
