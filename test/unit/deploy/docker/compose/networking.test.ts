// Tests how `up` converts networks, names and ports, and what `stack deploy` says about them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { portText } from "../../../../../deploy/client/describe/service/summary.ts";
import { shop, web } from "./support/project.ts";

const up = (text: string) => shop(text, { isUp: true });
const portsOf = (text: string) => up(text).spec.services[0]?.spec?.endpoint?.ports.map(portText);
const network = (settings: string): string => `networks:\n  default: {${settings}}\n`;
const option = (text: string): string => `driver_opts: {com.docker.network.bridge.${text}}`;

test("a bridge becomes an overlay without its bridge options or an unused IPv6 subnet", () => {
  const ipam = 'enable_ipv6: false, ipam: {config: [{subnet: 172.22.1.0/24}, {subnet: "fd4d::/64"}]}';
  const { notes, spec } = up(web() + network(`driver: bridge, internal: true, ${option("name: br0")}, ${ipam}`));
  assert.deepEqual(
    spec.networks.map((each) => [each.driver, each.internal, each.options, each.ipam.map(({ subnet }) => subnet)]),
    [["overlay", true, {}, ["172.22.1.0/24"]]],
  );
  assert.match(notes.join(), /compose.yml:5: com.docker.network.bridge.name is ignored/);
  assert.throws(
    () => up(web() + network(option('enable_icc: "false"'))),
    /compose.yml:5: .*enable_icc is not supported/,
  );
});

test("network_mode: bridge stays apart from the project's default network", () => {
  const { spec } = up(`${web("network_mode: bridge")}  db: {image: db}`);
  assert.deepEqual(
    spec.services.map((each) => each.spec?.task?.networks.map(({ target }) => target)),
    [["shop_default"], ["shop_default-bridge"]],
  );
});

test("a link is a dependency, and must name a service", () => {
  const { spec } = up(`${web("links: ['db:SQL']")}  db: {image: db}`);
  assert.deepEqual(
    spec.services[1]?.dependsOn.map(({ service }) => service),
    ["shop_db"],
  );
  assert.throws(() => up(web("links: [db]")), /compose.yml:4: link to undefined service "db"/);
});

test("ports are published no more widely than Compose would", () => {
  assert.deepEqual(portsOf(web("ports: ['127.0.0.1::70', '127.0.0.2:80-81:90-91/udp', '[0::1]:82:92', '83:93']")), [
    "127.0.0.1:*->70/tcp (host)",
    "127.0.0.2:80->90/udp (host)",
    "127.0.0.2:81->91/udp (host)",
    "[::1]:82->92/tcp (host)",
    "*:83->93/tcp",
  ]);
  const ports = "ports: ['80:80', '0.0.0.0:81:81']";
  assert.deepEqual(portsOf(web(ports) + network(option("host_binding_ipv4: 127.0.0.1"))), [
    "127.0.0.1:80->80/tcp (host)",
    "*:81->81/tcp",
  ]);
  assert.deepEqual(portsOf(web(ports) + network("internal: true")), []);
  assert.deepEqual(portsOf(web(ports, "network_mode: host")), []);
  assert.throws(() => up(web("ports: [{target: 80, host_ip: localhost}]")), /:4: invalid IP address "localhost"/);
});

test("stack deploy rejects every port on one address in one run, and notes a bridge", () => {
  assert.throws(() => shop(web("ports: ['127.0.0.1:80:80', '10.0.0.1:81:81']")), /port 80 .*tsswarm up.*\n.*port 81 /);
  assert.match(shop(web() + network("driver: bridge")).notes.join(), /:5: a bridge network .*"tsswarm up"/);
});

test("stack deploy notes a health check that calls its own service", () => {
  const isNoted = (command: string, ...more: string[]): boolean =>
    /health check calls .*"tsswarm up"/.test(shop(web(`healthcheck: {test: "${command}"}`, ...more)).notes.join());
  for (const command of ["wget http://web/", "nc -z web 9092", "pg_isready -h web", "check --server shop_web:9092"])
    assert.ok(isNoted(command), command);
  for (const command of ["pg_isready -U web", "curl http://localhost/web", "curl http://web.example.com"])
    assert.ok(!isNoted(command), command);
  assert.ok(!isNoted("wget http://web/", "hostname: web"));
});
