// Published ports behind a real ufw and a real firewalld, with real packets and the commands that users type.

import assert from "node:assert/strict";
import { type TestContext, after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { nftables } from "../../native/index.ts";
import { unavailable } from "../../proto/base/errors.ts";
import { closedPortWarnings } from "../../proto/model/network/firewall-commands.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { BridgeLab, FAMILIES, NODE, OUTSIDE, bound, ports, sh } from "../container/support/bridge-lab.ts";
import { Peer, call } from "../container/support/network-peer.ts";
import { inOwnNetwork } from "../container/support/own-network.ts";
import { cachePath } from "../support/setup-cache.ts";
import { HostPrograms } from "./support/host-programs.ts";

const GUARDED = ports("8080:80", "8081:80", "8082:80", "8053:80/udp").map((port) => ({
  ...port,
  behindFirewall: true,
}));
const CALLS = FAMILIES.flatMap(({ node: host }, at) =>
  ([8080, 8081, 8082, 8053, 9000] as const).map((port) => ({
    name: `${port}${at === 0 ? "" : "v6"}`,
    target: { protocol: port === 8053 ? "udp" : "tcp", host, port, withinMs: 400 } as const,
  })),
);
const ID = "a".repeat(64);

let lab: BridgeLab;
let host: HostPrograms;
let server: Peer;
let watching = new AbortController();

function watch(): Promise<void> {
  watching.abort();
  watching = new AbortController();
  return lab.network.gate.start(() => undefined, watching.signal);
}

/** Port 9000 bypasses the firewall, so it is always expected. */
async function untilOpen(...names: readonly string[]): Promise<void> {
  const wanted = [...names, "9000", "9000v6"].sort().join();
  let found = "";
  const check = async (): Promise<true | undefined> => {
    await lab.clock.advance(1_000);
    await sleep(50);
    const answers = await Promise.all(CALLS.map(({ target }) => lab.outside.call(target)));
    const open = CALLS.filter((_, at) => answers[at]?.startsWith("server")).map(({ name }) => name);
    found = open.sort().join();
    return found === wanted || undefined;
  };
  await eventually(check, () => `open: ${found}; expected: ${wanted}\n${lab.logged.join("")}`, { boundMs: 30_000 });
}

/** The command that a deploy prints. */
function command(): string | undefined {
  const [text] = closedPortWarnings("web", [{ name: "n1", firewall: lab.network.gate.firewall, ports: GUARDED }]);
  return text?.split("run there: ")[1];
}

/** Nothing listens on the port, so a connection that the firewall admits is refused. */
async function untilRouterIs(wanted: "open" | "closed"): Promise<void> {
  const check = async (): Promise<true | undefined> => {
    await lab.clock.advance(1_000);
    const answers = await Promise.all(
      FAMILIES.map(({ node }) => lab.outside.call({ protocol: "tcp", host: node, port: 443, withinMs: 400 })),
    );
    return answers.every((answer) => (answer === "ECONNREFUSED") === (wanted === "open")) || undefined;
  };
  await eventually(check, () => `the router's port is ${wanted}\n${lab.logged.join("")}`, { boundMs: 30_000 });
}

/** `restrict` opens the port to one other host, and `undo` deletes that rule. */
async function checkRouter({ restrict, undo }: Readonly<Record<"restrict" | "undo", string>>): Promise<void> {
  lab.network.gate.openForRouter([443]);
  await untilRouterIs("open");
  await host.sh(restrict);
  await untilRouterIs("closed");
  await host.sh(undo);
  await untilRouterIs("open");
  lab.network.gate.openForRouter([]);
  await untilRouterIs("closed");
}

async function checkInside(t: TestContext): Promise<void> {
  const { peer } = await lab.container(t);
  assert.match(await peer.call({ protocol: "tcp", host: NODE, port: 8080 }), /^server/);
  assert.match(await call({ protocol: "tcp", host: "127.0.0.1", port: 8080 }), /^server/);
}

/** Makes the requests fail that contain such a message. Returns a function that ends that. */
function failRequests(t: TestContext, fails: (message: object) => boolean): () => void {
  const { worker } = lab.network;
  const run = worker.run.bind(worker);
  const { mock } = t.mock.method(worker, "run", (jobs: Parameters<typeof run>[0]) =>
    jobs.some(({ messages }) => messages.some(fails)) ? Promise.reject(unavailable("no memory")) : run(jobs),
  );
  return () => mock.restore();
}

/** A container with a new port does not start, and the node reports why. */
async function checkRejected(why: RegExp): Promise<void> {
  const taskId = "b".repeat(64);
  await lab.network.reserve({ taskId, ports: ports("8090:80").map((port) => ({ ...port, behindFirewall: true })) });
  const peer = await Peer.start();
  try {
    await assert.rejects(lab.network.attach(taskId, peer.pid, bound()), (error: Error) => {
      assert.match(error.message, /^cannot publish port 8090\/tcp: .*--bypass-firewall$/);
      return why.test(error.message);
    });
  } finally {
    await peer.stop();
    await lab.network.detach(taskId, bound());
  }
  const hosts = [{ name: "n1", firewall: lab.network.gate.firewall, ports: GUARDED }];
  assert.match(closedPortWarnings("web", hosts).join(), why);
}

function tests(): void {
  const all = CALLS.map(({ name }) => name).filter((name) => !name.startsWith("9000"));

  before(async () => {
    lab = await BridgeLab.start();
    const netns = `/proc/${process.pid}/ns/net`;
    host = await HostPrograms.openIn({ netns, node: "node", scratch: lab.dir, firewalld: "debian-13" });
    server = await Peer.start();
    for (const protocol of ["tcp", "udp"] as const) await server.serve({ protocol, port: 80, name: "server" });
    await watch();
    await lab.network.reserve({ taskId: ID, ports: [...GUARDED, ...ports("9000:80")] });
    await lab.network.attach(ID, server.pid, bound());
  });

  after(async () => {
    watching.abort();
    await server.stop();
    await host.close();
    await lab.stop();
  });

  test("without a firewall, every port is open and no rule is added", async () => {
    await untilOpen(...all);
    assert.doesNotMatch(sh("nft list tables"), /gate/);
    assert.equal(command(), undefined);
  });

  test("ufw decides by the published port, also if it is enabled later", async (t) => {
    await host.sh("ufw --force enable");
    await untilOpen();
    await checkInside(t);
    assert.equal(command(), "ufw allow 8080:8082/tcp && ufw allow 8053/udp");
    await host.sh(
      `ufw allow 80/tcp; ufw allow from ${OUTSIDE} to any port 8080; ufw allow from 10.9.0.3 to any port 8081`,
    );
    await untilOpen("8080");
    assert.equal(command(), "ufw allow 8082/tcp && ufw allow 8053/udp");
    await host.sh("ufw reject 8081/tcp; ufw allow 8080:8082/tcp; ufw allow 8053/udp");
    await untilOpen(...all.filter((name) => !name.startsWith("8081")));
    assert.equal(command(), undefined);
    await host.sh("ufw delete allow 8080:8082/tcp; ufw reload");
    await untilOpen("8080", "8053", "8053v6");
  });

  test("a router's port is open in ufw, unless the user limits it", () => {
    const rule = "allow from 10.9.0.3 to any port 443";
    return checkRouter({ restrict: `iptables -S >/dev/null; ufw ${rule}`, undo: `ufw delete ${rule}; ufw reload` });
  });

  test("the ports close while the firewall's rules cannot be read", async (t) => {
    const restore = failRequests(t, (each) => isDeepStrictEqual(each, nftables.dumpChains(nftables.FAMILY.IPV4)));
    await checkRejected(/no memory/);
    await untilOpen();
    await checkInside(t);
    restore();
    await untilOpen("8080", "8053", "8053v6");
  });

  test("after a flush, no port is forwarded before the gate is back, or while it cannot be written", async (t) => {
    const flush = (): string => sh("nft list tables | grep tsswarm | sed 's/^/delete /' | nft -f -");
    flush();
    await lab.network.repair();
    assert.match(sh("nft list tables"), /gate/);
    const restore = failRequests(t, (each) => JSON.stringify(each).includes("tsswarm-gate"));
    flush();
    await lab.network.repair();
    await checkRejected(/no memory/);
    await untilOpen();
    restore();
    await lab.network.gate.check();
    await lab.network.repair();
    await untilOpen("8080", "8053", "8053v6");
  });

  test("the ports stay closed while the daemon restarts, and open when ufw is disabled", async () => {
    watching.abort();
    await lab.network.stop({ remove: false }, bound());
    await untilOpen("8080", "8053", "8053v6");
    lab.renew();
    await watch();
    await untilOpen("8080", "8053", "8053v6");
    await lab.network.start(bound());
    await untilOpen("8080", "8053", "8053v6");
    await host.sh("ufw disable");
    await untilOpen(...all);
    assert.doesNotMatch(sh("nft list tables"), /gate/);
  });

  test("a ufw on iptables-legacy closes the ports, even if it forwards everything", async (t) => {
    const programs = cachePath("firewalls");
    const libraries = sh(`dirname $(find ${programs} -type d -name xtables)`).trim();
    const PATH = `${process.env["PATH"]}:${programs}/usr/sbin`;
    Object.assign(process.env, { PATH, LD_LIBRARY_PATH: libraries, XTABLES_LIBDIR: `${libraries}/xtables` });
    const use = (kind: string): string =>
      `for each in /usr/sbin/ip*tables /usr/sbin/ip*tables-restore; do ln -sf xtables-${kind}-multi $each; done`;
    await host.sh(`${use("legacy")}; ufw default allow routed; ufw --force enable`);
    await untilOpen();
    await checkRejected(/switch the host to iptables-nft/);
    await host.sh(`ufw disable; ${use("nft")}`);
    await lab.clock.advance(5_000);
    await untilOpen(...all);
    await lab.network.repair();
    await lab.network.gate.check();
    const { mock } = t.mock.method(lab.network.worker, "run");
    await lab.network.gate.check();
    assert.equal(mock.callCount(), 1, "the table that is left does not make an idle check read all rules");
  });

  test("firewalld decides with its ports, services, rich rules and address sets", async (t) => {
    process.env["DBUS_SYSTEM_BUS_ADDRESS"] = `unix:path=${host.bus}`;
    await host.start("dbus-daemon --system --nofork --nopidfile", { ready: "test -S /run/dbus/system_bus_socket" });
    await host.start("firewalld --nofork --nopid", { ready: "firewall-cmd -q --state" });
    await untilOpen();
    await checkInside(t);
    await host.sh(`echo '<service><port port="8082" protocol="tcp"/></service>' > /etc/firewalld/services/shop.xml
      mkdir -p /etc/firewalld/ipsets
      echo '<ipset type="hash:net"><entry>10.9.0.0/30</entry><entry>10.9.0.4/30</entry><entry>10.8.0.0/16</entry></ipset>' > /etc/firewalld/ipsets/office.xml
      ${command() ?? "false"}`);
    await untilOpen(...all);
    assert.equal(command(), undefined);
    await host.sh(`firewall-cmd --remove-port 8080-8082/tcp --remove-port 8053/udp; firewall-cmd --add-service shop
      firewall-cmd --add-rich-rule 'rule source ipset=office port port=8080 protocol=tcp accept' \\
        --add-rich-rule 'rule family=ipv4 source address=10.9.0.3 port port=8081 protocol=tcp accept'`);
    await untilOpen("8080", "8082", "8082v6");
    await checkRouter({
      restrict: "firewall-cmd --add-rich-rule 'rule family=ipv4 source address=10.9.0.3 service name=https accept'",
      undo: "firewall-cmd --reload",
    });
    await host.sh("firewall-cmd --set-default-zone trusted");
    await untilOpen(...all);
    assert.equal(command(), undefined);
  });
}

await inOwnNetwork({ url: import.meta.url }, tests);
