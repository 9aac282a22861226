// Tests converting `network_mode: service:` and `volumes_from`.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type NormalizedTaskSpec, normalizeTaskSpec } from "../../../../../../proto/model/objects.ts";
import { shop } from "../support/project.ts";

type Services = Readonly<Record<string, string>>;

/** The first service is on line 2. */
function file(services: Services): string {
  const lines = Object.entries(services).map(([key, keys]) => `  ${key}: { image: app, ${keys} }\n`);
  return `services:\n${lines.join("")}volumes: { data: }`;
}

function app(services: Services): NormalizedTaskSpec & { readonly after: readonly string[] } {
  const found = shop(file(services), { isUp: true }).spec.services.find(({ spec }) => spec?.name === "shop_app");
  return { ...normalizeTaskSpec(found?.spec?.task), after: found?.dependsOn.map(({ service }) => service) ?? [] };
}

test("a sidecar has no networks, and follows and depends on its target", () => {
  for (const mode of ["service:vpn", "container:tunnel"]) {
    const task = app({ app: `network_mode: "${mode}"`, vpn: "container_name: tunnel" });
    assert.deepEqual(task.networkOf, { service: "shop_vpn", awaitsHealth: false });
    assert.deepEqual([task.networks, task.placement.follows, task.after], [[], ["shop_vpn"], ["shop_vpn"]]);
  }
});

test("a chain ends at the owner of the network, which can be the host", () => {
  const chain = {
    app: 'network_mode: "service:proxy"',
    proxy: 'network_mode: "service:vpn", depends_on: { vpn: { condition: service_healthy } }',
  };
  assert.deepEqual(app({ ...chain, vpn: "" }).networkOf, { service: "shop_vpn", awaitsHealth: true });
  const { networkOf, networks, placement } = app({ ...chain, vpn: "network_mode: host" });
  assert.deepEqual([networkOf, networks[0]?.target, placement.follows], [undefined, "host", ["shop_proxy"]]);
});

test("volumes_from has Docker's precedence, also through a chain", () => {
  const { container, placement } = app({
    app: 'volumes_from: ["middle:rw", last], volumes: ["/own:/a/"], tmpfs: ["/c:size=1m"]',
    middle: 'volumes_from: ["first:ro"], volumes: ["/middle:/b", "/middle:/d"]',
    first: 'volumes: ["data:/data", "/first:/a", "/first:/c", { type: tmpfs, target: /run }]',
    last: 'volumes: ["/last:/b"]',
  });
  assert.deepEqual(
    container.mounts.map(({ readOnly, source, target }) => `${source}:${target}${readOnly ? ":ro" : ""}`).sort(),
    ["/last:/b", "/middle:/d", "/own:/a/", ":/c", "shop_data:/data:ro"],
  );
  assert.deepEqual(placement.follows, ["shop_middle", "shop_last"]);
});

test("one run reports every obstacle with its line", () => {
  const services = {
    a: 'network_mode: "service:b", ports: [80], dns: 10.0.0.1',
    b: "volumes_from: [a]",
    c: 'network_mode: "container:other", volumes_from: ["a:rx", d, constructor]',
    d: "scale: 2",
  };
  for (const pattern of [
    /:2: ports conflicts with network_mode service:b/,
    /:2: dns conflicts/,
    /:3: .*cycle a -> b -> a/,
    /:4: .*container:other is not in this project/,
    /:4: .*constructor is not in this project/,
    /:4: invalid volumes_from "a:rx"/,
    /:4: .*give d one replica/,
  ])
    assert.throws(() => app(services), pattern);
  assert.throws(() => app({ a: 'network_mode: "service:b"', b: "depends_on: [a]" }), /cycle detected: a -> b -> a/);
});

test("stack deploy rejects both keys and names up", () => {
  for (const keys of ['network_mode: "service:b"', "volumes_from: [b]"])
    assert.throws(() => shop(file({ a: keys, b: "" })), /not supported: use "tsswarm up"/);
});
