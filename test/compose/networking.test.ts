// One project on a bridge network across nodes: names before a task is healthy, a DNS server at a static address, and
// ports on one address through a daemon restart and an update by Docker's API. A VPN server forwards traffic.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { dirname } from "node:path";
import { before, test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { ROOT } from "../support/source-tree.ts";
import { untilPasses } from "../support/time/until-passes.ts";
import { Project } from "./support/project.ts";

const lab = await openTestLab({ name: "names", workers: 1 });
const W1 = lab.address("w1");
const project = new Project(lab, "mail", {
  "compose.yml": `
x-base: &base { image: "tsswarm/demo:1", restart: always, stop_grace_period: 0s }
services:
  broker:
    <<: *base
    entrypoint:
      - sh
      - -c
      - echo broker > /tmp/index.html && exec httpd -f -h /tmp -p $$(nslookup -type=a broker. | grep -o '10[.].*'):80
    ports: ["9092:80", "127.0.0.1:9093:80"]
    container_name: Mail.Broker
    external_links: ["web:peer"]
    dns: [10.213.7.2]
    healthcheck: { test: "wget -qO- http://broker/ && wget -qO- http://peer/", interval: 1s, timeout: 2s, retries: 30 }
    deploy: { placement: { constraints: [node.hostname==m1] } }
  web:
    <<: *base
    networks: { default: { ipv4_address: 10.213.7.2 } }
    healthcheck: { test: "wget -qO- http://Mail.Broker/", interval: 1s, timeout: 2s, retries: 30 }
    ports: ["127.0.0.2:8080:80", "[::1]:8081:80", "${W1}:8082:80", "127.0.0.1:8082:80", "127.0.0.1::80", "127.0.0.1:53:53/udp", "[::1]:53:53/udp"]
  vpn:
    <<: *base
    cap_add: [NET_ADMIN]
    sysctls: [net.ipv4.ip_forward=1]
    ports: ["8051:80"]
    deploy: { placement: { constraints: [node.hostname==w1] } }
  tunnel: { <<: *base, cap_add: [NET_ADMIN] }
  pair: { <<: *base, deploy: { replicas: 2 } }
  guarded: { <<: *base }
  guard: { <<: *base, cap_add: [NET_ADMIN], network_mode: "service:guarded", entrypoint: [sleep, "100000"] }
networks:
  default: { driver: bridge, ipam: { config: [{ subnet: 10.213.7.0/24 }] } }`,
});

interface ApiService {
  readonly Spec: { readonly EndpointSpec: { readonly Ports: object[] } };
  readonly Version: { readonly Index: number };
}

const DNS_SERVER = `
const { decode, encode } = require("dns-packet");
const socket = require("dgram").createSocket("udp4", (bytes, { port, address }) => {
  const query = decode(bytes);
  const answers = [{ type: "A", name: query.questions[0].name, data: "192.0.2.7" }];
  socket.send(encode({ ...query, type: "response", answers }), port, address);
}).bind(53, () => console.log("ready"));`;

async function assertPorts(): Promise<void> {
  const open: string[] = [];
  for (const node of ["m1", "w1"])
    for (const host of ["127.0.0.1", "127.0.0.2", "[::1]", W1, lab.address("m1")])
      for (const port of [8080, 8081, 8082])
        if ((await lab.http(node, `http://${host}:${port}/`)) !== undefined) open.push(`${node} ${host}:${port}`);
  assert.deepEqual(open, [`m1 ${W1}:8082`, "w1 127.0.0.1:8082", "w1 127.0.0.2:8080", "w1 [::1]:8081", `w1 ${W1}:8082`]);
}

/** `broker` leaves through the ingress network, and `web` and `pair` through the node's bridge. */
async function assertRoutes(): Promise<void> {
  for (const service of ["broker", "web", "pair"]) {
    const routes = await project.exec(service, "ip route");
    assert.deepEqual(routes.match(/(?<=^default .*dev )\S+/gm), ["eth0"], routes);
    assert.match(await project.exec(service, "ip address show eth0"), /inet 10\.213\.7\./);
    assert.match(await project.exec(service, `wget -qO- http://${W1}:8051/`), /^client: /m);
  }
}

// It succeeds only if the health checks reach their own service and each other.
before(() => project.run("up", "--timeout", "60s"));

test("a program that listens on its service's name gets its published ports", async () => {
  assert.match(await project.exec("broker", "netstat -ltn"), /10\.213\.7\.\d+:80 /);
  assert.equal(await lab.http("w1", `http://${W1}:9092/`), "broker\n");
  assert.equal(await lab.http("m1", "http://127.0.0.1:9093/"), "broker\n");
});

test("Compose's container name resolves, and a second up changes nothing", async () => {
  assert.equal(await project.exec("web", "wget -qO- http://mail-broker-1/"), "broker\n");
  const tasks = await project.taskIds("broker", "web");
  await project.run("up");
  assert.deepEqual(await project.taskIds("broker", "web"), tasks);
});

test("a service's names resolve to the address that its connections come from", async () => {
  const names = { broker: ["broker", "Mail.Broker", "mail-broker-1"], web: ["web", "mail-web-1"] };
  for (const [service, all] of Object.entries(names)) {
    const caller = /^client: (.*):/m.exec(await project.exec(service, "wget -qO- http://vpn/"))?.[1];
    const answers = await project.exec("vpn", all.map((name) => `nslookup -type=a ${name}.`).join(";"));
    assert.deepEqual(
      answers.match(/10\.213\.7\.\d+/g),
      all.map(() => caller),
      service,
    );
    const reverse = await project.exec("vpn", `nslookup -type=a $(nslookup ${caller} | sed -n 's/.*name = //p').`);
    assert.equal(/10\.213\.7\.\d+/.exec(reverse)?.[0], caller, reverse);
  }
});

test("a server that resolves its allow-list after accepting finds each replica's first connection", async () => {
  const callerOf = async (slot: number): Promise<string | undefined> =>
    /^client: (.*):/m.exec(await lab.run("exec", `mail_pair.${slot}`, "wget", "-qO-", "http://web/"))?.[1];
  const first = await callerOf(1);
  assert.notEqual(await callerOf(2), first);
  // Only the first replica stays connected.
  await project.exec(
    "pair",
    "(sleep 60 | nc web 80) >/dev/null 2>&1 & until netstat -tn | grep -q ESTABLISHED; do usleep 10000; done",
  );
  const [virtual, ...others] = (await project.exec("web", "nslookup -type=a pair.")).match(/10\.213\.7\.\d+/g) ?? [];
  assert.deepEqual(others, [first]);
  assert.deepEqual([await callerOf(1), await callerOf(2)], [virtual, virtual]);
});

test("the default route is on eth0, and leads outside", async () => {
  await assertRoutes();
  assert.doesNotMatch(await project.exec("guard", "ip route show 0.0.0.0/0; ip rule"), /eth0|lookup 102/);
  assert.match(await project.exec("guard", `wget -qO- http://${lab.address("m1")}:9092/`), /broker/);
});

test("the clients of a VPN server that masquerades on eth0 reach other hosts and the services", async () => {
  for (const service of ["vpn", "tunnel"])
    assert.match(await project.exec(service, "ip route"), /^default .*dev eth0/m);
  const [vpn] = await lab.untilRunning("mail_vpn", 1);
  const broker = /10\.213\.7\.\d+/.exec(await project.exec("web", "nslookup -type=a broker."))?.[0];
  const pid = vpn?.status.container?.pid;
  const script = `ip link add client type veth peer name wg0 netns ${pid}
    nsenter --net=/proc/${pid}/ns/net sh -ec 'ip address add 10.8.0.1/24 dev wg0; ip link set wg0 up
      nft "table ip nat { chain out { type nat hook postrouting priority 100; oifname eth0 masquerade; }; }"'
    ip address add 10.8.0.2/24 dev client; ip link set client up; ip route add default via 10.8.0.1
    for host in ${lab.address("m1")}:9092 ${broker} 10.213.7.2; do curl -so /dev/null -m 10 -w '%{http_code} ' $host; done`;
  const { stderr, stdout } = await lab.on("w1", ["unshare", "--net", "sh", "-ec", script]);
  assert.equal(stdout, "200 200 200 ", stderr);
});

test("a DNS server answers at its static address and on its loopback UDP ports", async (t) => {
  const [web] = await lab.untilRunning("mail_web", 1);
  const server = spawn(
    "nsenter",
    [`--net=/proc/${web?.status.container?.pid}/ns/net`, process.execPath, "-e", DNS_SERVER],
    { cwd: ROOT },
  );
  t.after(() => server.kill());
  await once(server.stdout, "data", { signal: AbortSignal.timeout(30_000) });
  assert.match(await project.exec("broker", "nslookup -type=a mx.test."), /192\.0\.2\.7/);
  for (const host of ["127.0.0.1", "::1", W1]) {
    const { stdout } = await lab.on("w1", ["busybox", "nslookup", "-type=a", "-timeout=2", "mx.test.", host]);
    assert.equal(stdout.includes("192.0.2.7"), host !== W1, host);
  }
});

test("a port is open on its address and nowhere else", async () => {
  await assertPorts();
  const listed = await lab.run("service", "ps", "--format", "{{.Ports}}", "mail_web");
  assert.ok(await lab.http("w1", `http://${/127\.0\.0\.1:\d{5}/.exec(listed)?.[0] ?? assert.fail(listed)}/`));
  const gateway = "$(ip route | awk '/^default/ { print $3 }')";
  assert.match(await project.exec("web", `wget -qO- http://${gateway}:8080/ 2>&1 || true`), /refused/);
  const route = `table local 127.0.0.2 via ${W1}`;
  const asNeighbor = `echo 1 > /proc/sys/net/ipv4/conf/all/route_localnet && ip route add ${route} &&
    { curl -s --max-time 1 http://127.0.0.2:8080/; echo "exit $?"; ip route del ${route}; }`;
  assert.equal((await lab.on("m1", ["sh", "-c", asNeighbor])).stdout, "exit 28\n");
});

test("a daemon restart and an update through Docker's API keep the addresses", async () => {
  const interfaces = await project.exec("vpn", "ip -o link | grep eth[0-9]");
  await lab.kill("m1");
  await lab.start("m1");
  await lab.kill("w1");
  assert.ok(await lab.http("w1", "http://127.0.0.2:8080/"));
  await lab.start("w1");
  await untilPasses(assertPorts);
  await untilPasses(async () => assert.match(await project.exec("vpn", "nslookup -type=a web."), /10\.213\.7\.2/));
  assert.equal(await project.exec("vpn", "ip -o link | grep eth[0-9]"), interfaces);
  await assertRoutes();
  const api = async (path: string, ...flags: string[]): Promise<string> => {
    const socket = `${dirname(labNodePaths(lab.lab.name, "m1").socket)}/docker.sock`;
    const ran = await lab.on("m1", [
      "curl",
      "-s",
      "--fail-with-body",
      "--unix-socket",
      socket,
      ...flags,
      `http://localhost/services/mail_web${path}`,
    ]);
    assert.equal(ran.code, 0, ran.stdout);
    return ran.stdout;
  };
  const { Spec, Version } = JSON.parse(await api(""), (key, value: unknown) =>
    key === "HostIp" ? undefined : value,
  ) as ApiService;
  Spec.EndpointSpec.Ports.push({ TargetPort: 80, PublishedPort: 8090, PublishMode: "host" });
  await api(`/update?version=${Version.Index}`, "--json", JSON.stringify(Spec));
  await untilPasses(async () => assert.ok(await lab.http("m1", `http://${W1}:8090/`)));
  await untilPasses(assertPorts);
});
