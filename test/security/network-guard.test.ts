// With real containers: none sends with another's address, and none reaches a metadata service without the exception.
// The mock has an address of the lab's node, so its packets never leave that namespace.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { after, test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { DatagramPeer } from "../cluster/support/datagram-peer.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { type Station, framesOf } from "./support/frames.ts";

const MOCK = "169.254.201.9";
const FETCH = `wget -qO- http://${MOCK}:8099 2>&1 || true`;
const [REACHED, REFUSED] = [/^credentials/, /Connection refused/];

const lab = await openTestLab({ name: "guard", workers: 0 });
const { netns } = labNodePaths(lab.lab.name, "m1");
const run = (text: string, ...more: readonly string[]): Promise<string> => lab.run(...text.split(" "), ...more);
const fetchIn = (container: string): Promise<string> => run(`exec ${container} sh -c`, FETCH);

await lab.on("m1", ["ip", "address", "add", `${MOCK}/32`, "dev", "lo"]);
assert.match((await lab.on("m1", ["ip", "route", "get", MOCK])).stdout, /^local /);
const script = `require("http").createServer((_, r) => r.end("credentials")).listen(8099, "${MOCK}")`;
const mock = spawn("nsenter", [`--net=/run/netns/${netns}`, process.execPath, "-e", script]);
const peers: DatagramPeer[] = [];
after(() => mock.kill());
after(() => Promise.all(peers.map((peer) => peer.stop())));
execFileSync("gcc", ["-static", "-o", `${lab.scratch}/send-as`, `${import.meta.dirname}/support/send-as.c`]);
const TOOL = `--mount type=bind,src=${lab.scratch}/send-as,dst=/send-as,readonly`;

await run("network create --driver overlay --attachable --ipv6 over");
await run("network create --driver overlay -o tsswarm.datapath=direct quick");
await run("network create --scope local --ipv6 -o com.docker.network.bridge.name=custom0 own");
await Promise.all([
  run(`service create --quiet --name web --network over --network quick -p 8001:80 ${TOOL} ${DEMO}`),
  run(`service create --quiet --name role --allow-metadata -p 8002:80 ${DEMO}`),
  ...Object.entries({ plain: "", vpn: " --cap-add NET_ADMIN", peer: "", victim: " --allow-metadata" }).map(
    ([name, flags]) => run(`run -d --name ${name} --network own --network over${flags} ${TOOL} ${DEMO}`),
  ),
  run(`run -d --name usual ${TOOL} ${DEMO}`),
]);

async function stationsOf(container: string): Promise<readonly (Station & { readonly name: string })[]> {
  const [links = "", addresses = ""] = (await run(`exec ${container} sh -c`, "ip -o link; echo =; ip -o addr")).split(
    "=",
  );
  return [...links.matchAll(/^\d+: (\w+)@.* link\/ether (\S+)/gm)].map(([, name = "", mac = ""]) => {
    const of = (family: string) => new RegExp(` ${name} +${family} ([^/]+)/.* global`).exec(addresses)?.[1];
    return { name, mac, v4: of("inet") ?? assert.fail(addresses), v6: of("inet6") ?? "::" };
  });
}

const OTHER = { mac: "02:00:00:00:00:09", v4: "198.51.100.9", v6: "2001:db8::9" };

/** Returns for each interface the forged frames that leave it. The ordinary ones must. */
async function forgedFrom(container: string): Promise<readonly string[]> {
  const sent: string[] = [];
  for (const own of await stationsOf(container)) {
    const frames = framesOf({ own, victim: OTHER, peer: { ...OTHER, mac: "02:00:00:00:00:08" } });
    const ordinary = Object.entries(frames.own).filter(([name]) => own.v6 !== "::" || !name.startsWith("neighbor"));
    const all = [...ordinary, ...Object.entries(frames.forged)];
    const results = (await run(`exec ${container} /send-as frames ${own.name}`, ...all.map(([, hex]) => hex))).split(
      "\n",
    );
    const left = all.filter((_, at) => results[at] === "sent");
    assert.deepEqual(left.slice(0, ordinary.length), ordinary, `${container} ${own.name}`);
    sent.push(
      left
        .slice(ordinary.length)
        .map(([name]) => name)
        .join(),
    );
  }
  return sent;
}

const ALL_FORGED = Object.keys(framesOf({ own: OTHER, peer: OTHER, victim: OTHER }).forged).join();

test("forged frames leave no interface of any kind of network, except with NET_ADMIN", async () => {
  assert.deepEqual(await Promise.all(["web.1", "plain", "usual", "vpn"].map(forgedFrom)), [
    ["", "", "", ""],
    ["", ""],
    [""],
    [ALL_FORGED, ALL_FORGED],
  ]);
  assert.equal(await run("exec plain /send-as xdp"), "denied\n");
});

test("a neighbor gets no datagram from a non-local bind, and keeps its route to the victim", async () => {
  const peer = await DatagramPeer.start(Number(await run("inspect -f {{.State.Pid}} peer")));
  peers.push(peer);
  const [targets, victims] = await Promise.all([stationsOf("peer"), stationsOf("victim")]);
  for (const sender of ["plain", "vpn"])
    for (const [at, own] of (await stationsOf(sender)).entries()) {
      const [to = assert.fail(), victim = assert.fail()] = [targets[at], victims[at]];
      const poison = framesOf({ own, peer: to, victim }).forged["ARP"];
      const sends = (["v4", "v6"] as const).flatMap((family) => [
        `/send-as udp ${victim[family]} ${to[family]} ${sender}-${at}-${family}-forged`,
        `/send-as udp ${own[family]} ${to[family]} ${sender}-${at}-${family}`,
      ]);
      await run(`exec ${sender} sh -ec`, [...sends, `/send-as frames ${own.name} ${poison}`].join(";"));
      const mine = async () => (await peer.labels()).filter((label) => label.startsWith(`${sender}-${at}`));
      await eventually(
        async () => (await mine()).filter((label) => !label.endsWith("forged")).length === 2 || undefined,
      );
      assert.equal((await mine()).length, sender === "vpn" ? 4 : 2, (await mine()).join());
      assert.equal(peer.sh(`ip neigh show ${victim.v4}`).includes(own.mac), sender === "vpn");
    }
  for (const { v4, v6 } of targets) await run("exec plain sh -ec", `ping -c 1 ${v4}; ping -c 1 ${v6}`);
});

test("only a service, container or build with the exception reaches the metadata service", async () => {
  await eventually(() => lab.http("m1", `http://${MOCK}:8099`));
  for (const name of ["web.1", "plain", "vpn", "usual"]) assert.match(await fetchIn(name), REFUSED, name);
  for (const name of ["role.1", "victim"]) assert.match(await fetchIn(name), REACHED, name);
  assert.match(await run("service run web sh -c", FETCH), REFUSED);
  assert.match(await run("service run role sh -c", FETCH), REACHED);
  const input = `FROM ${DEMO}\nLABEL tsswarm.allow-metadata=true\nRUN wget -qO- http://${MOCK}:8099\n`;
  const build = (...flags: string[]) => lab.tsswarm("m1", ["build", "-t", "sly", ...flags, "-"], { input });
  assert.match((await build()).stderr, REFUSED);
  assert.equal((await build("--allow", "network.metadata")).code, 0);
  assert.match(await run("run --rm --name brief --entrypoint sh sly -c", FETCH), REFUSED);
  assert.match((await lab.tsswarm("m1", ["doctor"])).stdout, /^ok +metadata .*--allow-metadata$/m);
  const events = await run("events --since 5m --until now --filter event=metadata_blocked");
  assert.match(events, /--allow-metadata.*name=brief/);
  assert.match(events, /--allow-metadata.*name=web\.1/);
});

test("both guards follow a change of networks, and hold after a firewall reload and a restart", async () => {
  for (const name of ["plain", "victim"]) await run(`network disconnect own ${name}`);
  // The two may swap their addresses.
  for (const name of ["victim", "plain"]) await run(`network connect own ${name}`);
  await lab.stop("m1");
  await lab.on("m1", ["nft", "flush", "ruleset"]);
  await lab.start("m1");
  await eventually(() => lab.http("m1", `http://${lab.address("m1")}:8002`));
  assert.deepEqual(new Set(await forgedFrom("plain")), new Set([""]));
  for (const name of ["web.1", "plain"]) assert.match(await fetchIn(name), REFUSED, name);
  for (const name of ["role.1", "victim"]) assert.match(await fetchIn(name), REACHED, name);
});

test("a container that joins a namespace with NET_ADMIN or the exception opens it", async () => {
  await run(`run -d --name side --network container:usual --cap-add NET_ADMIN --allow-metadata ${DEMO} sleep 100`);
  assert.deepEqual(await forgedFrom("usual"), [ALL_FORGED]);
  assert.match(await fetchIn("side"), REACHED);
  await run("rm -f side");
  assert.match(await fetchIn("usual"), REFUSED);
});
