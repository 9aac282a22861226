// Network commands on a cluster with three managers: output, errors, address exhaustion and reuse, and allocations
// across a leader change.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { openTestLab } from "./support/test-lab.ts";
import { eventually } from "./support/timeouts.ts";

const lab = await openTestLab({ name: "nets", managers: 3, workers: 1, heartbeatPeriodMs: 2_000 });
const DEMO = "tsswarm/demo:1";

async function refused(...words: readonly string[]): Promise<string> {
  const ran = await lab.tsswarm(lab.entryNode, words);
  assert.equal(ran.code, 1, `tsswarm ${words.join(" ")} is refused`);
  return ran.stderr.trim().replace("Error response from daemon: ", "");
}

/** The tasks' network addresses, in slot order. */
function addressesOf(tasks: readonly NormalizedTask[]): readonly string[] {
  return [...tasks]
    .sort((a, b) => a.slot - b.slot)
    .map(({ networks }) => networks.flatMap((each) => each.addresses).join());
}

test("creates, lists, inspects, prunes and removes networks as Docker does", async () => {
  const before = await lab.run("network", "ls", "--format", "{{.Name}} {{.Driver}} {{.Scope}}");
  assert.equal(before, "host host local\ningress overlay swarm\nnone null local\n");
  const id = (await lab.run("network", "create", "--subnet", "10.20.0.0/24", "--label", "tier=a", "app")).trim();
  assert.match(id, /^[0-9a-z]{25}$/);
  assert.equal(await lab.run("network", "ls", "-q", "--no-trunc", "--filter", "type=custom"), `${id}\n`);
  const lines = (await lab.run("network", "ls", "--filter", "label=tier=a")).split("\n");
  assert.match(lines[0] ?? "", /^NETWORK ID +NAME +DRIVER +SCOPE$/);
  assert.match(lines[1] ?? "", new RegExp(`^${id.slice(0, 12)} +app +overlay +swarm$`));
  const config = "{{range .IPAM.Config}}{{.Subnet}} {{.Gateway}}{{end}}";
  assert.equal(await lab.run("network", "inspect", "-f", config, "app"), "10.20.0.0/24 10.20.0.1\n");
  assert.equal(await refused("network", "create", "app"), "network with name app already exists");
  assert.match(
    await refused("network", "create", "--subnet", "10.20.0.128/25", "b"),
    /^pool overlaps with other one on this address space: .* of network app; /,
  );
  const uplink = lab.address("m1").replace(/\.\d+$/, ".0/24");
  assert.match(
    await refused("network", "create", "--subnet", uplink, "b"),
    /^pool overlaps with other one on this address space: .* of node \w+; /,
  );
  assert.match(
    await refused("network", "create", "--opt", "encrypted", "--opt", "tsswarm.datapath=direct", "b"),
    /^the direct datapath cannot be encrypted: /,
  );
  assert.equal(await refused("network", "rm", "ingress"), "ingress is a pre-defined network and cannot be removed");
  assert.equal(await lab.run("network", "prune", "--force", "--filter", "label=tier=b"), "");
  assert.equal(await lab.run("network", "prune", "--force"), "Deleted Networks:\napp\n\n");
  assert.equal(await refused("network", "inspect", "app"), "Error: network app not found");
});

test("tasks without a free address report it, and start when one is released", async () => {
  await lab.run("network", "create", "--subnet", "10.21.0.0/29", "small");
  await lab.create("many", "--replicas", "6", "--network", "small", DEMO);
  const error = await lab.until((view) => {
    const waiting = view.wanted("many").filter(({ status }) => status.error !== "");
    return waiting.length === 2 ? waiting[0]?.status.error : undefined;
  });
  assert.match(error, /^could not find an available IP on network small: the 5 addresses of 10\.21\.0\.0\/29 /);
  assert.match(await lab.run("why", "many"), /could not find an available IP on network small/);
  assert.match(await refused("network", "rm", "small"), /^network small is in use by service many$/);
  await lab.create("more", "--network", "small", DEMO);
  await lab.run("service", "scale", "-d", "many=2");
  await lab.untilRunning("more", 1);
  await lab.remove("many", "more");
  assert.equal(await lab.run("network", "rm", "small"), "small\n");
});

test("addresses and ports survive a leader change, and a slot gets its address back", async () => {
  await lab.run("network", "create", "app");
  await lab.create("db", "--replicas", "2", "--network", "name=app,ip=10.58.9.9,alias=store", DEMO);
  await lab.create("web", "--replicas", "2", "--network", "app", "--publish", "80", DEMO);
  const before = {
    db: addressesOf(await lab.untilRunning("db", 2)),
    web: addressesOf(await lab.untilRunning("web", 2)),
  };
  assert.equal(before.db[0], "10.58.9.9/20");
  assert.equal(new Set([...before.db, ...before.web]).size, 4);
  const virtual = (): Promise<string> => lab.run("service", "inspect", "-f", "{{json .Endpoint}}", "web");
  const endpoint = await virtual();
  assert.match(endpoint, /"PublishedPort":30000/);
  assert.match(
    await refused("service", "create", "-d", "--name", "late", "-p", "30000:80", DEMO),
    /^port '30000' is already in use by service 'web' \(\w+\) as an ingress port$/,
  );
  await lab.kill("m1");
  lab.entryNode = "m2";
  await lab.run("service", "update", "-d", "--force", "db");
  await lab.until((view) => (view.wanted("db").every(({ spec }) => spec.forceUpdate === 1) ? true : undefined));
  assert.equal(addressesOf(await lab.untilRunning("db", 2))[0], "10.58.9.9/20");
  assert.equal(await virtual(), endpoint);
  assert.deepEqual(addressesOf(await lab.untilRunning("web", 2)), before.web);
  await lab.start("m1");
  await lab.remove("db", "web");
  assert.equal(await lab.run("network", "rm", "app"), "app\n");
});

test("an internal network reaches only its own services", async () => {
  await lab.run("network", "create", "--internal", "vault");
  await lab.create("inner", "--network", "vault", "--replicas", "2", "--publish", "8080:80", DEMO);
  await lab.untilRunning("inner", 2);
  const inside = (...words: readonly string[]): Promise<string> => lab.run("exec", "inner.1", ...words);
  assert.match(await inside("wget", "-qO-", "http://inner/"), /^task: inner\./m);
  assert.doesNotMatch(await inside("ip", "link"), /eth2/, "only its network and ingress");
  // This port is open, so a container with external access can connect.
  const call = `timeout 2 nc ${lab.address("m1")} 2377 < /dev/null && echo connected; echo done`;
  assert.equal(await inside("sh", "-c", call), "done\n");
  assert.match((await lab.http("m1", `http://${lab.address("w1")}:8080/`)) ?? "", /^task: inner\./m);

  const hostPort = ["--publish", "published=81,target=80,mode=host", "--constraint", "node.hostname==w1"];
  const created = await lab.tsswarm("m1", [
    "service",
    "create",
    "-d",
    "--name",
    "hidden",
    "--network",
    "vault",
    ...hostPort,
    DEMO,
  ]);
  assert.equal(created.code, 1);
  assert.match(created.stderr, /port 80 in mode host is not published: the service is only on internal networks/);
  await lab.create("hidden", "--network", "vault", "--constraint", "node.hostname==w1", DEMO);
  await lab.untilRunning("hidden", 1);
  assert.match(await lab.run("exec", "hidden.1", "wget", "-qO-", "http://127.0.0.1/"), /^task: hidden\./m);
  await lab.remove("inner", "hidden");
  assert.equal(await lab.run("network", "rm", "vault"), "vault\n");
});

test("a bridge network reaches only containers on the same node, by name and address", async () => {
  await lab.run("network", "create", "-d", "bridge", "--subnet", "10.30.0.0/24", "near");
  const each = ["--replicas", "4", "--replicas-max-per-node", "1", "--network", "near"];
  await lab.create("a", ...each, DEMO);
  await lab.create("b", ...each, DEMO);
  await lab.untilRunning("a", 4);
  const tasks = await lab.untilRunning("b", 4);
  for (const own of await lab.untilRunning("a", 4)) {
    const near = tasks.find(({ nodeId }) => nodeId === own.nodeId);
    const inside = (...words: readonly string[]): Promise<string> => lab.run("exec", `a.${own.slot}`, ...words);
    for (let call = 0; call < 2; call += 1)
      assert.match(await inside("wget", "-qO-", "http://b/"), new RegExp(`task: b.${near?.slot ?? 0}`));
    const found = [...(await inside("nslookup", "tasks.b")).matchAll(/^Address: (\S+)$/gm)].map(
      ([, address]) => address,
    );
    assert.deepEqual(
      found,
      addressesOf(near === undefined ? [] : [near]).map((address) => address.split("/")[0]),
    );
  }
  await lab.remove("a", "b");
  assert.equal(await lab.run("network", "rm", "near"), "near\n");
});

test("a network without encapsulation has the full MTU of the nodes' network, and names resolve as usual", async () => {
  await lab.run("network", "create", "--subnet", "10.31.0.0/24", "--opt", "tsswarm.datapath=direct", "quick");
  await lab.create("a", "--replicas", "3", "--replicas-max-per-node", "1", "--network", "quick", DEMO);
  const tasks = await lab.untilRunning("a", 3);
  const inside = (...words: readonly string[]): Promise<string> => lab.run("exec", "a.1", ...words);
  assert.equal(await inside("cat", "/sys/class/net/eth0/mtu"), "1500\n");
  const own = addressesOf(tasks)[0]?.split("/")[0] ?? "";
  for (const slot of [2, 3])
    assert.match(
      await inside("wget", "-qO-", `http://a.${slot}/`),
      new RegExp(`^task: a.${slot}.*\nclient: ${own}:`, "m"),
    );
  const answers = new Set<string | undefined>();
  for (let call = 0; call < 3; call += 1)
    answers.add(/^task: (a.\d)/m.exec(await inside("wget", "-qO-", "http://a/"))?.[1]);
  assert.deepEqual([...answers].sort(), ["a.1", "a.2", "a.3"]);
  await lab.remove("a");
  assert.equal(await lab.run("network", "rm", "quick"), "quick\n");
});

test("containers on a macvlan network have their own addresses on the parent device's network", async () => {
  assert.match(
    await refused("network", "create", "-d", "macvlan", "--subnet", "10.77.0.0/24", "lan"),
    /a macvlan network needs a parent interface on its nodes, such as --opt parent=eth0$/,
  );
  const lan = lab.address("m1").replace(/\.\d+$/, "");
  const flags = ["--subnet", `${lan}.0/24`, "--ip-range", `${lan}.192/28`, "--gateway", `${lan}.1`];
  assert.match(
    await refused("network", "create", "-d", "macvlan", "-o", "parent=eth0", "lan"),
    /specify that --subnet/,
  );
  await lab.run("network", "create", "-d", "macvlan", "-o", "parent=eth0", ...flags, "lan");
  await lab.create("own", "--replicas", "2", "--replicas-max-per-node", "1", "--network", "lan", DEMO);
  const tasks = await lab.untilRunning("own", 2);
  const nodes = await lab.until((view) => view.nodes());
  for (const task of tasks) {
    const address = addressesOf([task])[0]?.split("/")[0] ?? "";
    assert.ok(address.startsWith(`${lan}.`), address);
    const others = nodes.filter(({ id }) => id !== task.nodeId).map(({ description }) => description.hostname);
    const said = (await lab.http(others[0] ?? "", `http://${address}/`)) ?? "";
    assert.match(said, new RegExp(`^task: own.${task.slot}.*\nclient: ${lab.address(others[0] ?? "")}:`, "m"));
  }
  assert.match(await lab.run("exec", "own.1", "wget", "-qO-", "http://own.2/"), /^task: own\.2/m);
  assert.match(await lab.run("exec", "own.1", "ip", "route"), new RegExp(`^default via ${lan}.1 dev eth0`, "m"));
  await lab.remove("own");
  const ports = ["--publish", "8097:80", "--publish", "published=8098,target=80,mode=host"];
  await lab.create("both", "--network", "lan", "--constraint", "node.hostname==w1", ...ports, DEMO);
  const addresses = (addressesOf(await lab.untilRunning("both", 1))[0] ?? "").split(/[,/]/);
  const onLan = addresses.find((each) => each.startsWith(`${lan}.`)) ?? "";
  // The mesh cannot answer clients inside one of the task's subnets, which here are all the nodes' addresses.
  for (const [client, host] of [
    ["m1", onLan],
    ["w1", "127.0.0.1:8097"],
    ["m1", `${lab.address("w1")}:8098`],
  ] as const)
    await eventually(
      async () => (await lab.http(client, `http://${host}/`))?.match(/^task: both\.1/m) ?? undefined,
      () => `${host} does not answer ${client}`,
    );
  await lab.remove("both");
  await lab.run("network", "rm", "lan");
  await lab.run("network", "create", "-d", "macvlan", "-o", "parent=eth7", ...flags, "lan");
  await lab.create("lost", "--network", "lan", DEMO);
  const error = await lab.until((view) => view.tasks("lost").find(({ status }) => status.error !== "")?.status.error);
  assert.match(error, /parent interface eth7 of network lan does not exist on this node; /);
  await lab.remove("lost");
  await lab.run("network", "rm", "lan");
});

test("connect and disconnect change a service's networks", async () => {
  await lab.run("network", "create", "first");
  await lab.create("web", DEMO);
  await lab.untilRunning("web", 1);
  await lab.run("network", "connect", "-d", "--alias", "www", "first", "web");
  const [task] = await lab.until((view) => {
    const wanted = view.wanted("web");
    return wanted.every(({ networks }) => networks.length === 1) ? wanted : undefined;
  });
  assert.deepEqual(task?.spec.networks[0]?.aliases, ["www"]);
  await lab.run("network", "disconnect", "-d", "first", "web");
  await lab.until((view) => (view.wanted("web").every(({ networks }) => networks.length === 0) ? true : undefined));
  assert.match(await refused("network", "connect", "first", "nobody"), /^service nobody not found: /);
  await lab.remove("web");
  assert.equal(await lab.run("network", "rm", "first"), "first\n");
});

test("a stack runs on the network bridge, and cannot take the name of a local network", async () => {
  const deploy = (networks: string): ReturnType<typeof lab.tsswarm> =>
    lab.tsswarm(lab.entryNode, ["stack", "deploy", "-d", "-c", "-", "plain"], {
      input: `services: {web: {image: "${DEMO}"}}\nnetworks: {default: ${networks}}\n`,
    });
  await lab.run("network", "create", "--scope", "local", "plain_default");
  const clash = await deploy("{}");
  assert.equal(clash.code, 1);
  assert.match(clash.stderr, /network with name plain_default already exists as a local network of this node/);
  const deployed = await deploy("{external: true, name: bridge}");
  assert.equal(deployed.code, 0, deployed.stderr);
  const state = (): Promise<string> => lab.run("stack", "ps", "--format", "{{.CurrentState}}", "plain");
  await eventually(async () => (await state()).startsWith("Running") || undefined);
  const targets = "{{range .Spec.TaskTemplate.Networks}}{{.Target}}{{end}}";
  assert.equal(await lab.run("service", "inspect", "-f", targets, "plain_web"), "bridge\n");
  await lab.run("stack", "rm", "plain");
  await lab.run("network", "rm", "plain_default");
});

test("a local network can be a /30, and stores settings that have no effect with a warning", async () => {
  const flags = ["--subnet", "172.30.0.0/30", "--subnet", "fd01:1::/64"];
  const mode = "com.docker.network.bridge.gateway_mode_ipv4=nat-unprotected";
  const made = await lab.tsswarm(lab.entryNode, [
    "network",
    "create",
    "--scope",
    "local",
    ...flags,
    "-o",
    mode,
    "tiny",
  ]);
  assert.equal(made.code, 0, made.stderr);
  assert.match(made.stderr, /nat-unprotected has no effect[^]*subnet fd01:1::\/64 is not used/);
  const address = "{{.NetworkSettings.Networks.tiny.IPAddress}}";
  await lab.run("run", "-d", "--name", "alone", "--network", "tiny", DEMO);
  assert.equal(await lab.run("container", "inspect", "-f", address, "alone"), "172.30.0.2\n");
  await lab.run("container", "rm", "-f", "alone");
  await lab.run("network", "rm", "tiny");
});
